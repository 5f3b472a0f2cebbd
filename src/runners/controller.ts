/** Wires the parts of the runners controller together. */
import { once } from 'node:events'
import { type Environment, silentReporter } from '../box/context.ts'
import { openClaimKeeper } from '../box/lease/claims.ts'
import { messageOf } from '../client/errors.ts'
import type { Client } from '../client/index.ts'
import { http } from '../lib/node-http.ts'
import { errorText } from '../lib/redact.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { Logger } from '../telemetry/log.ts'
import { createRunnerMetrics } from '../telemetry/runner-metrics.ts'
import { checkCoordinator, checkSet, isPassing, type RunnerCheck } from './check.ts'
import { RunnersError } from './errors.ts'
import { networkTransport } from './github/http.ts'
import { createGitHub } from './github/index.ts'
import { listen } from './listen.ts'
import { createMachines } from './machines.ts'
import { pause } from './pause.ts'

export interface RunnersOptions {
  sets: RunnerSet[]
  client: Client
  /** The data folder, and where that setting comes from. */
  data: { value: string; origin: string }
  environment: Environment
  folder: string
}

export interface ControllerOptions extends RunnersOptions {
  log: Logger
  metrics: { host: string; port: number } | null
  /** Running jobs continue, and the next start takes over their leases. */
  signal: AbortSignal
}

const withGitHub = ({ sets, environment }: RunnersOptions, stop: AbortSignal) =>
  sets.map((set) => ({ set, github: createGitHub(set, environment, networkTransport(environment), stop) }))

export const checkRunners = async (options: RunnersOptions): Promise<RunnerCheck[]> => {
  const sets = withGitHub(options, new AbortController().signal)
  return (await Promise.all(sets.map(({ set, github }) => checkSet(options.client, github, set)))).flat()
}

const serveMetrics = async ({ registry }: ReturnType<typeof createRunnerMetrics>, host: string, port: number): Promise<() => void> => {
  const server = http.createServer((request, response) => {
    if (request.url?.split('?')[0] !== '/metrics') return void response.writeHead(404).end()
    void registry.metrics().then((text) => response.writeHead(200, { 'content-type': registry.contentType }).end(text))
  })
  await once(server.listen(port, host), 'listening').catch((error: unknown) => {
    throw new RunnersError('start_failed', `cannot serve metrics: ${messageOf(error)}. Change --metrics-port or --metrics-host`)
  })
  return () => server.close().closeAllConnections()
}

/** Resolves when `signal` aborts. @throws RunnersError */
export const runRunners = async (options: ControllerOptions): Promise<void> => {
  const { client, data, environment, folder } = options
  const finished = new AbortController()
  const stop = AbortSignal.any([options.signal, finished.signal])
  const sets = withGitHub(options, stop)
  const metrics = createRunnerMetrics()
  const closeMetrics = options.metrics && (await serveMetrics(metrics, options.metrics.host, options.metrics.port))

  const prepare = async ({ set, github }: (typeof sets)[number]) => {
    const [log, meter] = [options.log.child({ set: set.name }), metrics.meter(set.project, set.name)]
    const reporter = { ...silentReporter, notice: (text: string) => log.info(text), warn: (text: string) => log.warn(text) }
    const keeper = openClaimKeeper({ client, data, folder, reporter })
    const context = { client, claims: keeper.store, environment, folder, reporter }
    for (; ; await pause(5000, stop)) {
      try {
        const backend = await checkCoordinator(client, set)
        // An outage at GitHub is left to the listener, so that it delays no other set.
        await github.findSet().catch((error: unknown) => (isPassing(error) ? null : Promise.reject(error as Error)))
        return { max: set.max, github, log, meter, machines: createMachines(context, keeper, set, backend.name, () => github.downloads()) }
      } catch (error) {
        const code = error instanceof RunnersError ? error.code : 'start_failed'
        if (!isPassing(error)) throw new RunnersError(code, `runner set "${set.name}": ${errorText(error)}`)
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
    finished.abort()
    closeMetrics?.()
  }
}
