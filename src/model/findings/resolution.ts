/**
 * Whether and how each finding resolves. A finding resolves itself once its cause is gone, and only on a read that could have shown that
 * cause. Leaving an account, abandoning a Swarm and forking also resolve the findings that nothing could update any more.
 */
import type { FindingCode } from '../codes.ts'
import { cellKey, completeCell, type Inventory } from '../sweep/inventory.ts'

export interface Resolution {
  /**
   * `listing`: only a complete listing shows that the cause is gone. `check`: a read by id or a change of the records can also show it.
   * `operator`: the finding records an event, and no read resolves it.
   */
  by: 'listing' | 'check' | 'operator'
  when: string
}

const groupIsReclassified = 'A complete listing classifies the group differently, or its absence is verified.'
const keepingEnds = 'The deletion resumes, the removal is closed, or a read finds the sign lifted or the box gone.'

export const findingResolutions: Record<FindingCode, Resolution> = {
  contradiction: { by: 'check', when: 'The listing or read that showed the conflict succeeds without it, or the resource is deleted.' },
  'retained-overdue': { by: 'check', when: 'The box is released for deletion or is gone.' },
  kept: { by: 'check', when: keepingEnds },
  'kept-overdue': { by: 'check', when: keepingEnds },
  'host-idle': { by: 'check', when: 'The host is used, kept explicitly or released.' },
  'backstop-due': { by: 'check', when: 'The backstop is postponed, the deletion resumes, or the machine is gone.' },
  'expiry-paused': { by: 'check', when: 'The clock is corrected, or the coordinator restarts.' },
  'backstop-lost': { by: 'check', when: 'A listing shows the machine with its backstop, or the machine is gone.' },
  orphan: { by: 'check', when: groupIsReclassified },
  undeclared: { by: 'check', when: 'Git declares it again, its removal starts, or a complete listing lacks it.' },
  'prune-unfinished': { by: 'check', when: 'A retry succeeds, or the removal is withdrawn.' },
  'swarm-stranded': { by: 'check', when: 'A configured name points to that Swarm again.' },
  'bad-signature': { by: 'listing', when: 'A complete listing of the records verifies the record or lacks it.' },
  'malformed-ref': { by: 'listing', when: groupIsReclassified },
  untracked: { by: 'listing', when: 'A complete listing no longer shows the resource as overdue.' },
  stuck: { by: 'check', when: 'A lookup settles the attempt, or a complete listing shows that the create is no longer overdue.' },
  protected: { by: 'check', when: groupIsReclassified },
  'left-behind': { by: 'listing', when: groupIsReclassified },
  'not-seen': { by: 'check', when: 'A complete listing of its location shows the box or no longer expects it, or it becomes `missing`.' },
  missing: { by: 'operator', when: 'An operator resolves it, or a removal verifies the deletion of what the box left.' },
  'scope-stranded': { by: 'check', when: 'The credentials reach the recorded account again, and no box is open in another.' },
  'denied-kind': { by: 'listing', when: 'The kind is listed completely in that location, or is no longer requested.' },
  'counts-implausible': { by: 'listing', when: 'The check passes or is overridden, in a listing that covers what was counted.' },
  'plan-waiting': {
    by: 'check',
    when: "A listing that covers the whole plan needs no approval, or a backend's plan is approved or cancelled.",
  },
  'fleet-kept': { by: 'check', when: 'The number of kept boxes is within the limit again, or the fleet is removed.' },
  'fleet-held': { by: 'check', when: 'A trial box works, or the fleet is resumed or removed.' },
  'removal-stuck': { by: 'check', when: 'The removal makes progress, or is finished, dropped or closed.' },
  'removal-needs-person': {
    by: 'check',
    when: 'The refusal ends, the deletion is verified, or the removal is acknowledged or closed. For untagged leftovers, an operator resolves it.',
  },
  elsewhere: { by: 'operator', when: 'An operator adopts or forks the database.' },
  rewound: { by: 'operator', when: 'An operator adopts or forks the database.' },
  'unexplained-absence': { by: 'check', when: 'The deletion is verified, or the removal is acknowledged or closed.' },
}

/** The `cellKey` of each cell that was listed completely, whatever the sanity check concluded. */
export const listedCells = ({ cells }: Inventory): string[] =>
  cells.filter(({ state }) => state.kind === 'complete').map(({ location, kind }) => cellKey(location, kind))

/**
 * Whether a sanity check that passed has recounted the cells of one that failed. A failed listing expects nothing, so it always passes.
 * @param counted missing in findings that older versions wrote; every cell is then required
 */
export const recounts = (inventory: Inventory, counted: readonly string[] | undefined): boolean =>
  inventory.cells.every(({ location, kind, state }) => state.kind === 'complete' || counted?.includes(cellKey(location, kind)) === false)

/** The location in a resource's key, `provider/location/native-id`. */
export const locationOfKey = (key: string): string => key.split('/')[1] ?? ''

/** Whether the listing would have shown the machine with this key. */
export const coversMachine = (inventory: Inventory, key: string, ownerKind: string): boolean =>
  completeCell(inventory, locationOfKey(key), ownerKind) !== null
