/** Writes the bindings that keep services on the nodes that have their data. */
import { nameIn, type LiveObject, type LiveTask } from '../model/diff/observed.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { restartOf, roleOf } from '../model/role.ts'
import { boundNode, boundTo, overlapsItself, withoutOverlap } from '../model/objects/binding.ts'
import { constraintsKey } from '../model/objects/constraints.ts'
import { hasStarted, writerOf, writersOf } from '../model/objects/last-runs.ts'
import { nodeOfPartners, partnersOf, placementOf, type Placement, type VolumeLocations } from '../model/objects/placement.ts'
import { localVolumesOf, reusableMountsOf } from '../model/objects/volume-mounts.ts'
import { startsTasks } from '../model/objects/writers.ts'
import { unread } from '../model/sweep/facts.ts'
import type { NamedSpec } from '../docker/index.ts'
import type { RecordsContext } from '../records/write.ts'
import { observeServices, type Observation } from './observe.ts'
import type { Waiting } from './settle.ts'
import { updateText } from './write-object.ts'

export interface Binder {
  locations: VolumeLocations | undefined
  /** `syncPolicy.disposable`. */
  isDisposable: boolean
  waiting: Omit<Waiting, 'timeoutMs'>
  onBound(service: string, node: string): Promise<void>
}

type BindOutcome =
  | { kind: 'written'; version: number | null }
  | { kind: 'unchanged' }
  | { kind: 'lost' }
  | { kind: 'failed'; error: string }

/**
 * Changes only the binding and the update order, which restarts no task on that node. The write has no registry credentials, because new
 * ones would restart it, and no other change, because a rollback would then remove the binding too.
 * @param version the write is conditional on it; null takes the current one
 */
export const bindService = async (
  context: RecordsContext,
  binder: Pick<Binder, 'onBound'> | undefined,
  { ID: id, Spec: planned }: LiveObject,
  node: string | undefined,
  version: number | null,
): Promise<BindOutcome> => {
  const { services } = context.swarm
  const failed = (why: string): BindOutcome => ({ kind: 'failed', error: `failed to bind service ${nameIn(planned)} to its node: ${why}` })
  const before = await services.inspect(id, context)
  if (before.kind !== 'present') return failed('it no longer exists or cannot be read')
  if (!context.ownsLease()) return { kind: 'lost' }
  const live = before.object.spec as JsonMap
  const spec = withoutOverlap(boundTo(live, boundNode(live) ?? node))
  const outcome = await services.update(id, version ?? before.object.version ?? 0, spec as NamedSpec, { signal: context.signal })
  if (outcome.kind !== 'updated') return failed(updateText(outcome))
  if (node !== undefined && boundNode(live) === undefined) await binder?.onBound(nameIn(live), node)
  const after = await services.inspect(id, context)
  return { kind: 'written', version: after.kind === 'present' ? after.object.version : null }
}

/** New services are created in ascending rank. The first on a volume chooses its node, so that is a writer, and a constrained one if any. */
export const creationRank = (declared: JsonMap): number => {
  if (localVolumesOf(declared).length === 0) return 0
  if (!startsTasks(declared) || writersOf(declared).length === 0) return 4
  if (constraintsKey(declared) !== '') return 1
  return roleOf(declared) === 'task' ? 3 : 2
}

export interface Placer {
  /** Waits for the node of a service that this apply has just started on one of the volumes, or that is a partner. */
  place(declared: JsonMap, live: LiveObject | undefined): Promise<Placement>
  /** The write that must precede the service's update, if it needs one. */
  prepare(live: LiveObject, placement: Placement, version: number | null): Promise<BindOutcome>
  /** @param earlier its binding before an update */
  written(service: LiveObject, placement: Pick<Placement, 'node' | 'bindsAtStart'>, earlier?: string): Promise<void>
  /** Binds the services that had no node when they were written. One that gets none is left to a later check. */
  bindStarted(): Promise<void>
}

const startWaitMs = 60_000
const pollMs = 250

/** Places the services of one apply of one release. */
export const createPlacer = (
  context: RecordsContext,
  { objects, tasks }: Observation,
  services: readonly JsonMap[],
  binder: Binder | undefined,
): Placer => {
  const { lastRuns = [], nodes = unread('the nodes were not listed') } = binder?.locations ?? {}
  const facts = {
    lastRuns: [...lastRuns],
    nodes,
    services: objects.services.ok ? objects.services.list : [],
    tasks: tasks.ok ? tasks.list : [],
  }
  const starting = new Map<LiveObject, Placement & { until: number }>()

  /** A task that still pulls its image may fail there, so its node counts only once the wait has ended. */
  const awaitNode = async ({ ID, Spec }: LiveObject, until: number, { waiting }: Binder): Promise<string | undefined> => {
    const mountsVolume = ({ spec }: LiveTask): boolean => localVolumesOf({ Name: nameIn(Spec), TaskTemplate: spec }).length > 0
    for (;;) {
      const seen = await observeServices(context.swarm, context.signal)
      const own = (seen.tasks.ok ? seen.tasks.list : []).filter((one) => one.serviceId === ID && mountsVolume(one))
      const started = new Set(own.filter(hasStarted).map((one) => one.nodeId))
      if (started.size > 0) return started.size === 1 ? [...started][0] : undefined
      if (own.some(({ state, message }) => state === 'rejected' || message.includes('no suitable node'))) return undefined
      if (waiting.now() >= until || waiting.signal.aborted) return own.find((one) => one.nodeId !== '')?.nodeId
      await waiting.pause(pollMs)
    }
  }

  const settle = async (isWanted: (service: JsonMap, placement: Placement) => boolean): Promise<void> => {
    for (const [service, placement] of starting) {
      if (binder === undefined || !isWanted(service.Spec, placement)) continue
      starting.delete(service)
      const node = await awaitNode(service, placement.until, binder)
      if (node === undefined) continue
      noteNode(service, node)
      if (placement.bindsAtStart && restartOf(service.Spec) !== 'job') await bindService(context, binder, service, node, null)
    }
  }

  /** A reader counts like a job: it decides the node only if no server has written to the volume. */
  const noteNode = ({ ID, Spec }: LiveObject, node: string): void => {
    for (const mount of reusableMountsOf(Spec))
      facts.lastRuns.push({ ...writerOf(Spec, mount), ...(!mount.isWritable && { isTask: true }), serviceId: ID, nodeIds: [node] })
  }

  const place = async (declared: JsonMap, live: LiveObject | undefined): Promise<Placement> => {
    const known = placementOf(declared, live, facts)
    const followsVolumes = live === undefined && known.node !== undefined
    if (!known.bindsAtStart && !followsVolumes) return known
    const volumes = localVolumesOf(declared)
    const partners = partnersOf(declared, services)
    const isPartner = (other: JsonMap): boolean => partners.some((one) => nameIn(one) === nameIn(other))
    await settle((other) => isPartner(other) || writersOf(other).some(({ volume }) => volumes.includes(volume)))
    const placement = placementOf(declared, live, facts)
    const node = placement.bindsAtStart && placement.refusal === undefined ? nodeOfPartners(declared, partners, facts) : undefined
    return node === undefined ? placement : { node }
  }

  return {
    async place(declared, live) {
      const placement = await place(declared, live)
      return binder === undefined || binder.isDisposable ? { ...placement, refusal: undefined } : placement
    },
    async prepare(live, { bindFirst }, version) {
      const isNeeded = (bindFirst !== undefined || overlapsItself(live.Spec)) && restartOf(live.Spec) !== 'job'
      return isNeeded && binder !== undefined ? bindService(context, binder, live, bindFirst, version) : { kind: 'unchanged' }
    },
    async written(service, placement, earlier) {
      const { node } = placement
      if (binder === undefined) return
      if (node !== undefined) noteNode(service, node)
      if (node !== undefined && node !== earlier) await binder.onBound(nameIn(service.Spec), node)
      if (node === undefined && startsTasks(service.Spec) && localVolumesOf(service.Spec).length > 0)
        starting.set(service, { ...placement, until: binder.waiting.now() + startWaitMs })
    },
    bindStarted: () => settle((_, placement) => placement.bindsAtStart === true),
  }
}
