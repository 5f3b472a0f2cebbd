/**
 * Syncs an installation's applications from its app set to its Swarms. `serve` runs this beside the lease pipelines, and `swarm controller`
 * runs it alone. It creates and updates. Undeclared objects are left to the sweeps of `../sweep`, which it schedules.
 *
 * - **reconciliation**: one application is fetched, rendered, planned, reported and possibly applied.
 * - **snapshot**: one shared listing of a Swarm.
 * - **leader**: the one active process among those that share the database.
 * - **request**: a manually requested sync.
 */
import { faultLine } from '../../lib/yaml/fault.ts'
import { pinChart } from '../../store/swarm/charts.ts'
import type { Store } from '../../store/store.ts'
import { createChartRepositories } from '../chart/repositories.ts'
import { identityOf } from '../controller/identity.ts'
import { parseCredentials } from '../git/credentials.ts'
import { loadAppSet } from '../load-app-set.ts'
import { createReach } from '../volumes/reach.ts'
import { createVolumeService, type VolumeService } from '../volumes/service.ts'
import { requireOwnedSwarms } from './abandon.ts'
import { createAppSetKeeper, placeOf, sourceOf } from './app-set.ts'
import type { LoopContext, LoopOptions } from './context.ts'
import { createControllerCommands, type ControllerCommands } from './controllers.ts'
import { createLoop, type Loop } from './loop.ts'
import { PruneSettingsError } from './options.ts'
import { createPruneService } from './prune-service.ts'
import type { PruneService } from './service.ts'
import { createSources } from './sources.ts'
import { createSwarms } from './swarms.ts'
import { event } from '../../engine/record.ts'
import { appendEvents } from '../../store/events.ts'
import { noPruning } from '../sweep/context.ts'

export type { LoopOptions } from './context.ts'

export interface Prune extends Pick<Loop, 'tick' | 'settled' | 'isLeader'> {
  service: PruneService
  controllers: ControllerCommands
  volumes: VolumeService
  webhookSecret?: string | undefined
  /**
   * Starts ticking once a second.
   * @throws PruneSettingsError if the app set is a file that cannot be read
   */
  start(): Promise<void>
  stop(graceMs?: number): Promise<void>
}

const tickMs = 1000

const linesOf = (text: string | null) => {
  if (text === null) return []
  const parsed = parseCredentials(text)
  if (!parsed.ok) throw new PruneSettingsError(`repository credentials file, line ${parsed.line}: ${parsed.message}`)
  return parsed.lines
}

/** @throws PruneSettingsError */
export const createPrune = async (options: LoopOptions): Promise<Prune> => {
  const { store, log, replicaId, controllerId, appSet, time } = options
  const ended = new AbortController()
  const identity = await identityOf(store, controllerId)
  const context: LoopContext = { store, log, replicaId, controllerId, identity, time, logins: options.logins, signal: ended.signal }
  const sources = createSources({
    cache: options.cache,
    credentials: linesOf(options.credentials),
    knownHostsFile: options.knownHostsFile,
    ageKeyFile: options.ageKeyFile,
    environment: options.environment,
    chartRepositories: createChartRepositories({
      agent: options.httpsAgent,
      caFile: options.environment['SSL_CERT_FILE'],
      pin: (chart, digest) => store.write((tx) => pinChart(tx, chart, digest)),
    }),
    openRepository: options.openRepository,
    monotonic: () => time.monotonic(),
  })
  const keeper = createAppSetKeeper(appSet, sources, controllerId)
  const swarms = createSwarms(context, {
    engines: options.swarms,
    appSet: sourceOf(appSet),
    changed: (name, clusterId, before, now) => reportMode(store, { name, clusterId, controllerId }, before?.mode ?? null, now),
  })
  await requireOwnedSwarms(context, swarms, options.abandon ?? [])
  const reach = createReach(context, options.reach ?? { image: null, engines: new Map() })
  const loop = createLoop({
    context,
    keeper,
    sources,
    swarms,
    intervalMs: options.intervalMs,
    pruning: options.pruning ?? noPruning,
    reach,
    hostname: options.environment['HOSTNAME'] ?? '',
    appSetUrl: appSet.mode === 'git' ? appSet.url : null,
  })
  let timer: NodeJS.Timeout | undefined
  return {
    service: createPruneService({ context, keeper, sources, swarms, reach, wake: () => loop.wake() }),
    controllers: createControllerCommands(context, swarms, () => loop.isLeader()),
    volumes: createVolumeService(context),
    webhookSecret: options.webhookSecret,
    tick: () => loop.tick(),
    settled: () => loop.settled(),
    isLeader: () => loop.isLeader(),
    async start() {
      if (appSet.mode === 'file') {
        const loaded = await loadAppSet(placeOf(appSet, sources))
        if (!loaded.ok) throw new PruneSettingsError(`cannot read the app set: ${loaded.faults.map(faultLine).join('; ')}`)
      }
      timer = setInterval(() => void loop.tick(), tickMs)
      void loop.tick()
    },
    async stop(graceMs = 10_000) {
      clearInterval(timer)
      await loop.stop(graceMs)
      ended.abort(new Error('the process is shutting down'))
    },
  }
}

/** Starting in standby beside another process of this installation is normal, and emits no event. */
const reportMode = async (
  store: Store,
  { name, clusterId, controllerId }: { name: string; clusterId: string; controllerId: string },
  before: 'act' | 'report' | null,
  now: Parameters<Parameters<typeof createSwarms>[1]['changed']>[3],
): Promise<void> => {
  const swarm = name === '' ? clusterId : `${name} (${clusterId})`
  const about = { project: null, targets: [{ type: 'controller', id: controllerId, name: controllerId }] }
  if (now.mode === 'report' && now.code === 'standing-by' && before === null) return
  await store.write((tx) =>
    appendEvents(tx, [
      now.mode === 'act'
        ? event(tx, 'applications.writing', { swarm, epoch: now.epoch }, about)
        : event(tx, 'applications.report-only', { swarm, code: now.code, why: now.why }, about),
    ]),
  )
}
