/** Lists the boxes of a fleet, and replaces one on request. */
import { iso } from '../../../lib/iso-time.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { boxState, type MemberFacts } from '../../../model/fleet/index.ts'
import type { FleetBoxView } from '../../../model/wire/index.ts'
import { attemptsOf } from '../../../store/attempts.ts'
import { wakeRow } from '../../../store/due.ts'
import { appendEvents } from '../../../store/events.ts'
import { fleetById, fleetId, type FleetRow } from '../../../store/fleets.ts'
import { lockInstances, updateInstance } from '../../../store/instances.ts'
import type { Session } from '../../../store/store.ts'
import { projectFor, requireFull, requireOperator, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { readShownFleetState, type FleetState } from '../../fleet/members.ts'
import { event, fleetTarget, instanceTarget } from '../../record.ts'
import { lockedFleet } from './fleets.ts'

const boxViews = async (session: Session, { facts, living, blocked, members }: FleetState, now: number): Promise<FleetBoxView[]> => {
  const ids = living.map(({ id }) => id)
  const cloudIds = new Map((await attemptsOf(session, ids)).map((attempt) => [attempt.id, attempt.native_id]))
  const byId = new Map(members.map((member) => [member.id, member]))
  return living
    .toSorted((a, b) => a.created_at - b.created_at || a.id.localeCompare(b.id))
    .map((row) => ({
      instanceID: row.id,
      name: row.name,
      cloudID: (row.attempt_id && cloudIds.get(row.attempt_id)) ?? null,
      state: boxState(byId.get(row.id) as MemberFacts, facts.ttlSeconds, now),
      setAsideWhy: blocked.get(row.id) ?? null,
      createdAt: iso(row.created_at),
    }))
}

/** Oldest first. @throws LeaseholdError forbidden, not_found */
export const listFleetBoxes = async (context: EngineContext, actor: Actor, name: string, named?: string): Promise<FleetBoxView[]> => {
  requireFull(actor)
  const project = projectFor(actor, named)
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const fleet = await fleetById(session, fleetId(project, name))
    if (!fleet) throw new LeaseholdError('not_found', `project "${project}" has no fleet "${name}"; see "leasehold fleet list"`)
    return boxViews(session, await readShownFleetState(session, fleet, now), now)
  })
}

const delayOf = (fleet: FleetRow, { facts }: FleetState): string | null => {
  const resume = `"leasehold fleet scale ${fleet.name} --resume --project ${fleet.project}"`
  if (facts.paused) return `fleet "${fleet.name}" is paused, so the replacement waits for ${resume}`
  if (facts.atCap)
    return `project "${fleet.project}" has reached its monthly cap, so the replacement waits until the cap is raised or reset`
  return facts.heldAt === null ? null : `fleet "${fleet.name}" is suspended after errors, so the replacement waits for a retry or ${resume}`
}

/**
 * Takes an idle box out of leasing at once. The fleet deletes it when its replacement is ready. Idempotent.
 * @param key the box's name, instance id or cloud id
 * @throws LeaseholdError forbidden, not_found, in_use
 */
export const replaceFleetBox = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  key: string,
  named?: string,
): Promise<{ box: FleetBoxView; warnings: string[] }> => {
  requireOperator(actor)
  const project = projectFor(actor, named)
  const result = await context.store.write(async (tx) => {
    const fleet = await lockedFleet(tx, project, name)
    if (fleet.deleted_at !== null) throw new LeaseholdError('not_found', `fleet "${name}" of project "${project}" was deleted`)
    const state = await readShownFleetState(tx, fleet, tx.now)
    const [box, other] = (await boxViews(tx, state, tx.now)).filter((one) => [one.name, one.instanceID, one.cloudID].includes(key))
    const listing = `see "leasehold fleet boxes ${name} --project ${project}"`
    if (!box) throw new LeaseholdError('not_found', `fleet "${name}" has no box "${key}"; ${listing}`)
    if (other) throw new LeaseholdError('bad_request', `fleet "${name}" has several boxes named "${key}"; use its cloud id: ${listing}`)
    if (box.setAsideWhy !== null)
      throw new LeaseholdError('in_use', `box ${box.name} is set aside (${box.setAsideWhy}), so its fleet does not delete it; ${listing}`)
    // A lease may have taken the box since it was read.
    const [row] = await lockInstances(tx, [box.instanceID])
    if (row?.state !== 'idle' || row.lease_id !== null)
      throw new LeaseholdError('in_use', `box ${box.name} is not idle, and only an idle box can be replaced; ${listing}`)
    if (row.replace_cause === null) {
      await updateInstance(tx, row.id, { replace_cause: 'fleet-replaced' })
      const about = { project, actor: actor.name, targets: [fleetTarget(fleet), instanceTarget(row)] }
      await appendEvents(tx, [event(tx, 'fleet.replace-requested', { box: row.name }, about)])
      await wakeRow(tx, 'fleets', fleet.id)
    }
    return { box: { ...box, state: 'replacing' as const }, warnings: [delayOf(fleet, state) ?? []].flat() }
  })
  context.signals.wake('fleet')
  return result
}
