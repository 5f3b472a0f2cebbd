/** A fleet's box is set aside while something blocks its use: its fleet does not lease, count or delete it. */
import type { HoldFacts } from '../removal/blocks.ts'
import { stopForPossibleCopy, type Stop } from '../installation/stop.ts'

export interface WaitingBox {
  instanceId: string
  /** The lease that returned it, until it is wiped. */
  leaseId?: string | null
  /** The keys by which holds name its recorded members. */
  resourceKeys: readonly string[]
  /** Null: not known yet. */
  scope: string | null
  /** When its record was created, in ms. */
  madeAt: number
  /** When a check last verified its identity, in ms; null if the last check contradicted it. */
  checkedAt: number | null
}

const contradictedText = 'the resource with its name cannot be verified as the one that was created (see its finding)'

/**
 * Why the box must not be leased; null if it may be. The causes are a contradiction, a stop because another database may have leased it, or
 * a hold, since a protected box should not be handed to a new user.
 */
export const setAsideBy = (box: WaitingBox, stops: readonly Stop[], holds: readonly HoldFacts[]): string | null => {
  if (box.checkedAt === null) return contradictedText
  const stop = stopForPossibleCopy({ scope: box.scope, at: box.madeAt }, stops)
  if (stop !== null) return stop
  const hold = holds.find(
    ({ targetType, targetId }) =>
      (targetType === 'instance' && targetId === box.instanceId) ||
      (targetType === 'lease' && targetId === box.leaseId) ||
      (targetType === 'resource' && box.resourceKeys.includes(targetId)),
  )
  return hold ? `hold ${hold.id}` : null
}
