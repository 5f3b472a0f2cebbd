/** Records and reads the deadline of a pool's box that its provider's maximum lifespan limits. */
import { idleLifeMs } from '../../model/fleet/index.ts'
import type { FoundResource, Provider } from '../../providers/contract.ts'
import { identityColumns, identityOf, updateAttempt, type AttemptRow } from '../../store/attempts.ts'
import { rowsIn } from '../../store/bulk.ts'
import { updateInstance, type InstanceRow } from '../../store/instances.ts'
import type { Session, Tx } from '../../store/store.ts'
import { backstopSeconds } from '../backends/rearm.ts'

const halfLifeFact = 'halfLifeAt'

interface LimitedBox {
  attempt: AttemptRow
  provider: Provider
  found: FoundResource
}

/**
 * `dead_at` leaves room for a lease's backstop, as the boot of a plain lease demands.
 * @param endsAt when the provider destroys the box, in ms
 */
export const recordLifespan = async (tx: Tx, { attempt, provider, found }: LimitedBox, endsAt: number): Promise<void> => {
  const identity = identityOf(attempt) ?? found.resource
  const halfLifeAt = Math.round(((found.createdAt ?? attempt.opened_at) + endsAt) / 2)
  const { facts } = identityColumns({ ...identity, facts: { ...identity.facts, [halfLifeFact]: String(halfLifeAt) } })
  await updateAttempt(tx, attempt.id, { facts, backstop_at: endsAt })
  await updateInstance(tx, attempt.instance_id, { dead_at: endsAt - backstopSeconds(provider) * 1000 })
}

/** By instance id: when half of the lifespan is over, in ms. A box whose last check renewed it for a full day has no entry. */
export const readHalfLives = async (session: Session, boxes: readonly InstanceRow[]): Promise<Map<string, number>> => {
  const unrenewed = boxes.filter((row) => row.lease_id === null && (row.dead_at ?? Infinity) < (row.checked_at ?? 0) + idleLifeMs)
  const attemptIds = unrenewed.flatMap((row) => row.attempt_id ?? [])
  const halfLives = new Map<string, number>()
  for (const attempt of await rowsIn(session, 'attempts', 'id', attemptIds)) {
    const at = identityOf(attempt)?.facts[halfLifeFact]
    if (at !== undefined) halfLives.set(attempt.instance_id, Number(at))
  }
  return halfLives
}
