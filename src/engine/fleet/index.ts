/**
 * Sizes warm pools. Missing boxes are reserved for the provision pipeline, and surplus or old ones get a removal. The pipeline is
 * level-triggered: each run decides from the current state, so a lost signal loses no work.
 */
import { hex } from '../../lib/ids.ts'
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { decideFleet, earlyEnds, type FleetDecision, type FleetFacts, type MemberFacts } from '../../model/fleet/index.ts'
import { attemptsOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { stillLocked, unlocked, wakeRow } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { endedMembers, fleetById, livingMembers, type FleetRow } from '../../store/fleets.ts'
import { lockInstances, machineOf, type InstanceRow } from '../../store/instances.ts'
import { findProject } from '../../store/projects.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { chooseBackend } from '../provision/choose-backend.ts'
import { openRemovals } from '../remove/open.ts'
import type { RowLock, PipelineSpec } from '../pipeline/index.ts'
import { insertPlaceholder, type Place } from '../provision/placeholder.ts'
import { event, fleetTarget, reportFinding } from '../record.ts'
import { readObstaclesOfBoxes, blockedBoxes } from './blocked.ts'
import { keptBoxes, reportKeptBoxes } from './kept.ts'

const recentMs = 1_800_000
const unreachedMs = 60_000

export const fleetFacts = (row: FleetRow): FleetFacts => ({
  size: row.size,
  ttlSeconds: row.ttl_seconds,
  changedAt: row.changed_at,
  paused: row.paused_at !== null,
  held: row.held_at !== null,
  deleted: row.deleted_at !== null,
})

/** @param blocked the excluded boxes, by instance id */
export const memberFacts = (row: InstanceRow, blocked: ReadonlyMap<string, string>): MemberFacts => ({
  id: row.id,
  state: row.state,
  taken: row.lease_id !== null,
  wiping: row.wiping_since !== null,
  createdAt: row.created_at,
  changedAt: row.changed_at,
  deadAt: row.dead_at,
  checkedAt: row.checked_at,
  served: row.served,
  aside: blocked.has(row.id),
})

/** Checks again under the lock, because a box may have been leased meanwhile. */
const removeIdle = async (tx: Tx, remove: FleetDecision['remove']): Promise<void> => {
  const causes = new Map(remove.map((one) => [one.id, one.cause]))
  const idle = (await lockInstances(tx, [...causes.keys()])).filter((row) => row.state === 'idle' && row.lease_id === null)
  const attempts = new Map(
    (
      await attemptsOf(
        tx,
        idle.map((row) => row.id),
      )
    ).map((row) => [row.id, row]),
  )
  for (const instance of idle) {
    const attempt = instance.attempt_id === null ? undefined : attempts.get(instance.attempt_id)
    const cause = causes.get(instance.id)
    if (attempt && cause) await openRemovals(tx, [{ instance, lease: null, attempt, cause }])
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
    message: `fleet ${fleet.name}: ${why}${attempt?.error ? ` (last error: ${attempt.error})` : ''}; run "leasehold fleet scale ${fleet.name} --resume" to resume it`,
    evidence: { fleet: fleet.id, since: new Date(tx.now).toISOString() },
  })
}

/** No boxes are created in a draining project or backend. */
const mayCreate = async (tx: Tx, fleet: FleetRow): Promise<boolean> => {
  const project = await findProject(tx, fleet.project)
  const backend = await findBackend(tx, fleet.project, fleet.backend)
  return project?.deleted_at === null && backend?.deleted_at === null
}

const create = async (tx: Tx, fleet: FleetRow, place: Place, count: number): Promise<void> => {
  for (let i = 0; i < count; i++) await insertPlaceholder(tx, place, { name: `${fleet.name}-${hex(3)}`, leaseId: null, fleet: fleet.name })
}

const membersOf = async (tx: Tx, fleet: FleetRow): Promise<MemberFacts[]> => {
  const living = await livingMembers(tx, fleet)
  const blocked = await blockedBoxes(tx, living, await readObstaclesOfBoxes(tx, tx.now))
  const kept = await keptBoxes(tx, living)
  return [...living, ...(await endedMembers(tx, fleet, tx.now - recentMs))].map((row) => ({
    ...memberFacts(row, blocked),
    keeping: kept.get(row.id),
  }))
}

/** @param place null: the backend is unavailable, so no box can be created */
const apply = async (tx: Tx, lock: RowLock, place: Place | null): Promise<FleetDecision | null> => {
  if ((await stillLocked(tx, 'fleets', [lock])).size === 0) return null
  const fleet = await fleetById(tx, lock.id)
  if (!fleet) return null
  const members = await membersOf(tx, fleet)
  const decision = decideFleet(fleetFacts(fleet), members, tx.now)
  await reportKeptBoxes(tx, fleet, members)
  await removeIdle(tx, decision.remove)
  for (const id of decision.settle) await wakeRow(tx, 'instances', id)
  if (decision.hold !== null) await hold(tx, fleet, members, decision.hold)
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
