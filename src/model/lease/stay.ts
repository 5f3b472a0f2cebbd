/**
 * Why a box stays, and until when. `listStays` gives the reasons, and `deleters` says which of them each deleter obeys. Holds, freezes
 * and keep labels are not among them, because every removal checks those.
 */

/** Each continues "The box ...". */
export const stayReasons = {
  kept: 'is kept',
  in_use: 'is in use',
  open: 'is open in a program',
  awaiting_fetch: 'has results that an ended run left to be fetched',
  unsaved_results: 'may have results that were not saved',
  detached: 'has a detached command that is running or unread',
  job: 'has a detached job that is running or unread',
  output: 'has the output of a detached command',
  results: 'has results that were not collected',
  waiting: 'is waiting after its expiry',
  work_tree: "is a work tree's box",
  after_hold: 'was held',
} as const
export type StayReason = keyof typeof stayReasons

/** How long results and a work tree's stopped box are kept. */
export const weekMs = 7 * 86_400_000

/** How long an expired cloud machine with results waits, because it is billed meanwhile. */
export const resultsWaitMs = 86_400_000

/** By a command or a program that has this data folder. */
export type Use = 'none' | 'command' | 'program'

/** Of a direct Docker or process box, which costs nothing while it is stopped. Times are in ms. */
export interface Waits {
  kind: 'work-tree' | 'ordinary'
  /** Its expiry, or a later report of it as replaced or unsaved. */
  since: number
  waitMs: number
  /** The end of the last hold that lasted beyond the box's expiry or replacement. */
  holdEndsAt?: number | undefined
}

/** Of a direct cloud machine or pod, which waits only for its results. Times are in ms. */
export interface MachineWaits {
  kind: 'machine'
  /** When a cleanup first saw its expiry, so that a computer that has slept does not delete results as it wakes. */
  since: number
  /** When its guard destroys its files, whatever it waits for. */
  guardAt: number | undefined
}

export interface StayFacts {
  isKept: boolean
  use: Use
  /** `unread`: its end was not shown yet. */
  detached: 'none' | 'unread' | 'read'
  /** The detached command is a declared server, which has no result to wait for. */
  isServer: boolean
  /** When each unsaved result was last tried, in ms. Includes the results of running commands, and paths that the box did not have. */
  unsavedAt: readonly number[]
  /** One of the unsaved results is of a run that has ended, and `awaitsFetch`. */
  isAwaitingFetch: boolean
  waits: Waits | MachineWaits | undefined
}

export interface Stay {
  reason: StayReason
  /** In ms. `Infinity`: only a change of the facts ends it. `-Infinity`: it delays no cleanup. */
  until: number
  guardAt?: number | undefined
}

/** Reading a job's log ends nothing, because the job's files may still be only in the box. */
export const hasResults = ({ unsavedAt, detached }: Pick<StayFacts, 'unsavedAt' | 'detached'>): boolean =>
  unsavedAt.length > 0 || detached !== 'none'

/** The waiting rule. Unsaved results, a detached command's output and a box after its hold get at least a week. */
const waitEnd = ({ since, waitMs, holdEndsAt }: Waits, { unsavedAt, detached }: Pick<StayFacts, 'unsavedAt' | 'detached'>): number => {
  const end = Math.max(since, ...unsavedAt) + (hasResults({ unsavedAt, detached }) ? Math.max(waitMs, weekMs) : waitMs)
  return holdEndsAt === undefined ? end : Math.max(end, holdEndsAt + weekMs)
}

const detachedReasons = { unread: 'detached', read: 'output' } as const

/** Includes the reasons that have ended. */
export const listStays = ({ isKept, use, detached, isServer, unsavedAt, isAwaitingFetch, waits }: StayFacts): Stay[] => {
  const stays: Stay[] = []
  if (isKept) stays.push({ reason: 'kept', until: Infinity })
  if (use !== 'none') stays.push({ reason: use === 'command' ? 'in_use' : 'open', until: Infinity })
  if (isAwaitingFetch) stays.push({ reason: 'awaiting_fetch', until: Infinity })
  if (detached === 'unread' && !isServer) stays.push({ reason: 'job', until: Infinity })
  if (waits?.kind === 'machine') {
    if (hasResults({ unsavedAt, detached })) stays.push({ reason: 'results', until: waits.since + resultsWaitMs, guardAt: waits.guardAt })
    return stays
  }
  // This end is for a confirmed `cleanup`, which obeys no wait.
  if (unsavedAt.length > 0) stays.push({ reason: 'unsaved_results', until: waits ? Math.max(...unsavedAt) + weekMs : -Infinity })
  const until = waits ? waitEnd(waits, { unsavedAt, detached }) : -Infinity
  if (detached !== 'none') stays.push({ reason: detachedReasons[detached], until })
  if (waits) stays.push({ reason: 'waiting', until })
  if (waits?.kind === 'work-tree') stays.push({ reason: 'work_tree', until })
  if (waits?.holdEndsAt !== undefined) stays.push({ reason: 'after_hold', until })
  return stays
}

/**
 * The reasons that stop each deleter. `stop ID` and `release()` obey none, and `decideEnd` decides for the end of a run or a program.
 * The end of a lease on a coordinator follows the lease's own rules.
 */
const deleters = {
  /** `stop --reuse`, for the box that has the name. Its release refuses a box that is in use, under the claim's lock. */
  stop_named: ['awaiting_fetch'],
  /** `stop .`, which does not say which box the user means. With `--retain` it obeys only a use. */
  stop_tree: ['in_use', 'open', 'awaiting_fetch', 'kept', 'job'],
  /** `cleanup`, for a box that a person's answer or `--yes` covers. */
  cleanup: ['kept', 'in_use', 'open', 'unsaved_results'],
  /** `cleanup` without a terminal or `--yes`. It shortens only the wait of an ordinary stopped box. */
  unasked: ['kept', 'in_use', 'open', 'unsaved_results', 'detached', 'output', 'results', 'work_tree', 'after_hold'],
  /** The next lease, the watcher, the timer, and `cleanup` after a declined question. A box that they may delete is overdue. */
  automatic: ['kept', 'in_use', 'open', 'unsaved_results', 'detached', 'output', 'results', 'waiting'],
} satisfies Record<string, StayReason[]>
export type Deleter = keyof typeof deleters

export const obeys = (deleter: Deleter, reason: StayReason): boolean => deleters[deleter].some((one) => one === reason)

/** Includes the reasons that have ended, for a deleter that does not go by their ends, such as `stop --reuse`. */
export const reasonsFor = (deleter: Deleter, stays: readonly Stay[]): StayReason[] =>
  stays.map(({ reason }) => reason).filter((reason) => obeys(deleter, reason))

/** The reason that stops a cleanup for the longest time after `nowMs`; null if there is none. */
export const stayFor = (deleter: Deleter, stays: readonly Stay[], nowMs = -Infinity): Stay | null => {
  let longest: Stay | null = null
  for (const stay of stays) if (obeys(deleter, stay.reason) && stay.until > (longest?.until ?? nowMs)) longest = stay
  return longest
}

/** From when the reasons let this deleter delete the box, in ms. */
export const staysUntil = (deleter: Deleter, stays: readonly Stay[]): number => stayFor(deleter, stays)?.until ?? -Infinity
