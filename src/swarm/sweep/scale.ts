/** The first step of a removal, and its reversal: services are marked and scaled to zero for one more grace period. */
import { event } from '../../engine/record.ts'
import { iso } from '../../lib/iso-time.ts'
import type { LiveObject } from '../model/diff/observed.ts'
import { newestOf } from '../model/history.ts'
import { known, type FindingStage } from '../model/sweep/facts.ts'
import { markText, readMark, scaleFirst, type ScaleChange, type ScaleStep } from '../model/sweep/scale-first.ts'
import { scaledService, scaledSpec, stopGraceMs } from '../model/sweep/specs.ts'
import { isReversible } from '../../model/swarm/unit.ts'
import type { NamedSpec } from '../docker/index.ts'
import { appendEvents } from '../../store/events.ts'
import { savePruneRemoval } from '../../store/swarm/removals.ts'
import { observeServices } from '../apply/observe.ts'
import { writesToVolumes } from '../loop/volume-locks.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { moveHead } from '../records/release.ts'
import { confirmSwarm } from '../records/write.ts'
import { Paused } from './context.ts'
import { aboutRemoval, audit, permitted, save, written, type Journal, type Work } from './journal.ts'
import { refusalText, serviceIds, verdictOn } from './member.ts'
import { findNeighbours } from './neighbours.ts'
import { secondWriters } from './second-writers.ts'
import { noteVolumeNodes } from './volume-stage.ts'

interface ListedServices {
  readMs: number
  users: Awaited<ReturnType<typeof observeServices>>
  /** Those of the removal. */
  services: LiveObject[]
}

const servicesOf = async (work: Journal): Promise<ListedServices> => {
  const readMs = work.sweep.loop.time.monotonic()
  const users = await observeServices(work.context.swarm, work.context.signal)
  if (!users.services.ok) throw new Error(`the services could not be listed: ${users.services.why}`)
  const ids = serviceIds(work)
  return { readMs, users, services: users.services.list.filter((one) => ids.includes(one.ID)) }
}

const stepOf = ({ removal, sweep }: Journal, finding: FindingStage, live: readonly LiveObject[], now: number): ScaleStep => {
  const services = live
    .map(scaledService)
    // Any update runs a job again, even one that only adds the mark.
    .filter((one) => one.mode.kind !== 'job')
    .map((one) => {
      // No two open removals share a service, so another mark is from a removal that a restored database has lost.
      const mark = readMark(one.mark ?? '')
      return mark === null ? one : { ...one, mark: markText({ ...mark, removal: removal.id }) }
    })
  return scaleFirst({ finding, scaledAt: removal.body.scaledAt, services: known(services), graceMs: sweep.pruning.graceMs, now })
}

const update = async ({ context }: Journal, services: readonly LiveObject[], change: ScaleChange): Promise<void> => {
  const { Spec, Version } = services.find((one) => one.ID === change.id) as LiveObject
  if (!context.ownsLease()) throw new Paused('this process lost the controller lease on the Swarm')
  const outcome = await context.swarm.services.update(change.id, Version?.Index ?? 0, scaledSpec(Spec, change) as NamedSpec, context)
  if (outcome.kind === 'stale') throw new Paused(`${change.name} changed while being scaled and will be read again`)
  if (outcome.kind === 'rejected' || outcome.kind === 'uncertain')
    throw new Error(`${change.name} could not be scaled: ${'why' in outcome ? outcome.why : outcome.error}`)
}

/** While its head is `removing`, a release that is declared again counts as out of sync, so an apply restores it. */
const markHead = async (work: Work): Promise<void> => {
  const { records, removal, sweep } = work
  const { body } = removal
  const claims = newestOf(records.revisions)?.body.claims ?? []
  const deployed =
    body.rule !== 'undeclared' || body.members.some(({ kind, name }) => claims.some((one) => one.kind === kind && one.name === name))
  if (!deployed || records.head?.state.state !== 'active') return
  body.markedHead = true
  await permitted(work, (tx) => savePruneRemoval(tx, sweep.controllerId, removal))
  work.records = { ...records, head: written(await moveHead(work.context, records.head, { state: 'removing' })) }
}

/**
 * @returns until when it stays at zero, in ms; null if that time has passed
 * @throws Paused, or any other error if it failed
 */
export const scaleDown = async (work: Work): Promise<number | null> => {
  const { removal, sweep, context } = work
  const { body } = removal
  const { services, users, readMs } = await servicesOf(work)
  for (const member of body.members) {
    const live = services.find((one) => one.ID === member.id)
    const verdict = live && verdictOn(work, member, live, users, readMs)
    if (verdict?.kind === 'spared' || verdict?.kind === 'held') throw new Error(`${member.name}: ${refusalText(verdict)}`)
  }
  const step = stepOf(work, { stage: 'begun', removal: removal.id }, services, await context.now())
  if (step.kind === 'held') throw new Error(`${step.why}: scale it to zero again, or keep it by adding a hold or declaring it`)
  if (body.neighbours === undefined) {
    body.neighbours = await findNeighbours(work, services)
    await noteVolumeNodes(work, users)
    await save(work)
  }
  await markHead(work)
  if (step.kind === 'delete') return null
  if (step.kind === 'wait') return step.until
  for (const change of step.kind === 'scale' ? step.changes : []) {
    await permitted(work, (tx) => audit(tx, removal, 'operator', { action: 'prune-scale', ...change }))
    await update(work, services, change)
  }
  if (isReversible(removal.state)) removal.state = 'scaled'
  body.scaledAt = await context.now()
  body.stopGraceMs = Math.max(0, ...services.map((one) => stopGraceMs(one.Spec)))
  const until = body.scaledAt + sweep.pruning.graceMs
  await save(work, (tx) => appendEvents(tx, [event(tx, 'removal.scaled', { until: iso(until) }, aboutRemoval(removal))]))
  return until
}

const scaleUp = async (
  work: Journal,
  { services, users }: ListedServices,
  records: ReleaseRecords | undefined,
  why: string,
): Promise<string[]> => {
  const { removal, context } = work
  // A different Swarm would list none of the services, and they would stay at zero.
  written(await confirmSwarm(context))
  const step = stepOf(work, { stage: 'withdrawn', removal: removal.id, why }, services, await context.now())
  // If this is interrupted and the removal continues after all, it scales down again and waits a full grace period.
  if (isReversible(removal.state)) removal.state = 'begun'
  removal.body.scaledAt = null
  const changes = step.kind === 'restore' ? step.changes : []
  const stopped = services.filter(({ ID }) => changes.some(({ id, to }) => id === ID && to !== null))
  const blocked = await secondWriters(work, stopped, users)
  for (const change of changes.filter(({ id }) => !blocked.has(id))) {
    await save(work, (tx) => audit(tx, removal, 'operator', { action: 'prune-restore', ...change, why }))
    await update(work, services, change)
  }
  const wait = [...blocked.values()].find(({ kind }) => kind === 'wait')
  if (wait !== undefined) throw new Paused(wait.why)
  // A release with a service at zero stays out of sync, so that an apply starts the service once the volume is free.
  if (blocked.size === 0 && isReversible(removal.state) && removal.body.markedHead && records?.head?.state.state === 'removing')
    written(await moveHead(context, records.head, { state: 'active' }))
  return [...blocked.values()].map((one) => one.why)
}

/**
 * Scales the remaining services back up, except those that would be a second writer on a volume. Holds and freezes do not block this.
 * @returns why services stay at zero; empty if none does
 * @throws as `scaleDown`
 */
export const restore = async (work: Journal, records: ReleaseRecords | undefined, why: string): Promise<string[]> => {
  const listed = await servicesOf(work)
  const specs = listed.services.map(({ Spec }) => Spec)
  if (!specs.some(writesToVolumes)) return scaleUp(work, listed, records, why)
  return work.sweep.place.volumeLocks.run(specs, work.context.signal, async () => scaleUp(work, await servicesOf(work), records, why))
}
