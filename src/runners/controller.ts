/** Wires the parts of the runners controller together. */
import { once } from 'node:events'
import { type Environment, type Reporter, silentReporter } from '../box/context.ts'
import { openClaimKeeper } from '../leasing/claims.ts'
import { messageOf } from '../client/errors.ts'
import type { Client } from '../client/index.ts'
import { http } from '../lib/node-http.ts'
import { errorText } from '../lib/redact.ts'
import type { PlacedSet } from '../model/runners/placement.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { Logger } from '../telemetry/log.ts'
import { createRunnerMetrics } from '../telemetry/runner-metrics.ts'
import { checkBoot, checkCoordinator, checkSet, checkTimeout, isPassing, type RunnerCheck } from './check.ts'
import { deleteScaleSet, type SetDeletion } from './delete-set.ts'
import { RunnersError } from './errors.ts'
import { networkTransport } from './github/http.ts'
import { createGitHub, type GitHub } from './github/index.ts'
import { listen } from './listen.ts'
import { createMachines, type Machines } from './machines.ts'
import { pause } from './pause.ts'
import { openSetMemory } from './set-memory.ts'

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

const openGitHub = ({ environment, data }: RunnersOptions, set: RunnerSet, stop: AbortSignal): GitHub =>
  createGitHub(set, environment, networkTransport(environment), openSetMemory(data.value, set), stop)

const openMachines = (
  options: RunnersOptions,
  { set, backend }: PlacedSet,
  github: GitHub,
  reporter: Reporter = silentReporter,
): Machines => {
  const { client, data, environment, folder } = options
  const keeper = openClaimKeeper({ client, data, folder, reporter })
  const context = { client, claims: keeper.store, environment, folder, reporter }
  return createMachines(context, keeper, set, backend.name, () => github.downloads())
}

const ofSet = (set: RunnerSet, error: unknown): RunnersError =>
  new RunnersError(error instanceof RunnersError ? error.code : 'start_failed', `runner set "${set.name}": ${errorText(error)}`)

/** @param options `boot`: also try a box for each set that passes the other checks */
export const checkRunners = async (options: RunnersOptions & { boot: boolean; signal: AbortSignal }): Promise<RunnerCheck[]> => {
  const check = async (set: RunnerSet): Promise<RunnerCheck[]> => {
    const github = openGitHub(options, set, options.signal)
    const results = await checkSet(options.client, github, set)
    if (options.boot && results.every(({ level }) => level !== 'error')) {
      const placed = await checkCoordinator(options.client, set)
      results.push(...(await checkBoot(openMachines(options, placed, github), set, options.signal)))
    }
    return results.map((result) => ({ project: set.project, set: set.name, ...result }))
  }
  return (await Promise.all(options.sets.map(check))).flat()
}

/** @throws RunnersError */
export const deleteRunnerSet = async (options: RunnersOptions, set: RunnerSet): Promise<SetDeletion> => {
  try {
    const github = openGitHub(options, set, new AbortController().signal)
    const placed = await checkCoordinator(options.client, set)
    return await deleteScaleSet(set, github, openMachines(options, placed, github))
  } catch (error) {
    throw ofSet(set, error)
  }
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

const retryMs = { outage: 5000, refusal: 30_000 }

/** Resolves when `signal` aborts. A set that cannot start is retried while the others are served. @throws RunnersError if none can */
export const runRunners = async (options: ControllerOptions): Promise<void> => {
  const finished = new AbortController()
  const stop = AbortSignal.any([options.signal, finished.signal])
  const metrics = createRunnerMetrics()
  const closeMetrics = options.metrics && (await serveMetrics(metrics, options.metrics.host, options.metrics.port))
  const refused = new Set<RunnerSet>()

  const awaitPlace = async (set: RunnerSet, github: GitHub, log: Logger): Promise<PlacedSet> => {
    for (;;) {
      try {
        const placed = await checkCoordinator(options.client, set)
        await github.findSet()
        refused.delete(set)
        return placed
      } catch (error) {
        if (!isPassing(error)) refused.add(set)
        if (refused.size === options.sets.length) throw ofSet(set, error)
        if (isPassing(error)) log.warn(`${errorText(error)}; retrying`)
        else log.error(`the set is not served: ${errorText(error)}; retrying`)
        await pause(isPassing(error) ? retryMs.outage : retryMs.refusal, stop)
      }
    }
  }
  const serve = async (set: RunnerSet): Promise<void> => {
    const log = options.log.child({ set: set.name })
    const meter = metrics.meter(set.project, set.name)
    const github = openGitHub(options, set, stop)
    const placed = await awaitPlace(set, github, log)
    const timeout = checkTimeout(set, placed)
    if (timeout.level === 'warning') log.warn(timeout.message)
    const reporter = { ...silentReporter, notice: (text: string) => log.info(text), warn: (text: string) => log.warn(text) }
    await listen({ set: placed.set, github, machines: openMachines(options, placed, github, reporter), log, meter }, stop)
  }
  const serving = options.sets.map(serve)
  try {
    await Promise.all(serving)
  } catch (error) {
    if (!stop.aborted) throw error
  } finally {
    finished.abort()
    // The other sets close their sessions.
    await Promise.allSettled(serving)
    closeMetrics?.()
  }
}
