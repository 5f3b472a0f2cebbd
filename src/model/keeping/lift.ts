/** What lifting a hold or freeze means for a machine that it covers, as far as the records show. */
import type { MachineKind } from '../wire/cost.ts'

/** In the order in which they are shown. */
export const liftOutcomes = ['deleted', 'orphaned', 'blocked', 'in-use'] as const
export type LiftOutcome = (typeof liftOutcomes)[number]

export interface CoveredMachine {
  kind: MachineKind
  /** Its deletion was ordered or approved. */
  isOrdered: boolean
  /** Another hold or freeze covers it. */
  isOtherwiseKept: boolean
}

export const outcomeOfLift = ({ kind, isOrdered, isOtherwiseKept }: CoveredMachine): LiftOutcome => {
  const isEnding = isOrdered || kind === 'held'
  // Without an open removal, only a sweep deletes the machine of a box that has ended.
  if (!isEnding && kind !== 'orphan' && kind !== 'deleting') return 'in-use'
  if (isOtherwiseKept) return 'blocked'
  return isEnding ? 'deleted' : 'orphaned'
}

export interface LiftPreview {
  counts: Record<LiftOutcome, number>
  /** The first 20, those that would be deleted first. `key` is what to pass to `explain`. */
  machines: { key: string; name: string; cloudID: string; outcome: LiftOutcome }[]
}

/** Null if the lift deletes nothing at once, or if the hold covers only one machine, which has its own forecast. */
export const sharedHoldWarning = (holdId: string, { counts, machines }: LiftPreview): string | null => {
  const total = liftOutcomes.reduce((sum, outcome) => sum + counts[outcome], 0)
  if (counts.deleted === 0 || total === 1) return null
  const names = machines.filter(({ outcome }) => outcome === 'deleted').map(({ name, cloudID }) => `${name} (${cloudID})`)
  const more = counts.deleted > names.length ? ` and ${counts.deleted - names.length} more` : ''
  return `hold ${holdId} covers ${total} machines, and lifting it starts the deletion of ${names.join(', ')}${more}`
}
