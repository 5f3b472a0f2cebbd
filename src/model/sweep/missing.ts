/**
 * Detects a box that vanished. A bound ref is missing only if two complete inventories, `visibilitySeconds` apart, lack it and a lookup by
 * id does not find it. A partial, denied, implausible or lagging listing proves nothing (I5).
 */
import { isActive, type Fact, type InstanceEvidence } from './evidence.ts'
import type { CompleteCell } from './inventory.ts'
import type { Verdict } from './verdict-case.ts'

export interface BoundResource {
  instance: InstanceEvidence
  kind: string
  location: string
  nativeId: string
  immutableId: string
  /** When the attempt was bound, or later, in ms. */
  boundAt: number
}

/** Consecutive complete inventories that lacked the resource. */
export interface Absence {
  firstAt: number
  lastAt: number
  count: number
}

export interface AbsencePolicy {
  visibilityMs: number
  marginMs: number
}

/** The result of a lookup by the recorded identity; null if there was none since the last listing. */
export type ExactRead = 'present' | 'absent' | 'replaced' | 'unknown' | null

/**
 * Applies one more inventory. A sighting in any cell ends the absence. An absence counts only in a complete cell of that location and kind,
 * and only if the resource should have been visible well before the listing began.
 * @param cell null if the cell cannot prove absence
 */
export const advanceAbsence = (
  before: Absence | null,
  bound: BoundResource,
  seen: boolean,
  cell: CompleteCell | null,
  policy: AbsencePolicy,
): Absence | null => {
  if (seen) return null
  if (cell === null || cell.location !== bound.location || cell.kind !== bound.kind) return before
  if (cell.startedAt <= bound.boundAt + Math.max(policy.visibilityMs, policy.marginMs)) return before
  if (before === null) return { firstAt: cell.startedAt, lastAt: cell.startedAt, count: 1 }
  if (cell.startedAt <= before.lastAt) return before
  return { firstAt: before.firstAt, lastAt: cell.startedAt, count: before.count + 1 }
}

export type MissingDecision =
  | { kind: 'nothing'; why: string }
  /** Two inventories lacked it, so look it up by id. */
  | { kind: 'read' }
  | { kind: 'missing'; verdict: Verdict & { kind: 'missing' } }

export const missing = (bound: BoundResource, absence: Absence | null, read: ExactRead, policy: AbsencePolicy): MissingDecision => {
  if (!isActive(bound.instance)) return { kind: 'nothing', why: `its box record is ${bound.instance.state}` }
  if (absence === null) return { kind: 'nothing', why: 'it was listed, or no complete inventory has lacked it yet' }
  if (absence.count < 2 || absence.lastAt - absence.firstAt < policy.visibilityMs)
    return { kind: 'nothing', why: 'it must be absent from two complete inventories, one visibility window apart' }
  switch (read) {
    case null:
      return { kind: 'read' }
    case 'present':
      return { kind: 'nothing', why: 'a lookup by id found it, so the listing is stale' }
    case 'unknown':
      return { kind: 'nothing', why: 'the lookup by id failed' }
    case 'replaced':
      return { kind: 'nothing', why: 'a different resource has its name, which needs manual review' }
    case 'absent': {
      const facts: Fact[] = [
        {
          fact: `box record ${bound.instance.id} is ${bound.instance.state}, bound to ${bound.kind} ${bound.nativeId} (${bound.immutableId})`,
          source: 'instance',
          at: bound.boundAt,
        },
        { fact: `a complete inventory of ${bound.kind} in ${bound.location} did not show it`, source: 'listing', at: absence.firstAt },
        { fact: 'a second complete inventory did not show it', source: 'listing', at: absence.lastAt },
        { fact: 'a lookup by its recorded id did not find it', source: 'listing', at: absence.lastAt },
      ]
      return { kind: 'missing', verdict: { kind: 'missing', reason: 'missing.proved', facts, until: null } }
    }
  }
}
