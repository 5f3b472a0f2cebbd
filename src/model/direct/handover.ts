/** When a direct `run` may leave the rest of a deletion to the watcher, and when a create waits for such a deletion. */
import { mostAttempts } from '../provision/index.ts'
import { boundMembers, progressOf, type RemovalRecord } from '../removal/record.ts'

/** The provider has accepted a delete, or a member is gone already. */
export const hasBegun = (row: RemovalRecord): boolean => row.accepted_at !== null || progressOf(row).length > 0

/** The removal has begun, and nothing has failed or blocked it since. */
export const isUnderWay = (row: RemovalRecord): boolean =>
  hasBegun(row) && row.error === null && row.held_by === null && row.due_at !== null

/** Members are deleted in order, so a removal that has begun has reached the machine if that comes first. */
export const hasReachedMachine = (row: RemovalRecord, machineID: string | null): boolean =>
  hasBegun(row) && boundMembers(row)[0]?.nativeId === machineID

export interface HandoverFacts {
  /** The lease's unfinished removals. */
  removals: readonly RemovalRecord[]
  /** The native id of its machine. */
  machineID: string | null
  /** From the provider's topology. */
  freeKinds: readonly string[] | undefined
  isOnDedicatedHost: boolean
  /** A working watcher will outlive this command. */
  hasLastingWatcher: boolean
}

/** The machine's delete must be accepted, and every other member must be free or go with it. */
export const canHandOver = ({ removals, machineID, freeKinds, isOnDedicatedHost, hasLastingWatcher }: HandoverFacts): boolean => {
  const [removal, another] = removals
  if (!hasLastingWatcher || freeKinds === undefined || isOnDedicatedHost) return false
  if (removal === undefined || another !== undefined || !isUnderWay(removal)) return false
  const [machine, ...others] = boundMembers(removal)
  if (machine === undefined || !hasReachedMachine(removal, machineID)) return false
  return others.every(({ kind, nativeId }) => freeKinds.includes(kind) || machine.takesAlong?.includes(nativeId) === true)
}

/**
 * Whether a create finishes the account's earlier deletions before its next call, because they may still count against the quota.
 * Any failure may repeat a placement, but only a full quota repeats it beyond the usual number of attempts.
 */
export const needForRoom = (
  attempts: readonly { rejection: string | null; called_at: number | null }[],
): 'none' | 'possible' | 'certain' => {
  const isRepeat = attempts.at(-2)?.rejection === null && attempts.at(-1)?.called_at === null
  if (!isRepeat) return 'none'
  const counted = attempts.filter(({ rejection }) => rejection === null)
  return counted.length > mostAttempts ? 'certain' : 'possible'
}
