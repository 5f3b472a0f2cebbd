/**
 * The states of a removal. `preparing`: reserved, identity not bound yet. `gone`: deletion verified.
 * `gave-up`: retries exhausted, and the resource is not gone. `closed`: ended unverified, by an operator, a fork or a newer removal.
 */
export const removalStates = ['preparing', 'removing', 'verifying', 'gone', 'gave-up', 'closed'] as const

export type RemovalState = (typeof removalStates)[number]

/** Each completes "the removal ...". */
export const removalStateTexts: Record<RemovalState, string> = {
  preparing: 'is being prepared',
  removing: 'is in progress',
  verifying: 'is waiting for verification',
  gone: 'is complete',
  'gave-up': 'has exhausted its retries',
  closed: 'is closed',
}

/** The recorded outcome of a delete call. */
export const responseText = ({ kind = 'unreadable', request }: { kind?: string; request?: string }): string => {
  const state = kind === 'gone' ? 'already gone' : 'already being deleted'
  if (request === 'none') return `No delete request was sent, because the resource was ${state}`
  if (request === 'redundant') return `The delete request changed nothing, because the resource was ${state}`
  return kind === 'gone' ? 'Provider confirmed deletion' : `Provider response: ${kind}`
}

/** Verified gone, or closed. */
export const isOverRemoval = (state: RemovalState): boolean => state === 'gone' || state === 'closed'

/** Still being tried. A removal whose retries are exhausted is neither open nor over, and blocks no other removal of its attempt. */
export const isOpenRemoval = (state: RemovalState): boolean => state !== 'gave-up' && !isOverRemoval(state)

/** A sweep ordered the removal, after mode, quarantine, plan and limits allowed it. */
export const isOrphanCause = (cause: string): boolean => cause.startsWith('orphan.')

/** An operator may close a sweep's removal although it is still being tried, while it is blocked or has made no call. */
export const canWithdraw = (removal: { cause: string; state: RemovalState; startedAt: number | null; heldBy: string | null }): boolean =>
  isOrphanCause(removal.cause) && isOpenRemoval(removal.state) && (removal.startedAt === null || removal.heldBy !== null)

/** For a value of `cleanup.state`: the deletion or wipe is in progress, and has neither failed nor been blocked. */
export const isCleaningUp = (state: string): boolean => ['preparing', 'removing', 'verifying', 'wiping'].includes(state)

/** A lease's `cleanup.state`, which is independent of the lease's own state. */
export const cleanupState = (
  removal: { state: RemovalState; failedAt: number | null; heldBy: string | null } | null,
): 'none' | RemovalState | 'failed' | 'held' => {
  if (!removal) return 'none'
  if (!isOpenRemoval(removal.state)) return removal.state
  if (removal.heldBy !== null) return 'held'
  // A call that was accepted after a failure shows as verifying, with the error beside it.
  return removal.failedAt !== null && removal.state !== 'verifying' ? 'failed' : removal.state
}
