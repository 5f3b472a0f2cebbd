/** Decides how several checkouts share the tree of one box. */

export interface SyncEvent {
  id: string
  /** A random id, because CI runners can have the same host name and path. */
  checkout: string
  changedFiles: boolean
  /** It changed files to those of another branch. */
  switchedBranch?: boolean
}

const mostEvents = 20

/** A box's history keeps each checkout's latest sync, its latest that changed files, and its latest switch of branch. The newest is last. */
export const withEvent = (history: readonly SyncEvent[], event: SyncEvent): SyncEvent[] => {
  const kindOf = ({ checkout, changedFiles, switchedBranch = false }: SyncEvent): string => `${checkout} ${changedFiles} ${switchedBranch}`
  const others = history.filter((one) => kindOf(one) !== kindOf(event))
  return [...others, event].slice(-mostEvents)
}

/** What other checkouts have done since this one read the history. `unknown`: the box has lost its history. */
export const othersSince = (
  known: { checkout: string; history: readonly SyncEvent[] },
  history: readonly SyncEvent[],
): 'nothing' | 'synced' | 'replaced' | 'unknown' => {
  if (history.length === 0) return 'unknown'
  const events = history.filter(({ id, checkout }) => checkout !== known.checkout && !known.history.some((one) => one.id === id))
  if (events.some(({ changedFiles }) => changedFiles)) return 'replaced'
  return events.length > 0 ? 'synced' : 'nothing'
}

/** Whether another checkout has replaced files since. Null: the box has lost its history, so that is unknown. */
export const wereReplacedSince = (...known: Parameters<typeof othersSince>): boolean | null => {
  const others = othersSince(...known)
  return others === 'unknown' ? null : others === 'replaced'
}

/** Like `wereReplacedSince`, but another branch of the same checkout counts too. */
export const hasOtherCodeSince: typeof wereReplacedSince = (known, history) =>
  history.some(({ id, switchedBranch }) => switchedBranch && !known.history.some((one) => one.id === id)) ||
  wereReplacedSince(known, history)

/**
 * Whose edits the box has, for `--sync-back`.
 * @param known `foreign` is null if another checkout's command was running during the sync, or the box could not be listed
 * @param wasAlone no other checkout can have synced, whatever became of the history
 */
export const editsBelongTo = (
  known: { checkout: string; history: readonly SyncEvent[]; foreign: object | null },
  history: readonly SyncEvent[],
  wasAlone: boolean,
): 'caller' | 'nobody' | 'shared' | 'unknown' => {
  if (known.history.length === 0) return 'nobody'
  const others = othersSince(known, history)
  if (known.foreign === null || others === 'synced' || others === 'replaced') return 'shared'
  return others === 'unknown' && !wasAlone ? 'unknown' : 'caller'
}

export interface TreeUser {
  /** `returning`: an attached run with `--sync-back`. */
  kind: 'attached' | 'returning' | 'detached'
  /** The host and the folder. */
  label: string
}

/**
 * The run of another checkout for which a sync to a reused box waits. Runs with equal files can share the box, unless one brings edits
 * back: it could not tell its own edits from the other's.
 */
export const runToWaitFor = (others: readonly TreeUser[], sync: { changesFiles: boolean; returns: boolean }): TreeUser | undefined =>
  others.find(({ kind }) => kind === 'returning' || (kind === 'attached' && (sync.changesFiles || sync.returns)))

/** The command of an attached run that synced, while it runs. */
export interface RunningCommand {
  /** It was started from the caller's checkout. */
  isOwn: boolean
  kind: TreeUser['kind']
  /** For `kill`: its process group as a negative number, or else its process. */
  target: string
  /** Of its run, in the box. */
  session: 'open' | 'closed'
  /** `children`: its own process has ended, but others of its group have not. */
  remains: 'leader' | 'children'
  /** Names the lock of its client. */
  client: string | undefined
}

/** What a sync does about the commands that have lost their client. @param caller `unattached`: a detached run, or the library */
export const decideAbandoned = (
  abandoned: readonly Pick<RunningCommand, 'kind' | 'isOwn'>[],
  caller: TreeUser['kind'] | 'unattached',
): 'go' | 'warn' | 'refuse' => {
  if (abandoned.length === 0) return 'go'
  if (caller === 'unattached') return 'warn'
  return caller === 'returning' || abandoned.some(({ kind, isOwn }) => isOwn && kind === 'returning') ? 'refuse' : 'warn'
}
