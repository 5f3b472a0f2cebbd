/** Reads a fleet and its boxes as the facts that `decideFleet` takes. */
import { capRefusal } from '../../model/cost.ts'
import { unsuccessfulCreates } from '../../model/fleet/failing.ts'
import type { FleetFacts, MemberFacts } from '../../model/fleet/index.ts'
import { madeFrom, replaceCauseOf, type ReplaceCause } from '../../model/fleet/replace.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import type { Config } from '../../providers/contract.ts'
import { attemptsOf } from '../../store/attempts.ts'
import { findBackend, type BackendRow } from '../../store/backends.ts'
import { rowsIn } from '../../store/bulk.ts'
import { endedMembers, livingMembers, type FleetRow } from '../../store/fleets.ts'
import { machineOf, type InstanceRow } from '../../store/instances.ts'
import { findProject } from '../../store/projects.ts'
import type { Session, Tx } from '../../store/store.ts'
import { blockedBoxes, readObstaclesOfBoxes } from './blocked.ts'
import { keptBoxes } from './kept.ts'
import { readHalfLives } from '../provision/lifespan.ts'

const recentMs = 1_800_000

const configOf = (backend: BackendRow | undefined): Config => JSON.parse(backend?.config ?? '{}') as Config

export const replaceCause = (row: InstanceRow, wanted: string): ReplaceCause | undefined =>
  replaceCauseOf({ marked: row.replace_cause, madeFrom: row.made_from }, wanted)

export const fleetFacts = (row: FleetRow): FleetFacts => ({
  size: row.size,
  ttlSeconds: row.ttl_seconds,
  changedAt: row.changed_at,
  paused: row.paused_at !== null,
  heldAt: row.held_at,
  retriedAt: row.retried_at,
  deleted: row.deleted_at !== null,
})

export interface FleetState {
  facts: FleetFacts
  /** The boxes that are not terminated. */
  living: InstanceRow[]
  /** Why each box that is set aside must not be leased, by instance id. */
  blocked: Map<string, string>
  /** The living boxes, and those that ended within the last half hour. */
  members: MemberFacts[]
}

export const readFleetState = async (session: Session, fleet: FleetRow, now: number): Promise<FleetState> => {
  const living = await livingMembers(session, fleet)
  const blocked = await blockedBoxes(session, living, await readObstaclesOfBoxes(session, now))
  const kept = await keptBoxes(session, living)
  const wanted = madeFrom(machineOf(fleet), configOf(await findBackend(session, fleet.project, fleet.backend)))
  const rows = [...living, ...(await endedMembers(session, fleet, now - recentMs))]
  const halfLives = await readHalfLives(session, rows)
  const members = rows.map((row) => ({
    id: row.id,
    state: row.state,
    taken: row.lease_id !== null,
    wiping: row.wiping_since !== null,
    createdAt: row.created_at,
    changedAt: row.changed_at,
    deadAt: row.dead_at,
    halfLifeAt: halfLives.get(row.id),
    checkedAt: row.checked_at,
    served: row.served,
    aside: blocked.has(row.id),
    keeping: kept.get(row.id),
    replace: replaceCause(row, wanted),
  }))
  const project = await findProject(session, fleet.project)
  const atCap = project !== undefined && capRefusal(fleet.project, project, now) !== null
  return { facts: { ...fleetFacts(fleet), atCap }, living, blocked, members }
}

/** The state as users see it: a box whose deletion is blocked is set aside too. */
export const readShownFleetState = async (session: Session, fleet: FleetRow, now: number): Promise<FleetState> => {
  const state = await readFleetState(session, fleet, now)
  const attemptIds = state.living.flatMap((row) => (row.state === 'terminating' ? (row.attempt_id ?? []) : []))
  for (const row of await rowsIn(session, 'removals', 'attempt_id', attemptIds))
    if (row.held_by !== null && isOpenRemoval(row.state)) state.blocked.set(row.instance_id, `deletion blocked by ${row.held_by}`)
  return { ...state, members: state.members.map((one) => ({ ...one, aside: state.blocked.has(one.id) })) }
}

/** The provider's reason for the fleet's newest failed create; null once a later create has worked. */
export const readCreateError = async (session: Session, facts: FleetFacts, members: readonly MemberFacts[]): Promise<string | null> => {
  const ids = unsuccessfulCreates(facts, members).map(({ id }) => id)
  const attempts = (await attemptsOf(session, ids)).toSorted((a, b) => a.opened_at - b.opened_at)
  return attempts.findLast(({ error }) => error !== null)?.error ?? null
}

/** Call this before a fleet's or backend's image or type changes, so that boxes of earlier versions become outdated like any other. */
export const recordMadeFrom = async (tx: Tx, fleet: FleetRow): Promise<void> => {
  const backend = await findBackend(tx, fleet.project, fleet.backend)
  await tx.db
    .updateTable('instances')
    .set({ made_from: madeFrom(machineOf(fleet), configOf(backend)) })
    .where('project', '=', fleet.project)
    .where('fleet', '=', fleet.name)
    .where('state', 'in', ['pending', 'provisioning', 'idle', 'busy'])
    .where('made_from', 'is', null)
    .execute()
}
