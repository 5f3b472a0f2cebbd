/** The command that ends each item of the review queue, or shows what to decide. */
import { projectFlag } from '../account.ts'
import type { FindingCode } from '../codes.ts'
import { shortPlanId } from '../sweep/limits.ts'
import { isRewindReason } from '../sweep/own-identity.ts'

export interface ReviewFacts {
  id: string
  code: FindingCode
  project: string | null
  target: { id: string; name: string }
  /** The reason code of the sweep verdict behind the finding, if any. */
  reason: string | null
  plan: string | null
  /** Removals in the target's scope are stopped until this database is adopted or forked. */
  awaitsAdoption?: boolean
  /** The open removal that the finding is about. `fingerprint` is set while it waits for an acknowledgement. */
  removal: { id: string; fingerprint: string | null } | null
  /** The provider refuses the deletion, which is retried until that is lifted. */
  isRefused?: boolean
}

export const adoptionPreview = 'leasehold admin installation adopt --reason TEXT'

/** Their resources may belong to someone else, so accepting the state is sensible. */
const dismissible: ReadonlySet<FindingCode> = new Set(['contradiction', 'untracked', 'malformed-ref'])

/** The removal cannot finish by itself. */
const ofStoppedRemovals: ReadonlySet<FindingCode> = new Set(['contradiction', 'removal-needs-person', 'unexplained-absence'])

const removalCommand = ({ id, fingerprint }: NonNullable<ReviewFacts['removal']>): string =>
  fingerprint === null
    ? `leasehold admin removals close ${id} --reason TEXT`
    : `leasehold admin removals acknowledge ${id} --fingerprint ${fingerprint.slice(0, 12)} --reason TEXT`

/** Where the remedy is a choice, or lies outside Leasehold, `explain` gives it. */
export const reviewCommand = ({ id, code, project, target, reason, plan, removal, awaitsAdoption, isRefused }: ReviewFacts): string => {
  const inProject = projectFlag(project ?? 'default')
  if (code === 'elsewhere' || code === 'rewound') return 'leasehold admin installation adopt --original-is-stopped --reason TEXT'
  if (awaitsAdoption && isRewindReason(reason)) return adoptionPreview
  if (code === 'retained-overdue') return `leasehold stop ${target.id}`
  if (code === 'host-idle') return `leasehold admin hosts release ${target.id}`
  if (code === 'fleet-held') return `leasehold fleet scale ${target.name} --resume${inProject}`
  if (code === 'counts-implausible') return `leasehold sweep --override ${target.name}${inProject} --reason TEXT`
  if (plan !== null) return `leasehold plans ${shortPlanId(plan)}`
  if (isRefused) return `leasehold explain ${id}`
  if (removal !== null && ofStoppedRemovals.has(code)) return removalCommand(removal)
  // No read shows that leftovers without tags are gone.
  if (code === 'missing' || code === 'removal-needs-person') return `leasehold findings resolve ${id} --reason TEXT`
  return dismissible.has(code) ? `leasehold findings dismiss ${id} --reason TEXT` : `leasehold explain ${id}`
}
