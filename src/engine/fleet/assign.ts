/** Assigns a ready fleet box to a lease. */
import { counted } from '../../lib/counted.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { checkValidMs } from '../../model/fleet/index.ts'
import type { LeaseId } from '../../model/ids.ts'
import { attemptById } from '../../store/attempts.ts'
import { fleetById, fleetId, idleMembers, takeReady, type FleetRow } from '../../store/fleets.ts'
import type { InstanceRow } from '../../store/instances.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { madeFromOf, type Place } from '../provision/placeholder.ts'
import { isClear, readObstaclesOfBoxes, blockedBoxes } from './blocked.ts'
import { replaceCause } from './members.ts'

/** @throws LeaseholdError not_found, also for one that is deleted */
export const requireFleet = async (context: EngineContext, project: string, name: string): Promise<FleetRow> => {
  const fleet = await context.store.read((session) => fleetById(session, fleetId(project, name)))
  if (fleet?.deleted_at != null)
    throw new LeaseholdError('not_found', `fleet "${name}" of project "${project}" was deleted and is draining`)
  if (!fleet) throw new LeaseholdError('not_found', `project "${project}" has no fleet "${name}"; see "leasehold fleet list"`)
  return fleet
}

export interface Assignment {
  ready: { instance: InstanceRow; cloudId: string } | undefined
  /** Set if no box was assigned although an idle one exists. */
  warning: string | null
}

const blockedText = (name: string, blocked: ReadonlyMap<string, string>): string | null => {
  const [why] = blocked.values()
  if (why === undefined) return null
  return `fleet "${name}" has ${counted(blocked.size, 'box', 'boxes')} that ${blocked.size === 1 ? 'is' : 'are'} excluded from leasing (${why}), so a new box is created for this lease`
}

/**
 * Makes no provider call; the box's backstop is moved afterwards. If no box is ready, the caller creates one for the lease.
 * @param ttlSeconds the lease's TTL; a box with less lifetime left is not assigned
 */
export const takeFromFleet = async (tx: Tx, place: Place, name: string, leaseId: LeaseId, ttlSeconds: number): Promise<Assignment> => {
  const fleet = { project: place.backend.project, name }
  const madeFrom = madeFromOf(place)
  const obstacles = await readObstaclesOfBoxes(tx, tx.now)
  const blocked = isClear(obstacles) ? new Map<string, string>() : await blockedBoxes(tx, await idleMembers(tx, fleet), obstacles)
  const instance = await takeReady(tx, fleet, leaseId, {
    liveUntil: tx.now + ttlSeconds * 1000,
    seenSince: tx.now - checkValidMs,
    except: [...blocked.keys()],
    madeFrom,
  })
  if (!instance) {
    const idle = await idleMembers(tx, fleet)
    const isReplacing = idle.some((row) => replaceCause(row, madeFrom) !== undefined)
    const replacing = isReplacing ? `fleet "${name}" is replacing its idle boxes, so a new box is created for this lease` : null
    return { ready: undefined, warning: blockedText(name, await blockedBoxes(tx, idle, obstacles)) ?? replacing }
  }
  const attempt = instance.attempt_id === null ? undefined : await attemptById(tx, instance.attempt_id)
  return { ready: { instance, cloudId: attempt?.native_id ?? instance.ref }, warning: null }
}
