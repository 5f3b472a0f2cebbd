/**
 * Creates or updates one object, exactly as the plan saw it. After a lost response or a name conflict, the object is looked up before
 * anything is concluded, so each step can be repeated after a crash. Unmanaged objects are never changed.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { adoptionNotes, labelsFor, otherThan } from '../model/adoption.ts'
import { serviceChanges, wasRolledBack } from '../model/diff/compare.ts'
import type { PlanEntry } from '../model/diff/plan.ts'
import type { ListedKind } from '../../model/swarm/stored.ts'
import { nameIn, type LiveObject } from '../model/diff/observed.ts'
import { keepingTasks } from '../model/diff/service-write.ts'
import { valueAt, type JsonMap } from '../../lib/yaml/document.ts'
import type { Repair } from '../model/repair.ts'
import { asWritten, withoutOverlap } from '../model/objects/binding.ts'
import { hasStalePorts, sharesPort, withoutPortsOf } from '../model/objects/published-ports.ts'
import type { ServiceSpec } from '../model/objects/types.ts'
import { claimId, claimLabel, contentLabel, uidLabel } from '../model/objects/stamp.ts'
import type { CreateOutcome, FileSpec, Labels, NamedSpec, RegistryContext, Swarm, SwarmService, UpdateOutcome } from '../docker/index.ts'
import { sameLabels, type RecordsContext } from '../records/write.ts'
import type { Images } from './images.ts'
import { liveObject, liveService } from './observe.ts'

/** `lost`: the controller lease was lost, and nothing was written. */
export type ObjectOutcome =
  | { kind: 'done'; id: string; did: 'created' | 'updated' | null; notes: string[] }
  | { kind: 'rolled-back'; id: string; notes: string[] }
  | { kind: 'lost' }
  | { kind: 'failed'; error: string }

export interface Target {
  context: RecordsContext
  uid: string
  kind: ListedKind
  name: string
}

const failed = (error: string): ObjectOutcome => ({ kind: 'failed', error })
const rejected = ({ kind, name }: Target, why: string): ObjectOutcome =>
  failed(`Swarm rejected ${kind} ${name}: ${why}. Fix the cause or revert the commit; the next sync resumes the apply`)
const done = (id: string, did: 'created' | 'updated' | null, notes: string[] = []): ObjectOutcome => ({ kind: 'done', id, did, notes })

const warned = ({ kind, name }: Target, warnings: readonly string[]): string[] => warnings.map((one) => `warning: ${kind} ${name}: ${one}`)

const places = { service: 'services', network: 'networks', config: 'configs', secret: 'secrets' } as const

/** Looks up the object by name, and checks that this release created it. */
const lookUp = async ({
  context,
  uid,
  kind,
  name,
}: Target): Promise<{ kind: 'ours'; seen: LiveObject } | { kind: 'not'; why: string } | null> => {
  const found = await inspect(context.swarm, kind, name, context.signal)
  if (found.kind === 'absent') return null
  if (found.kind === 'unknown') return { kind: 'not', why: `cannot tell whether ${kind} ${name} was created: ${found.error}` }
  const { labels } = found
  if (found.name === name && labels[uidLabel] === uid && labels[claimLabel] === claimId(uid, kind, name))
    return { kind: 'ours', seen: found.seen }
  return { kind: 'not', why: `${kind} ${name} already exists, and no record shows that this release created it` }
}

type Found = { kind: 'present'; name: string; labels: Labels; seen: LiveObject } | { kind: 'absent' } | { kind: 'unknown'; error: string }

const inspect = async (swarm: Swarm, kind: ListedKind, which: string, signal: AbortSignal): Promise<Found> => {
  const found = await swarm[places[kind]].inspect(which, { signal })
  if (found.kind !== 'present') return found
  const { object } = found
  return {
    kind: 'present',
    name: object.name,
    labels: object.labels,
    seen: kind === 'service' ? liveService(object as SwarmService) : liveObject(object),
  }
}

const create = (swarm: Swarm, kind: ListedKind, spec: NamedSpec | FileSpec, context: RegistryContext): Promise<CreateOutcome> =>
  kind === 'config' || kind === 'secret'
    ? swarm[places[kind]].create(spec as FileSpec, context)
    : swarm[places[kind]].create(spec as NamedSpec, context)

/** An object that an earlier run of this deploy created counts as created, even if the response was lost. */
export const makeObject = async (target: Target, spec: NamedSpec | FileSpec, registryAuth?: string): Promise<ObjectOutcome> => {
  const { context, kind, name } = target
  if (!context.ownsLease()) return { kind: 'lost' }
  const made = await create(context.swarm, kind, spec, { signal: context.signal, registryAuth })
  if (made.kind === 'created') return done(made.id, 'created', warned(target, made.warnings))
  if (made.kind === 'rejected') return rejected(target, made.why)
  const there = await lookUp(target)
  if (there?.kind === 'ours') return done(there.seen.ID, 'created')
  if (there?.kind === 'not') return failed(there.why)
  return failed(made.kind === 'uncertain' ? `failed to create ${kind} ${name}: ${made.error}` : `${kind} ${name}: ${made.why}`)
}

/**
 * Updates the labels of a config or secret. The label with the digest of its content is kept as it is, unless the content is compared.
 * @param data git's content, to compare with. Swarm rejects an update with other content. The live content then stays, and the label says so
 */
export const relabelObject = async (
  target: Target,
  entry: Pick<PlanEntry, 'id' | 'version'>,
  labels: Labels,
  data?: string,
): Promise<ObjectOutcome> => {
  const { context, kind, name } = target
  if (kind !== 'config' && kind !== 'secret') return failed(`the labels of a ${kind} cannot be updated`)
  const id = entry.id ?? ''
  const now = await context.swarm[places[kind]].inspect(id, context)
  if (now.kind !== 'present') return failed(`${kind} ${name} no longer exists or cannot be read`)
  const { [contentLabel]: declared, ...rest } = labelsFor(kind, labels, liveObject(now.object).Spec)
  const content = data === undefined ? now.object.labels[contentLabel] : declared
  let wanted = content === undefined ? rest : { ...rest, [contentLabel]: content }
  if (sameLabels(now.object.labels, wanted)) return done(id, null)
  if (!context.ownsLease()) return { kind: 'lost' }
  // Conditional on the version that the plan saw.
  const update = (more: { Data?: string }): Promise<UpdateOutcome> =>
    context.swarm[places[kind]].update(id, entry.version ?? 0, { Name: name, Labels: wanted, ...more }, context)
  const first = await update(data === undefined ? {} : { Data: data })
  const differs = data !== undefined && first.kind === 'rejected'
  if (differs && content !== undefined) wanted = { ...rest, [contentLabel]: otherThan(content) }
  const updated = differs ? await update({}) : first
  const notes = warned(target, differs ? [adoptionNotes.otherSecret] : [])
  if (updated.kind === 'updated') return done(id, 'updated', notes)
  const after = await context.swarm[places[kind]].inspect(id, context)
  if (after.kind === 'present' && sameLabels(after.object.labels, wanted)) return done(id, 'updated', notes)
  return failed(`failed to update the labels of ${kind} ${name}: ${updateText(updated)}`)
}

export const updateText = (outcome: UpdateOutcome): string => {
  switch (outcome.kind) {
    case 'updated':
      return 'updated'
    case 'stale':
      return 'it was modified concurrently'
    case 'absent':
      return 'it no longer exists'
    case 'rejected':
      return outcome.why
    case 'uncertain':
      return outcome.error
  }
}

export interface ServiceUpdate {
  /** With the ids of the objects that it uses. */
  spec: NamedSpec
  /** Its binding. */
  node: string | undefined
  images: Images
  /** See `earlierImage`. */
  earlierImage: string | undefined
  /** If set, the service is updated even if its spec matches or was rolled back. */
  repair: Repair | undefined
  networkName: (id: string) => string
  wasPushed: (seen: LiveObject) => boolean
  /** How many retries follow a concurrent change; 0 if an exact plan was approved. */
  tries: number
}

/**
 * Updates the version that the plan saw. After a concurrent change the service is compared again and a note says so. A service that Swarm
 * rolled back in the meantime is left alone.
 */
export const updateService = async (target: Target, entry: PlanEntry, update: ServiceUpdate): Promise<ObjectOutcome> => {
  const { context, name, uid } = target
  const id = entry.id ?? ''
  const notes: string[] = []
  const matches = (seen: LiveObject): boolean => serviceChanges(seen.Spec, update.spec as JsonMap, update.networkName).length === 0
  let version = entry.version
  for (let left = update.tries; ; left--) {
    const now = await context.swarm.services.inspect(id, context)
    if (now.kind !== 'present') return failed(`service ${name} no longer exists or cannot be read`)
    if (now.object.labels[uidLabel] !== (entry.action === 'adopt' ? undefined : uid))
      return failed(`service ${name} was not updated because its ownership label changed`)
    const seen = liveService(now.object)
    const current = seen.Version?.Index ?? null
    if (current !== version) {
      if (left === 0 && update.tries === 0) return failed(`service ${name} changed after this plan was approved`)
      notes.push(`service ${name} was modified concurrently during the update and was read again`)
      version = current
    }
    if (update.repair === undefined) {
      if (matches(seen)) return done(id, null, notes)
      if (wasRolledBack(seen) && update.wasPushed(seen)) return { kind: 'rolled-back', id, notes }
    }
    const { spec, registryAuth } = await update.images.request(update.spec, update.node, {
      spec: seen.Spec,
      refresh: update.repair?.cause === 'pull' && update.repair.keeps === undefined,
      earlier: update.earlierImage,
    })
    if (!context.ownsLease()) return { kind: 'lost' }
    const keepsTasks = update.repair === undefined || update.repair.keeps !== undefined
    const kept = keepsTasks ? keepingTasks(seen.Spec, spec as JsonMap, update.networkName) : (spec as JsonMap)
    const sent = asWritten(kept, update.spec as JsonMap, update.node) as NamedSpec
    const outcome = await context.swarm.services.update(id, version ?? 0, withForceUpdate(sent, seen.Spec), {
      signal: context.signal,
      registryAuth,
    })
    if (outcome.kind === 'rejected') return rejected(target, outcome.why)
    if (outcome.kind === 'updated') {
      await awaitReleasedPorts(context, seen, sent)
      return done(id, 'updated', [...notes, ...warned(target, outcome.warnings)])
    }
    if (outcome.kind === 'uncertain') {
      const after = await context.swarm.services.inspect(id, context)
      const took = after.kind === 'present' && after.object.version !== version && matches(liveService(after.object))
      return took ? done(id, 'updated', notes) : failed(`cannot tell whether service ${name} was updated: ${outcome.error}`)
    }
    if (outcome.kind !== 'stale' || left <= 0) return failed(`failed to update service ${name}: ${updateText(outcome)}`)
  }
}

/** Takes from a dropped service the ports that its successor publishes. That restarts its tasks. */
export const takePorts = async (context: RecordsContext, dropped: LiveObject, successor: ServiceSpec): Promise<ObjectOutcome> => {
  const name = nameIn(dropped.Spec)
  const now = await context.swarm.services.inspect(dropped.ID, context)
  if (now.kind === 'absent') return done(dropped.ID, null)
  if (now.kind === 'unknown') return failed(`service ${name} cannot be read: ${now.error}`)
  const seen = liveService(now.object)
  if (!sharesPort(seen, successor)) return done(seen.ID, null)
  if (!context.ownsLease()) return { kind: 'lost' }
  const spec = withoutOverlap(withoutPortsOf(seen, successor)) as NamedSpec
  const outcome = await context.swarm.services.update(seen.ID, seen.Version?.Index ?? 0, spec, { signal: context.signal })
  if (outcome.kind !== 'updated') return failed(`failed to take the port of the dropped service ${name}: ${updateText(outcome)}`)
  await awaitReleasedPorts(context, seen, spec)
  return done(seen.ID, 'updated', [`service ${successor.Name} took the port of the dropped service ${name}`])
}

const portPolls = 50
const portPollMs = 100

/** Swarm releases a port shortly after the update that drops it, and rejects another service that takes the port before then. */
const awaitReleasedPorts = async (context: RecordsContext, before: LiveObject, sent: NamedSpec): Promise<void> => {
  let now: LiveObject = { ...before, Spec: sent as JsonMap }
  for (let poll = 0; poll < portPolls && hasStalePorts(before, now); poll++) {
    await sleep(portPollMs)
    const found = await context.swarm.services.inspect(before.ID, context)
    if (found.kind !== 'present') return
    now = liveService(found.object)
  }
}

/** Resetting the counter of forced updates would restart the tasks. */
const withForceUpdate = (spec: NamedSpec, live: JsonMap): NamedSpec => {
  const count = valueAt(live, ['TaskTemplate', 'ForceUpdate'])
  return count === undefined ? spec : { ...spec, TaskTemplate: { ...(spec['TaskTemplate'] as JsonMap), ForceUpdate: count } }
}
