/** Judges whether crash recovery and a sweep would handle the box of `backend test`. */
import type { Identity } from '../removal/identity.ts'
import type { SweepSettings } from '../settings/sweep.ts'
import type { RefEvidence } from '../sweep/evidence.ts'
import type { Verdict } from '../sweep/verdict-case.ts'
import { reasonOf, type VerdictReason } from '../sweep/verdict-reasons.ts'
import type { BackendCheck } from '../wire/index.ts'
import { classOfVerdict, type FailureClass } from './failures.ts'

export const ok = (detail: string): BackendCheck => ({ result: 'ok', detail })
export const skipped = (detail: string): BackendCheck => ({ result: 'skipped', detail })
export const failed = (detail: string, failure: FailureClass = 'other'): BackendCheck => ({ result: 'failed', detail, failure })

const permissionFix = 'Fix the error, or grant the permissions that the guide of this provider lists'
const tagFix = "Exempt Leasehold's machines and their parts from account rules that remove, deny or rewrite tags"

type LookUpResult =
  | { kind: 'one'; candidate: { resource: Identity } }
  | { kind: 'none' }
  | { kind: 'contradiction' | 'unclear'; why: string }

export const judgeLookUp = (found: LookUpResult, box: Identity): BackendCheck => {
  if (found.kind === 'one' && found.candidate.resource.immutableId === box.immutableId) return ok('crash recovery finds the box')
  const cause = 'why' in found ? found.why : 'its lookup does not return the box'
  const problem = `crash recovery would not find a machine whose create was interrupted: ${cause}`
  return found.kind === 'unclear' ? failed(`${problem}. ${permissionFix}`, 'unreadable') : failed(`${problem}. ${tagFix}`)
}

/** The records of a box as if its lease had ended without deleting it. */
export const asEnded = (evidence: RefEvidence): RefEvidence => ({
  ...evidence,
  instance: evidence.instance && { ...evidence.instance, state: 'terminated' },
  lease: evidence.lease && { ...evidence.lease, state: 'released' },
})

const labelFix = "Remove that label from the backend's tags, or exempt Leasehold's machines from the account rule that adds it"
const changeFix = "Exempt Leasehold's machines from the account rule that makes this change"
const fixes: Partial<Record<VerdictReason, string>> = {
  'protected.hold': 'Remove that hold when you no longer need it',
  'protected.keep': labelFix,
  'protected.expiry': labelFix,
  'protected.provider': changeFix,
  'protected.saved': changeFix,
  'protected.attached-outside': changeFix,
  'protected.report-only': `${tagFix}, or that attach other resources`,
}

export interface SweepFacts {
  /** Of every listed group with the box's ref. */
  verdicts: readonly Verdict[]
  isListed: boolean
  /** Why the listing is incomplete, if it is. */
  incomplete: string | null
  failure?: FailureClass | undefined
  mode: SweepSettings['mode']
}

export const judgeVerdicts = ({ verdicts, isListed, incomplete, failure, mode }: SweepFacts): BackendCheck => {
  if (incomplete !== null)
    return failed(`a sweep could miss an orphan, because its listing is incomplete: ${incomplete}. ${permissionFix}`, failure)
  if (!isListed) return failed(`a sweep would miss an orphan: its listing does not show the box. ${tagFix}`)
  const spared = verdicts.find(({ kind }) => kind !== 'orphan')
  if (spared) {
    const { reason, facts } = spared
    const cause = `${facts.at(-1)?.fact} [${reason}]. ${reasonOf(reason).text}`
    return {
      ...failed(`a sweep would not delete this box as an orphan: ${cause} ${fixes[reason] ?? tagFix}`, classOfVerdict(reason)),
      verdict: reason,
    }
  }
  if (mode.value === 'off') return failed(`sweeps are off (${mode.origin}), so no orphan is found. Set their mode to report or delete`)
  return ok(`a sweep would ${mode.value} the box as an orphan if its lease had ended`)
}
