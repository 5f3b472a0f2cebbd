/** Records a removal's neighbours, compares them while its services are stopped, and restarts the servers that an outage ended. */
import { labelOf, nameIn, networksIn, type LiveObject } from '../model/diff/observed.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { isUp, restartText } from '../model/health.ts'
import { roleOf } from '../model/role.ts'
import { uidLabel } from '../model/objects/stamp.ts'
import { known, unread, type Read } from '../model/sweep/facts.ts'
import {
  compareNeighbour,
  isStarting,
  isUnchanged,
  neighbourOf,
  staysDown,
  successorsFor,
  whileChanged,
  type LiveService,
} from '../model/sweep/neighbours.ts'
import { runsNothing } from '../model/sweep/scale-first.ts'
import { scaledService } from '../model/sweep/specs.ts'
import type { Neighbour, Outage, PruneRemoval } from '../../model/swarm/unit.ts'
import type { NamedSpec } from '../docker/index.ts'
import { withdrawnPruneRemovals } from '../../store/swarm/removals.ts'
import { observeServices } from '../apply/observe.ts'
import { Paused, type Sweep } from './context.ts'
import { isDisposable, type Declaration } from './declarations.ts'
import { audit, note, save, type Journal } from './journal.ts'

/** How long a restored service gets to accept connections before its clients are restarted. */
const warmUpMs = 15_000
const longestRestoreMs = 300_000

type Finder = (service: Pick<Neighbour, 'clusterId' | 'name'>) => LiveService | undefined

/** Lists each of these Swarms once. The neighbours of a moved release are on another one. */
const readServices = async (sweep: Sweep, where: readonly { clusterId: string | null }[]): Promise<Read<Finder>> => {
  const found = new Map<string, LiveService>()
  for (const clusterId of new Set(where.map((one) => one.clusterId))) {
    const place = sweep.swarms.places().find((one) => one.clusterId === clusterId)
    if (place === undefined) return unread(`Swarm ${clusterId} is unreachable`)
    const { services, tasks } = await observeServices(place.swarm, sweep.signal)
    if (!services.ok) return unread(`the services could not be listed: ${services.why}`)
    if (!tasks.ok) return unread(`the tasks could not be listed: ${tasks.why}`)
    const byService = Map.groupBy(tasks.list, (one) => one.serviceId)
    for (const live of services.list) found.set(`${clusterId} ${nameIn(live.Spec)}`, { live, tasks: byService.get(live.ID) ?? [] })
  }
  return known(({ clusterId, name }) => found.get(`${clusterId} ${name}`))
}

const ownerOf = ({ declared }: Sweep, removal: PruneRemoval): Declaration | undefined =>
  declared.applications.find((one) => one.application === removal.application)

/** The other releases of its application do not depend on a disposable one. */
const isSiblingOfDisposable = (sweep: Sweep, removal: PruneRemoval, { application }: { application: string }): boolean =>
  application === removal.application && isDisposable(sweep.declared, { ...removal, rule: removal.body.rule })

/** Records the successors that the neighbour waits for. Neither a restarted controller nor a deleted predecessor would show them. */
const withSuccessors = (sweep: Sweep, removal: PruneRemoval, neighbour: Neighbour, { live }: LiveService): Neighbour => {
  const owner = ownerOf(sweep, removal)
  const services = sweep.place.snapshots.last()?.observation.objects.services
  if (owner?.progress !== 'prune-first' || !services?.ok) return neighbour
  const droppedIds = Object.keys(owner.history.droppedAt ?? {})
  const dropped = services.list.filter(({ ID, Spec }) => droppedIds.includes(ID) || droppedIds.includes(labelOf(Spec, uidLabel) ?? ''))
  const declared = owner.releases.flatMap((one) => one.services)
  const successors = successorsFor(live, declared, { dropped, services: services.list })
  return successors.length === 0 ? neighbour : { ...neighbour, successors }
}

/** `pruneFirst` plans this neighbour's outage, unless the successor has since been dropped or refused. */
const awaitsSuccessor = (owner: Declaration | undefined, { successors = [] }: Neighbour): boolean => {
  if (successors.length === 0 || !owner?.policy.pruneFirst || owner.refusalCauses.length > 0) return false
  return owner.unread === true || owner.releases.some(({ services }) => services.some(({ Name }) => successors.includes(Name)))
}

/**
 * The steady services of the same application, or on a network of the services to stop. No spec names the ingress network.
 * @throws Paused if they cannot be read, or one is still starting
 */
export const findNeighbours = async ({ sweep, removal, context }: Journal, services: readonly LiveObject[]): Promise<Neighbour[]> => {
  const stopping = services
    .map((one) => ({ ...one, ...scaledService(one) }))
    .filter(({ mode, mark }) => mark !== null || !runsNothing(mode))
  if (stopping.length === 0) return []
  const networks = new Set(stopping.flatMap(({ Spec }) => networksIn(Spec)))
  const isOwn = ({ application, formerNames }: Declaration): boolean => [application, ...formerNames].includes(removal.application)
  const near = sweep.declared.applications.filter(
    (one) =>
      one.progress !== 'prune-first' && !isSiblingOfDisposable(sweep, removal, one) && (isOwn(one) || one.clusterId === sweep.clusterId),
  )
  const find = await readServices(sweep, near)
  if (!find.read) throw new Paused(find.why)
  const clock = { now: await context.now(), graceMs: sweep.pruning.graceMs }
  const earlier = await sweep.loop.store.read((session) => withdrawnPruneRemovals(session, sweep, [removal.release]))
  const broken = earlier.flatMap(({ body }) => body.outage?.services ?? []).map(({ name }) => name)
  return near.flatMap((declaration) => {
    const about = { application: declaration.application, clusterId: declaration.clusterId ?? '' }
    return declaration.releases
      .flatMap((one) => one.services as unknown as JsonMap[])
      .flatMap((declared) => {
        const name = nameIn(declared)
        const service = find.value({ ...about, name })
        if (service === undefined || !(isOwn(declaration) || networksIn(service.live.Spec).some((id) => networks.has(id)))) return []
        const history = declaration.history.services[service.live.ID]
        const candidate = {
          ...about,
          ...service,
          declared,
          history,
          role: roleOf(declared, history?.lineage),
          brokeBefore: broken.includes(name),
        }
        if (isStarting(candidate, clock))
          throw new Paused(`waiting for service ${name} to start, to see whether it needs the dropped services`)
        const neighbour = neighbourOf(candidate, clock)
        return neighbour === null ? [] : withSuccessors(sweep, removal, neighbour, service)
      })
  })
}

/**
 * Compares the neighbours while a stopped service remains, and notes an outage in the removal.
 * @returns why no service may be deleted now; null if all neighbours are up
 */
export const compareNeighbours = async ({ sweep, removal, context }: Journal): Promise<string | null> => {
  const { body } = removal
  const { neighbours: recorded = [], overrides = [] } = body
  if (recorded.length === 0 || body.members.every((one) => one.kind !== 'service' || one.gone)) return null
  const find = await readServices(sweep, recorded)
  if (!find.read) return find.why
  const neighbours = recorded.map((one) => {
    const service = find.value(one)
    return service === undefined ? one : withSuccessors(sweep, removal, one, service)
  })
  const clock = { now: await context.now(), graceMs: sweep.pruning.graceMs }
  const declarationOf = ({ application }: Neighbour) => sweep.declared.applications.find((one) => one.application === application)
  const compared = neighbours.flatMap((one) => {
    const service = find.value(one)
    const isExempt =
      declarationOf(one)?.progress === 'prune-first' ||
      awaitsSuccessor(ownerOf(sweep, removal), one) ||
      isSiblingOfDisposable(sweep, removal, one) ||
      overrides.some(({ services }) => services?.failing.includes(one.name))
    return isExempt || service === undefined || !isUnchanged(one, service) ? [] : [compareNeighbour(one, service, clock)]
  })
  body.neighbours = neighbours.map((one) => {
    const service = find.value(one)
    if (service !== undefined && !isUnchanged(one, service)) return whileChanged(one)
    return compared.find(({ neighbour }) => neighbour.name === one.name)?.neighbour ?? one
  })
  const broken = compared.filter(({ state }) => state === 'broken')
  // Further services may fail before the restore takes effect.
  for (const { neighbour, why } of broken) {
    const { application, name } = neighbour
    const outage = body.outage ?? { application, commit: declarationOf(neighbour)?.commit ?? null, why: null }
    const { services = [] } = outage
    if (services.some((one) => one.name === name)) continue
    body.outage = { ...outage, why: outage.why === null ? why : `${outage.why}; ${why}`, services: [...services, neighbour] }
  }
  return compared.find(({ state }) => state !== 'up')?.why ?? null
}

/** @returns why the service was not restarted; null if it was */
const restart = async (journal: Journal, { name, clusterId }: Neighbour, { ID, Spec, Version }: LiveObject): Promise<string | null> => {
  const { swarms, leader, signal } = journal.sweep
  const place = swarms.places().find((one) => one.clusterId === clusterId)
  if (place === undefined) return 'its Swarm is unreachable'
  const writer = await swarms.writer(place, () => leader.isLeader(), signal)
  if (writer.kind !== 'may') return writer.why
  await save(journal, (tx) => audit(tx, journal.removal, 'operator', { action: 'prune-restart', id: ID, name }))
  if (!writer.context.ownsLease()) return 'this process lost the controller lease on the Swarm'
  const template = Spec['TaskTemplate'] as JsonMap
  const spec: JsonMap = { ...Spec, TaskTemplate: { ...template, ForceUpdate: Number(template['ForceUpdate'] ?? 0) + 1 } }
  const outcome = await place.swarm.services.update(ID, Version?.Index ?? 0, spec as NamedSpec, writer.context)
  if (outcome.kind === 'stale') return 'it changed meanwhile'
  if (outcome.kind === 'rejected') return outcome.why
  return outcome.kind === 'uncertain' ? outcome.error : null
}

/**
 * Restarts the known servers that Swarm left down, once the restored services run. Any other service may be a migration, which must not
 * run twice.
 * @returns when to call again, in ms; null if nothing remains to do
 */
export const restartServers = async (journal: Journal, outage: Outage): Promise<number | null> => {
  const { sweep, removal, context } = journal
  const { neighbours = [], members } = removal.body
  const now = await context.now()
  outage.restoredAt ??= now
  const retryAt = now < outage.restoredAt + longestRestoreMs ? now + warmUpMs : null
  const find = await readServices(sweep, [sweep, ...neighbours])
  if (!find.read) return retryAt
  const down = neighbours.flatMap((neighbour) => {
    const service = neighbour.role === 'server' ? find.value(neighbour) : undefined
    return service !== undefined && isUnchanged(neighbour, service) && staysDown(neighbour, service) ? [{ neighbour, ...service }] : []
  })
  if (down.length === 0) return null
  const restored = members.flatMap(({ kind, name }) => (kind === 'service' ? (find.value({ clusterId: sweep.clusterId, name }) ?? []) : []))
  const isBack = restored.every(({ live, tasks }) => runsNothing(scaledService(live).mode) || tasks.some(isUp))
  if (isBack) outage.runningAt ??= now
  else delete outage.runningAt
  if (retryAt !== null && now < (outage.runningAt ?? now) + warmUpMs) return retryAt
  for (const { neighbour, live } of down) {
    const { name } = neighbour
    const why = await restart(journal, neighbour, live)
    if (why !== null && retryAt !== null) return retryAt
    note(journal, [
      why === null ? `service ${name} was restarted` : `service ${name} could not be restarted (${why}): ${restartText(name)}`,
    ])
  }
  return null
}
