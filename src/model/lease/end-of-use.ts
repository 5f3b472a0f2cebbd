/** Decides whether the end of a run or a program releases its lease. The release itself then spares a box that another caller is using. */

export interface EndFacts {
  /** The lease was created for this use alone. */
  isOwn: boolean
  /** `stopped`: its TTL has stopped it, and it still has its files. `lost`: it is gone, or was dead before the command. */
  box: 'usable' | 'stopped' | 'retained' | 'held' | 'busy' | 'lost'
  /** `unknown`: it may still be running. */
  command: 'none' | 'succeeded' | 'failed' | 'interrupted' | 'unknown'
  /** `unsaved`: results that were to be brought home may exist only in the box. */
  results: 'saved' | 'unsaved'
  keep: 'never' | 'on-failure' | 'always'
  isCi: boolean
}

/** `running`: the command may still be running. `shared`: the lease has a reuse name, or existed before this use. */
export type LeaveReason = 'lost' | 'stopped' | 'retained' | 'held' | 'busy' | 'unsaved' | 'running' | 'shared' | 'kept' | 'kept-on-failure'

export type EndOfUse = { action: 'release' } | { action: 'leave'; reason: LeaveReason }

const release: EndOfUse = { action: 'release' }
const leave = (reason: LeaveReason): EndOfUse => ({ action: 'leave', reason })

const whyWanted = ({ isOwn, box, command, results, keep }: EndFacts): LeaveReason | null => {
  if (results === 'unsaved') return 'unsaved'
  if (command === 'unknown' && box !== 'stopped') return 'running'
  if (!isOwn) return 'shared'
  if (keep === 'always') return 'kept'
  const hasFailed = command === 'failed' || command === 'unknown'
  return keep === 'on-failure' && hasFailed ? 'kept-on-failure' : null
}

export const decideEnd = (facts: EndFacts): EndOfUse => {
  if (facts.box === 'lost') return facts.isOwn ? release : leave('lost')
  if (facts.box === 'retained' || facts.box === 'held' || facts.box === 'busy') return leave(facts.box)
  const reason = whyWanted(facts)
  // A CI runner gets no later command that would clean up.
  if (facts.box === 'stopped') return facts.isCi && reason === null ? release : leave('stopped')
  return reason === null ? release : leave(reason)
}
