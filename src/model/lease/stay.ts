/**
 * Why a box stays, and until when. `listStays` gives the reasons, and `deleters` says which of them each deleter ignores. Holds, freezes
 * and keep labels are not among them, because every removal checks those.
 */

/** Each continues "The box ...". */
export const stayReasons = {
  kept: 'is kept',
  in_use: 'is in use',
  open: 'is open in a program',
  unreturned: 'may have results that were not saved',
  unsaved: 'may have results that were not saved',
  detached: 'has a detached command that is running or unread',
  unchecked: 'could not be checked for a detached command',
  output: 'has the output of a detached command',
  waiting: 'is waiting after its expiry',
} as const
export type StayReason = keyof typeof stayReasons

/** How long results and a work tree's stopped box are kept. */
export const weekMs = 7 * 86_400_000

/** By a command or a program that has this data folder. */
export type Use = 'none' | 'command' | 'program'

/** Only a direct Docker or process box has these, because it costs nothing while it is stopped. Times are in ms. */
export interface Waits {
  expiredAt: number
  /** After its expiry, and again after its reuse name has moved. */
  waitMs: number
  /** After its expiry, so that its work tree can wake it. */
  wakeMs?: number
  /** When its reuse name moved to a new box. */
  replacedAt?: number
  /** The end of the last hold on a box whose name has moved. */
  holdEndsAt?: number
}

/** A fact that is missing gives no reason. */
export interface StayFacts {
  isKept?: boolean | undefined
  use?: Use
  /** `unread`: its end was not shown yet. `unchecked`: the box did not answer. */
  detached?: 'none' | 'unread' | 'read' | 'unchecked'
  /** The caller itself was to bring results home, and they may exist only in the box. */
  hasUnreturned?: boolean
  /** When each unsaved result was last tried, in ms. */
  unsavedAt?: readonly number[]
  waits?: Waits | undefined
}

export interface Stay {
  reason: StayReason
  /** In ms. `Infinity`: only a change of the facts ends it. `-Infinity`: it delays no cleanup. */
  until: number
}

const waitEnd = ({ expiredAt, waitMs, wakeMs = 0, replacedAt = -Infinity, holdEndsAt = -Infinity }: Waits): number =>
  Math.max(expiredAt + wakeMs, expiredAt + waitMs, replacedAt + waitMs, holdEndsAt + weekMs)

const detachedReasons = { unread: 'detached', unchecked: 'unchecked', read: 'output' } as const

/** Includes the reasons that have ended. */
export const listStays = ({ isKept, use = 'none', detached = 'none', hasUnreturned, unsavedAt = [], waits }: StayFacts): Stay[] => {
  const stays: Stay[] = []
  if (isKept) stays.push({ reason: 'kept', until: Infinity })
  if (use !== 'none') stays.push({ reason: use === 'command' ? 'in_use' : 'open', until: Infinity })
  if (hasUnreturned) stays.push({ reason: 'unreturned', until: Infinity })
  if (unsavedAt.length > 0) stays.push({ reason: 'unsaved', until: waits ? Math.max(...unsavedAt) + weekMs : -Infinity })
  if (detached !== 'none') stays.push({ reason: detachedReasons[detached], until: waits ? waits.expiredAt + weekMs : -Infinity })
  if (waits) stays.push({ reason: 'waiting', until: waitEnd(waits) })
  return stays
}

interface DeleterRule {
  ignores: readonly StayReason[]
  /** `never`: it obeys a reason also after its end, because the user is there to decide. */
  reasonsEnd: 'on-time' | 'never'
}

/** The end of a lease on a coordinator, and of a cloud machine at its TTL, follows the lease's own rules instead. */
const deleters = {
  /** `stop ID`, `stop --mine` and the library's `release()`. */
  stop: { ignores: Object.keys(stayReasons) as StayReason[], reasonsEnd: 'never' },
  /** `stop --reuse`, for the box that has the name. */
  stop_named: { ignores: ['kept', 'unsaved', 'detached', 'unchecked', 'output', 'waiting'], reasonsEnd: 'never' },
  /** `stop --reuse .`, for the work tree's other boxes, and for another branch's command in a box that all branches share. */
  stop_tree: { ignores: ['output', 'waiting'], reasonsEnd: 'never' },
  /** The end of a run or a program, for a box that it created for itself. */
  run_end: { ignores: ['unsaved', 'detached', 'unchecked', 'output', 'waiting'], reasonsEnd: 'never' },
  /** A typed `cleanup`, unless the user has declined its question. */
  cleanup: { ignores: ['detached', 'unchecked', 'output', 'waiting'], reasonsEnd: 'on-time' },
  /** Automatic cleanup and `cleanup --adopt-expired`. A box that they may delete is overdue. */
  automatic: { ignores: [], reasonsEnd: 'on-time' },
} as const satisfies Record<string, DeleterRule>
export type Deleter = keyof typeof deleters

/** The reason that stops this deleter for the longest time after `nowMs`; null if there is none. */
export const stayFor = (deleter: Deleter, stays: readonly Stay[], nowMs = -Infinity): Stay | null => {
  const { ignores, reasonsEnd }: DeleterRule = deleters[deleter]
  let longest: Stay | null = null
  for (const stay of stays.filter(({ reason }) => !ignores.includes(reason))) {
    const until = reasonsEnd === 'never' ? Infinity : stay.until
    if (until > (longest?.until ?? nowMs)) longest = { reason: stay.reason, until }
  }
  return longest
}

/** From when the reasons let this deleter delete the box, in ms. */
export const staysUntil = (deleter: Deleter, stays: readonly Stay[]): number => stayFor(deleter, stays)?.until ?? -Infinity
