/** The registry of stable verdict reason codes. Sweep outcomes, findings, `explain` and the docs are derived from it. */
import type { Level } from '../codes.ts'

export type VerdictKind =
  | 'tracked'
  | 'held'
  | 'inFlight'
  | 'settling'
  | 'orphan'
  | 'missing'
  | 'foreign'
  | 'contradiction'
  | 'protected'
  | 'unseen'

interface Reason {
  level: Level
  text: string
  /** False if the group must be checked again soon, which keeps the sweep from being clean. */
  settled: boolean
  /** Whether it is reported as a durable finding. */
  finding: boolean
}

const entry = (level: Level, text: string, more: { settled?: false; finding?: true } = {}): Reason => ({
  level,
  text,
  settled: more.settled ?? true,
  finding: more.finding ?? false,
})
const unsettled = { settled: false } as const
const withFinding = { finding: true } as const

export const verdictReasons = {
  'tracked.bound': entry('info', 'A lease or a fleet uses the resource.'),
  'tracked.attached': entry('info', 'The resource is attached to a machine that a lease or a fleet uses.'),

  'held.other-project': entry('info', 'The resource belongs to another project of this installation.'),
  'held.retained': entry('info', 'The box was retained when its lease was released.'),
  'held.live-lease': entry('warning', 'A live lease uses the resource, although its box is recorded as ended.', withFinding),

  'inFlight.pending': entry('info', 'A box is still being created, and this resource may belong to it.', unsettled),
  'inFlight.stuck': entry('error', 'The create of the box has been pending for more than twice the create deadline.', {
    ...unsettled,
    ...withFinding,
  }),
  'inFlight.attempt-open': entry('info', 'The create attempt is still in progress.', unsettled),
  'inFlight.terminating': entry('info', 'Deletion of the box was requested, and is in progress or blocked.', unsettled),
  'inFlight.removal-open': entry('info', 'A removal of the resource is in progress.', unsettled),
  'inFlight.going': entry('info', 'The provider reports that the resource is being deleted.', unsettled),

  'settling.changed': entry(
    'info',
    'Too young to be classified: the resource or its box record was created or changed just before the listing.',
    unsettled,
  ),

  'orphan.owner-gone': entry('warning', 'Left over from a box that this installation created and no longer has a record of.', withFinding),
  'orphan.owner-ended': entry('warning', 'Left over from a lease or fleet box that has ended.', withFinding),
  'orphan.gave-up': entry('warning', 'Left over from a deletion whose retries are exhausted.', withFinding),
  'orphan.not-the-bound-one': entry(
    'warning',
    'Duplicate left by a failed create. The box that is in use is a different one, and is not affected.',
    withFinding,
  ),
  'orphan.lives-elsewhere': entry(
    'warning',
    'Duplicate left by a failed create. The box that is in use is in another account, and is not affected.',
    withFinding,
  ),

  'missing.proved': entry('error', 'The machine of a lease or fleet was absent from two complete inventories and a lookup by id.', {
    ...unsettled,
    ...withFinding,
  }),
  'missing.owner': entry('warning', 'The resource was created with a machine that is in use, and that machine is not listed.', unsettled),

  'foreign.unknown-ref': entry('info', 'This installation did not issue the ref on the resource.'),
  'foreign.malformed-ref': entry('warning', 'The ref tag on the resource is not a valid ref.', withFinding),
  'foreign.other-installation': entry('info', 'The resource is a direct box, or belongs to another installation.'),
  'foreign.former-installation': entry('info', 'The resource belongs to the installation that this one was forked from.'),

  'contradiction.unknown-ref-of-ours': entry(
    'error',
    'This installation created the resource, but no project knows its ref. The database may be a copy or a restore.',
    withFinding,
  ),
  'contradiction.newer-epoch': entry(
    'error',
    'This installation created the resource after the latest start that this database records. The database may be a copy or a restore.',
    withFinding,
  ),
  'contradiction.wrong-mac': entry(
    'error',
    'Ownership not verified: the tags match, but the signed tag was not made with a key of this installation.',
    withFinding,
  ),
  'contradiction.no-mac': entry(
    'error',
    'Ownership not verified: the tags match, but the signed tag written at creation is missing.',
    withFinding,
  ),
  'contradiction.other-installation': entry(
    'error',
    'The resource is the recorded one, but its tag names another installation.',
    withFinding,
  ),
  'contradiction.no-provisioning-data': entry('error', 'A box with this ref is recorded as active, but without a resource id.', {
    ...unsettled,
    ...withFinding,
  }),
  'contradiction.other-scope': entry('error', 'The resource was listed in a different account than the one swept.', withFinding),
  'contradiction.wrong-kind': entry('error', 'No create attempt of this ref made a resource of this kind.', withFinding),
  'contradiction.tags-only': entry(
    'error',
    'Ownership not verified: the tags match, but Leasehold has no record of creating it. It may be a clone with copied tags.',
    withFinding,
  ),
  'contradiction.tags-disagree': entry(
    'error',
    'Ownership not verified: the tags and the immutable attributes name different creators.',
    withFinding,
  ),
  'contradiction.unknown-attempt': entry(
    'error',
    'Ownership not verified: the resource names a create attempt that its ref never had.',
    withFinding,
  ),
  'contradiction.attempt-elsewhere': entry(
    'error',
    'Ownership not verified: the create attempt that the resource names ran in another account or location.',
    withFinding,
  ),
  'contradiction.another-identity': entry(
    'error',
    'Ownership not verified: the create attempt that the resource names made a different resource.',
    withFinding,
  ),
  'contradiction.shared': entry('error', 'The resource is shared by several machines that name the same create attempt.', withFinding),

  'protected.hold': entry('info', 'A hold protects the resource.', withFinding),
  'protected.newer-than-backup': entry(
    'warning',
    'The resource is newer than the restored backup, and may still be in use. It is deleted only after a discard.',
    withFinding,
  ),
  'protected.keep': entry('info', 'A keep label protects the resource.', withFinding),
  'protected.provider': entry('info', "The provider's deletion protection is on.", withFinding),
  'protected.saved': entry('info', 'The resource was saved from being deleted with its machine.', withFinding),
  'protected.expiry': entry('info', 'An expiry label on the resource is in the future or cannot be parsed.', withFinding),
  'protected.labels-unreadable': entry('warning', 'The labels of the resource cannot be read, and one of them may protect it.', {
    ...unsettled,
    ...withFinding,
  }),
  'protected.attached-outside': entry('warning', 'The resource is attached to something outside its group.', withFinding),
  'protected.report-only': entry('warning', 'The group is incomplete or has an unexpected structure, so it is only reported.', withFinding),
  'protected.member-not-listed': entry(
    'warning',
    'The group was protected when it was last listed in full, and some of its members cannot be listed now.',
    withFinding,
  ),
  'protected.removal-unreadable': entry(
    'error',
    'A removal record for the resource cannot be read, so nothing more is deleted.',
    withFinding,
  ),
  'protected.removal-held': entry(
    'warning',
    'The removal started and is now blocked, so the remaining resources still exist.',
    withFinding,
  ),
  'protected.removal-closed': entry(
    'error',
    'An operator closed the removal, and the remaining group is incomplete, so it is not deleted automatically.',
    withFinding,
  ),

  'unseen.owner-kind': entry('info', 'The machine of the group is not listed, and the listing of machines was incomplete.', unsettled),
  'unseen.inconsistent': entry('warning', 'The listing showed the resource twice, with different details.', unsettled),
} as const satisfies Record<`${VerdictKind}.${string}`, Reason>

export type VerdictReason = keyof typeof verdictReasons
export type ReasonOf<K extends VerdictKind> = Extract<VerdictReason, `${K}.${string}`>

export const reasonOf = (code: VerdictReason): Reason => verdictReasons[code]

/** Empty for a code that this version does not know. */
export const reasonText = (code: string): string => (Object.hasOwn(verdictReasons, code) ? reasonOf(code as VerdictReason).text : '')
