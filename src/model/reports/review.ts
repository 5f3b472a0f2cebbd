/** The review queue: which open findings wait for an operator, and the command that resolves each. */
import { projectFlag } from '../account.ts'
import { needsManualReview, type FindingCode } from '../codes.ts'
import type { SweepMode } from '../settings/sweep.ts'
import { shortPlanId } from '../sweep/limits.ts'
import { keepsRestarting, type Restarts } from '../sweep/restarts.ts'

export interface ReviewFacts {
  id: string
  code: FindingCode
  project: string | null
  target: { id: string; name: string }
  /** The reason code of the sweep verdict behind the finding, if any. */
  reason: string | null
  /** The sweep mode of the target's provider. */
  mode: SweepMode
  plan: string | null
  restarts?: Restarts | undefined
  /** The removal that the finding is about. `fingerprint` is set while it waits for an acknowledgement. */
  removal: { id: string; fingerprint: string | null } | null
}

/** Orphans that no sweep deletes by itself. Holds and keep labels are deliberate, so they need no review. */
const undeletableReasons: readonly string[] = [
  'protected.newer-than-backup',
  'protected.report-only',
  'protected.attached-outside',
  'protected.removal-unreadable',
]

/** Every code that `waitsForOperator` can accept. */
export const reviewCodes: readonly FindingCode[] = [...needsManualReview, 'orphan', 'protected', 'missing']

export const waitsForOperator = (
  { code, reason, mode, restarts }: Pick<ReviewFacts, 'code' | 'reason' | 'mode' | 'restarts'>,
  untagged: number,
): boolean => {
  if (code === 'orphan') return mode !== 'delete' || keepsRestarting(restarts)
  if (code === 'protected') return undeletableReasons.includes(reason ?? '')
  return code === 'missing' ? untagged > 0 : needsManualReview.has(code)
}

export const reviewCommand = ({ id, code, project, target, reason, plan, removal }: ReviewFacts): string => {
  const inProject = projectFlag(project ?? 'default')
  if (code === 'elsewhere' || code === 'rewound') return 'leasehold admin installation adopt --original-is-stopped --reason TEXT'
  if (code === 'retained-overdue') return `leasehold stop ${target.id}`
  if (code === 'fleet-held') return `leasehold fleet scale ${target.name} --resume${inProject}`
  if (code === 'counts-implausible') return `leasehold sweep --override ${target.name}${inProject} --reason TEXT`
  if (code === 'scope-stranded' || code === 'orphan' || reason === 'protected.newer-than-backup') return `leasehold explain ${id}`
  if (plan !== null) return `leasehold plans approve ${shortPlanId(plan)} --reason TEXT`
  if (removal === null) return `leasehold findings dismiss ${id} --reason TEXT`
  if (removal.fingerprint === null) return `leasehold admin removals close ${removal.id} --reason TEXT`
  return `leasehold admin removals acknowledge ${removal.id} --fingerprint ${removal.fingerprint.slice(0, 12)} --reason TEXT`
}
