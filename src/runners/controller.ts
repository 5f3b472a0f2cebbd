/** Wires the parts of `leasehold runners` together. */
import { once, setMaxListeners } from 'node:events'
import { http } from '../lib/node-http.ts'
import { errorText } from '../lib/redact.ts'
import { parseRunners, type RunnerSet } from '../model/settings/runners.ts'
import { createLog } from '../telemetry/log.ts'
import { createRunnerMetrics } from '../telemetry/runner-metrics.ts'
import type { Cli, Flags } from '../cli/support/cli.ts'
import { CliError, exitCodes, messageOf, usageError } from '../cli/support/errors.ts'
import { catchInterrupts, signalStatus } from '../cli/support/interrupts.ts'
import { clientWith, findCoordinator, findToken, type Session } from '../cli/support/session.ts'
import { checkCoordinator, checkSet, isPassing, type RunnerCheck } from './check.ts'
import { networkTransport } from './github/http.ts'
import { createGitHub, type GitHub } from './github/index.ts'
import { listen } from './listen.ts'
import { createMachines } from './machines.ts'
import { pause } from './pause.ts'

interface Opened {
  session: Session
  sets: { set: RunnerSet; github: GitHub }[]
}

const open = async (cli: Cli, flags: Flags, stop: AbortSignal): Promise<Opened> => {
  const { environment } = cli.io
  const declared = parseRunners((await cli.settings(flags)).runners.value)
  if (declared.length === 0) throw usageError('no runner set is declared. Add "runners" to leasehold.yml; see docs/guide/runners.md')
  const { settings, client: usual } = await cli.session(flags)
  const coordinator = findCoordinator(settings)
  // The usual client keeps the token of every lease that it has created.
  const client = coordinator ? clientWith(coordinator, findToken(settings, coordinator), environment) : usual
  const sets = declared.map((set) => ({ set, github: createGitHub(set, environment, networkTransport(environment), stop) }))
  return { session: { settings, client }, sets }
}

export const checkRunners = async (cli: Cli, flags: Flags): Promise<RunnerCheck[]> => {
  const { session, sets } = await open(cli, flags, new AbortController().signal)
  return (await Promise.all(sets.map(({ set, github }) => checkSet(session.client, github, set)))).flat()
}

const serveMetrics = async ({ registry }: ReturnType<typeof createRunnerMetrics>, host: string, port: number): Promise<() => void> => {
  const server = http.createServer((request, response) => {
    if (request.url?.split('?')[0] !== '/metrics') return void response.writeHead(404).end()
    void registry.metrics().then((text) => response.writeHead(200, { 'content-type': registry.contentType }).end(text))
  })
  await once(server.listen(port, host), 'listening').catch((error: unknown) => {
    throw new CliError(`cannot serve metrics: ${messageOf(error)}. Change --metrics-port or --metrics-host`)
  })
  return () => server.close().closeAllConnections()
}

export const runRunners = async (cli: Cli, flags: Flags): Promise<void> => {
  const stopping = new AbortController()
  const stop = stopping.signal
  setMaxListeners(0)
  const { session, sets } = await open(cli, flags, stop)
  const root = createLog(session.settings.logLevel.value)
  const metrics = createRunnerMetrics()
  const port = flags['metricsPort'] as number | undefined
  const closeMetrics = port === undefined ? null : await serveMetrics(metrics, flags['metricsHost'] as string, port)
  const interrupts = catchInterrupts()
  interrupts.handle((signal, count) => {
    if (count > 1) process.exit(signalStatus(signal))
    root.info('stopping; running jobs continue, and the next start takes over their leases')
    stopping.abort()
  })

  const prepare = async ({ set, github }: Opened['sets'][number]) => {
    const [log, meter] = [root.child({ set: set.name }), metrics.meter(set.project, set.name)]
    for (; ; await pause(5000, stop)) {
      try {
        const backend = await checkCoordinator(session.client, set)
        // An outage at GitHub is left to the listener, so that it delays no other set.
        await github.findSet().catch((error: unknown) => (isPassing(error) ? null : Promise.reject(error as Error)))
        const logging = { ...cli, say: (text: string) => log.info(text), warn: (text: string) => log.warn(text) }
        return { max: set.max, github, log, meter, machines: createMachines(logging, session, set, backend.name, () => github.downloads()) }
      } catch (error) {
        if (!isPassing(error))
          throw new CliError(
            `runner set "${set.name}": ${errorText(error)}`,
            error instanceof CliError ? error.exitCode : exitCodes.failure,
          )
        log.warn(`${errorText(error)}; retrying`)
      }
    }
  }
  try {
    const parts = await Promise.all(sets.map(prepare))
    await Promise.all(parts.map((one) => listen(one, stop)))
  } catch (error) {
    if (!stop.aborted) throw error
  } finally {
    stopping.abort()
    interrupts.close()
    closeMetrics?.()
  }
}
