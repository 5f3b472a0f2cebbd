/**
 * Sizes warm pools. Missing boxes are reserved for the provision pipeline, and surplus, old or replaced ones get a removal. The
 * pipeline is level-triggered: each run decides from the current state, so a lost signal loses no work.
 */
import { byId } from '../../lib/by-id.ts'
import { hex } from '../../lib/ids.ts'
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { decideFleet, earlyEnds, type FleetDecision, type MemberFacts } from '../../model/fleet/index.ts'
import { attemptsOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { stillLocked, unlocked, wakeRow } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { fleetById, type FleetRow } from '../../store/fleets.ts'
import { lockInstances, machineOf, updateInstance } from '../../store/instances.ts'
import { findProject } from '../../store/projects.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { chooseBackend } from '../provision/choose-backend.ts'
import { openRemovals } from '../remove/open.ts'
import type { RowLock, PipelineSpec } from '../pipeline/index.ts'
import { insertPlaceholder, type Place } from '../provision/placeholder.ts'
import { event, fleetTarget, reportFinding, resolveAbout } from '../record.ts'
import { reportKeptBoxes } from './kept.ts'
import { fleetFacts, readFleetState } from './members.ts'

const unreachedMs = 60_000

/** Checks again under the lock, because a box may have been leased meanwhile. */
const removeIdle = async (tx: Tx, remove: FleetDecision['remove']): Promise<void> => {
  const causes = new Map(remove.map((one) => [one.id, one.cause]))
  const idle = (await lockInstances(tx, [...causes.keys()])).filter((row) => row.state === 'idle' && row.lease_id === null)
  const idleIds = idle.map((row) => row.id)
  const attempts = byId(await attemptsOf(tx, idleIds))
  for (const instance of idle) {
    const attempt = instance.attempt_id === null ? undefined : attempts.get(instance.attempt_id)
    const cause = causes.get(instance.id)
    if (!attempt || !cause) continue
    // Stored, so that the box does not count as an early failure if the old image is configured again.
    if (cause === 'fleet-outdated') await updateInstance(tx, instance.id, { replace_cause: cause })
    await openRemovals(tx, [{ instance, lease: null, attempt, cause }])
  }
}

const hold = async (tx: Tx, fleet: FleetRow, members: readonly MemberFacts[], why: string): Promise<void> => {
  await tx.db.updateTable('fleets').set({ held_at: tx.now, held_why: why }).where('id', '=', fleet.id).execute()
  await appendEvents(tx, [event(tx, 'fleet.held', { why }, { project: fleet.project, targets: [fleetTarget(fleet)] })])
  const [last] = earlyEnds(fleetFacts(fleet), members, tx.now).toSorted((a, b) => b.changedAt - a.changedAt)
  const [attempt] = last ? (await attemptsOf(tx, [last.id])).toReversed() : []
  await reportFinding(tx, {
    code: 'fleet-held',
    project: fleet.project,
    scope: attempt?.scope ?? null,
    target: fleetTarget(fleet),
    message: `fleet ${fleet.name}: ${why}${attempt?.error ? ` (last error: ${attempt.error})` : ''}; it retries by itself, or run "leasehold fleet scale ${fleet.name} --resume" to resume it now`,
    evidence: { fleet: fleet.id, since: new Date(tx.now).toISOString() },
  })
}

const resume = async (tx: Tx, fleet: FleetRow): Promise<void> => {
  await tx.db.updateTable('fleets').set({ held_at: null, held_why: null, retried_at: tx.now }).where('id', '=', fleet.id).execute()
  await appendEvents(tx, [event(tx, 'fleet.resumed', { after: 'held' }, { project: fleet.project, targets: [fleetTarget(fleet)] })])
  await resolveAbout(tx, 'fleet', [fleet.id], 'fleet-held')
}

/** No boxes are created in a draining project or backend. */
const mayCreate = async (tx: Tx, fleet: FleetRow): Promise<boolean> => {
  const project = await findProject(tx, fleet.project)
  const backend = await findBackend(tx, fleet.project, fleet.backend)
  return project?.deleted_at === null && backend?.deleted_at === null
}

const create = async (tx: Tx, fleet: FleetRow, place: Place, count: number): Promise<void> => {
  if (fleet.held_at !== null) await tx.db.updateTable('fleets').set({ retried_at: tx.now }).where('id', '=', fleet.id).execute()
  for (let i = 0; i < count; i++) await insertPlaceholder(tx, place, { name: `${fleet.name}-${hex(3)}`, leaseId: null, fleet: fleet.name })
}

/** @param place null: the backend is unavailable, so no box can be created */
const apply = async (tx: Tx, lock: RowLock, place: Place | null): Promise<FleetDecision | null> => {
  if ((await stillLocked(tx, 'fleets', [lock])).size === 0) return null
  const fleet = await fleetById(tx, lock.id)
  if (!fleet) return null
  const { facts, members } = await readFleetState(tx, fleet, tx.now)
  const decision = decideFleet(facts, members, tx.now)
  await reportKeptBoxes(tx, fleet, members)
  await removeIdle(tx, decision.remove)
  for (const id of decision.settle) await wakeRow(tx, 'instances', id)
  if (decision.hold !== null) await hold(tx, fleet, members, decision.hold)
  if (decision.resume) await resume(tx, fleet)
  if (decision.create > 0 && place !== null && (await mayCreate(tx, fleet))) await create(tx, fleet, place, decision.create)
  const recheckMs = place === null && decision.create > 0 ? unreachedMs : decision.recheckMs
  await tx.db
    .updateTable('fleets')
    .set(unlocked(recheckMs === null ? null : tx.now + recheckMs))
    .where('id', '=', fleet.id)
    .execute()
  return decision
}

export const fleetPipeline = (context: EngineContext): PipelineSpec => ({
  name: 'fleet',
  table: 'fleets',
  capacity: 64,
  async process(lock) {
    const fleet = await context.store.read((session) => fleetById(session, lock.id))
    const place =
      !fleet || fleet.deleted_at !== null
        ? null
        : await chooseBackend(context, { project: null }, fleet.project, { backend: fleet.backend, machine: machineOf(fleet) }).catch(
            (error: unknown) => {
              if (!(error instanceof LeaseholdError)) throw error
              context.log.warn({ fleet: lock.id, error: errorText(error) }, 'cannot create fleet boxes')
              return null
            },
          )
    const decision = await context.store.write((tx) => apply(tx, lock, place))
    if (decision === null) return
    if (decision.create > 0 || decision.settle.length > 0) context.signals.wake('provision')
    if (decision.remove.length > 0) context.signals.wake('remove')
  },
})
