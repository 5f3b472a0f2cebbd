/**
 * Decides whether a surviving resource is in use, will be deleted at a known time, was kept explicitly, or needs review. Anything that no
 * rule accounts for needs review, including the codes and reasons of other versions.
 */
import type { FindingCode } from '../codes.ts'
import type { AnyEvidence, RecordedVerdict } from '../findings/evidence.ts'
import type { SignCode } from '../keeping/signs.ts'
import { deletesOrphans, type SweepMode } from '../settings/sweep.ts'
import { keepsRestarting } from '../sweep/restarts.ts'
import type { VerdictReason } from '../sweep/verdict-reasons.ts'
import { reminderMs } from '../keeping/report.ts'

export const dispositions = ['in-use', 'scheduled', 'kept', 'review'] as const
export type Disposition = (typeof dispositions)[number]

/** A group that a sweep classified. */
interface Group {
  verdict: Pick<RecordedVerdict, 'reason' | 'until' | 'signs' | 'guessedLabels'>
  /** The sweep mode of its provider. */
  mode: SweepMode
  /** Of its finding, in ms. */
  firstSeenAt: number
}

interface Finding extends Omit<Group, 'verdict'> {
  code: string
  evidence: AnyEvidence
}

/** A cloud machine or pod of direct mode, as the local records show it. Times are in ms. */
export interface DirectMachine {
  /** By `--keep`, a retention, a hold, a freeze or a sign at the provider. */
  isKept: boolean
  /** Since when only a hold or freeze without an end keeps it; null if none does. */
  endlesslyHeldSince?: number | null
  expiredAt: number
  /** A working watcher deletes it next, and no results are at stake. */
  isWatched?: boolean
  /** Null until its deletion is ordered. */
  deletion: { orderedAt: number; hasFailed: boolean } | null
  now: number
}

export type Survivor = ({ kind: 'group' } & Group) | ({ kind: 'finding' } & Finding) | ({ kind: 'direct' } & DirectMachine)

type Rule<Facts> = Disposition | ((facts: Facts) => Disposition)

const nearExpiryMs = 30 * 86_400_000
export const slowDeletionMs = 3_600_000

/** An expiry label accounts for a resource only if it names a time within 30 days of `since`. */
export const isNearExpiry = (until: number | null | undefined, since: number): boolean => until != null && until <= since + nearExpiryMs

/** An attachment is missing here, because it shows that a resource is in use, and not that anyone knows of its bill. */
const explicitSigns: ReadonlySet<SignCode> = new Set(['blocked', 'retained', 'keep-label', 'keep-annotation', 'protection'])

export const keepsOrphanExplicitly = (signs: readonly SignCode[] = []): boolean => signs.some((code) => explicitSigns.has(code))

/** A disk that merely outlived its machine has the sign `survived`. */
const areAllSaved = (signs: readonly SignCode[] = []): boolean => signs.length > 0 && signs.every((code) => code === 'saved')

/** Whether a person asked for what blocks a removal. A hold or freeze leaves no sign on the resources. */
export const isBlockedOnRequest = (signs: readonly SignCode[] = []): boolean =>
  signs.length === 0 || keepsOrphanExplicitly(signs) || areAllSaved(signs)

const keptIf = (isExplicit: boolean): Disposition => (isExplicit ? 'kept' : 'review')

/** An orphan that needs approval is reviewed with its plan. */
const ofOrphan = ({ mode }: Group): Disposition => (deletesOrphans(mode) ? 'scheduled' : 'review')

const ofExpiry = (group: Group): Disposition =>
  isNearExpiry(group.verdict.until, group.firstSeenAt) ? ofOrphan(group) : keptIf(keepsOrphanExplicitly(group.verdict.signs))

/** `in-use` also covers the groups of other owners, and those that a later sweep classifies. */
const byReason: Record<VerdictReason, Rule<Group>> = {
  'tracked.bound': 'in-use',
  'tracked.attached': 'in-use',
  'held.other-project': 'in-use',
  'held.retained': 'kept',
  'held.live-lease': 'review',
  'inFlight.pending': 'in-use',
  'inFlight.stuck': 'review',
  'inFlight.attempt-open': 'in-use',
  'inFlight.terminating': 'scheduled',
  'inFlight.removal-open': 'scheduled',
  'inFlight.going': 'scheduled',
  'settling.changed': 'in-use',
  'orphan.owner-gone': ofOrphan,
  'orphan.owner-ended': ofOrphan,
  'orphan.gave-up': ofOrphan,
  'orphan.not-the-bound-one': ofOrphan,
  'orphan.lives-elsewhere': ofOrphan,
  'missing.proved': 'scheduled',
  'missing.owner': 'in-use',
  'foreign.unknown-ref': 'in-use',
  'foreign.malformed-ref': 'review',
  'foreign.other-installation': 'in-use',
  'foreign.former-installation': 'in-use',
  'contradiction.unknown-ref-of-ours': 'review',
  'contradiction.newer-epoch': 'review',
  'contradiction.wrong-mac': 'review',
  'contradiction.no-mac': 'review',
  'contradiction.other-installation': 'review',
  'contradiction.no-provisioning-data': 'review',
  'contradiction.other-scope': 'review',
  'contradiction.wrong-kind': 'review',
  'contradiction.tags-only': 'review',
  'contradiction.tags-disagree': 'review',
  'contradiction.unknown-attempt': 'review',
  'contradiction.attempt-elsewhere': 'review',
  'contradiction.another-identity': 'review',
  'contradiction.shared': 'review',
  'protected.hold': 'kept',
  'protected.newer-than-backup': 'review',
  'protected.keep': ({ verdict }) => keptIf(keepsOrphanExplicitly(verdict.signs)),
  'protected.provider': 'kept',
  'protected.saved': ({ verdict }) => keptIf(areAllSaved(verdict.signs)),
  'protected.expiry': ofExpiry,
  'protected.labels-unreadable': 'review',
  'protected.attached-outside': 'review',
  'protected.report-only': 'review',
  'protected.member-not-listed': 'review',
  'protected.removal-unreadable': 'review',
  // In any other mode, the mode itself blocks the removal.
  'protected.removal-held': ({ verdict, mode }) =>
    keptIf(deletesOrphans(mode) && verdict.guessedLabels === undefined && isBlockedOnRequest(verdict.signs)),
  'protected.removal-closed': 'review',
  'unseen.owner-kind': 'in-use',
  'unseen.inconsistent': 'in-use',
}

const apply = <Facts>(rules: Readonly<Record<string, Rule<Facts>>>, key: string, facts: Facts): Disposition => {
  const rule = rules[key] ?? 'review'
  return typeof rule === 'function' ? rule(facts) : rule
}

/** No sweep deletes a group that listings no longer show as managed, or whose quarantine keeps restarting. */
const ofSweptFinding = ({ evidence: { verdict, unlisted, restarts }, mode, firstSeenAt }: Finding): Disposition => {
  if (verdict === undefined || unlisted !== undefined || keepsRestarting(restarts)) return 'review'
  return apply(byReason, verdict.reason, { verdict, mode, firstSeenAt })
}

const byCode: Record<FindingCode, Rule<Finding>> = {
  contradiction: 'review',
  'retained-overdue': 'review',
  kept: ({ evidence: { signs = [] } }) => keptIf(signs.length > 0 && isBlockedOnRequest(signs)),
  'kept-overdue': 'review',
  'host-idle': 'review',
  'backstop-due': 'review',
  'expiry-paused': 'review',
  'backstop-lost': 'in-use',
  orphan: ofSweptFinding,
  undeclared: ({ evidence: { mode, stoppedBy } }) => (mode === 'delete' && !stoppedBy ? 'scheduled' : 'review'),
  'prune-unfinished': 'scheduled',
  'swarm-stranded': 'review',
  'bad-signature': 'review',
  'malformed-ref': 'review',
  untracked: 'review',
  stuck: 'review',
  protected: ofSweptFinding,
  'left-behind': 'review',
  'not-seen': 'in-use',
  missing: ({ evidence: { untagged = [] } }) => (untagged.length === 0 ? 'scheduled' : 'review'),
  'scope-stranded': 'review',
  'denied-kind': 'review',
  'counts-implausible': 'review',
  'plan-waiting': 'review',
  'fleet-kept': 'review',
  'fleet-held': 'review',
  'removal-stuck': 'review',
  'removal-needs-person': 'review',
  elsewhere: 'review',
  rewound: 'review',
  'unexplained-absence': 'review',
}

/** A guard or backstop is no deletion: it leaves disks and keys, and the records cannot show whether it fired. */
const ofDirectMachine = ({ isKept, endlesslyHeldSince, expiredAt, isWatched, deletion, now }: DirectMachine): Disposition => {
  if (endlesslyHeldSince != null && now - endlesslyHeldSince >= reminderMs) return 'review'
  if (isKept) return 'kept'
  if (deletion === null && now < expiredAt) return 'in-use'
  if (deletion === null) return isWatched ? 'scheduled' : 'review'
  return !deletion.hasFailed && now - deletion.orderedAt < slowDeletionMs ? 'scheduled' : 'review'
}

export const dispositionOf = (survivor: Survivor): Disposition => {
  switch (survivor.kind) {
    case 'group':
      return apply(byReason, survivor.verdict.reason, survivor)
    case 'finding':
      return survivor.evidence.freesItself ? 'scheduled' : apply(byCode, survivor.code, survivor)
    case 'direct':
      return ofDirectMachine(survivor)
  }
}

/** The codes whose findings need review whatever their evidence, except for a plan that waits only for the daily limit. */
export const needsManualReview: ReadonlySet<string> = new Set(
  Object.keys(byCode).filter((code) => byCode[code as FindingCode] === 'review'),
)
