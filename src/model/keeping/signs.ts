/** The signs that someone still wants a resource, and what each one does. `rule.ts` finds them. */
import { sha256 } from '../../lib/sha256.ts'

/**
 * - `group`: nothing of the group is deleted or wiped, and its backstop is postponed.
 * - `member`: that member stays, and the rest is deleted.
 * - `approval`: the group is deleted only under a newly approved plan. Until then its backstop is postponed.
 * - `doubt`: it stops only the deletion of a group that no lease or pool accounts for, and postpones no backstop.
 */
export type Effect = 'group' | 'member' | 'approval' | 'doubt'

export const effects = {
  /** A hold, a freeze, or a stop because the database may be a copy. */
  blocked: 'group',
  retained: 'group',
  protection: 'group',
  'keep-label': 'group',
  'keep-annotation': 'group',
  'foreign-cascade': 'group',
  /** A disk or address is attached to something outside the group. */
  'attached-elsewhere': 'group',
  /** A volume, network or claim that would be deleted with the group has another user. */
  'used-elsewhere': 'group',
  /** Its delete-with-the-machine flag is off, or it has the label that records this. */
  saved: 'member',
  /** It was set to be deleted with its machine, and still exists without it. The flag was off, or the provider is slow. */
  survived: 'member',
  restarted: 'approval',
  'labels-unreadable': 'doubt',
  /** A label that only the wide match of `keepLabel` recognizes, or one that Leasehold set. */
  'possible-keep-label': 'doubt',
  'expiry-label': 'doubt',
  'foreign-attachment': 'doubt',
  'report-only': 'doubt',
  /** The lease or pool that accounts for it was lost with a restore. */
  'newer-than-backup': 'doubt',
} as const satisfies Record<string, Effect>

export type SignCode = keyof typeof effects

export interface Sign {
  code: SignCode
  /** The member that carries it; null if it is a record of Leasehold. */
  member: { kind: string; nativeId: string } | null
  /** What was found, such as `label DoNotDelete=true`. */
  detail: string
  /** Of a guessed keep or expiry label: its `KEY=VALUE`. */
  guessedLabel?: string
  /** Of `foreign-cascade`: the native id of the foreign resource. */
  foreignId?: string
  /** When it ends by itself, in ms. */
  until?: number | null
}

export const signsWith = (signs: readonly Sign[], ...wanted: Effect[]): Sign[] => signs.filter(({ code }) => wanted.includes(effects[code]))

export const signText = ({ member, detail }: Sign): string => (member === null ? detail : `${member.kind} ${member.nativeId}: ${detail}`)

/** Identifies a sign in an operator's decision to discard what it keeps. It is a hash, because a label may hold a secret. */
export const signKey = ({ code, member, detail }: Sign): string =>
  sha256(JSON.stringify([member?.kind, member?.nativeId, effects[code] === 'member' ? 'saved' : detail]))

/** The native id by which a person names the sign's resource. */
export const idOfSign = ({ foreignId, member }: Sign): string | undefined => foreignId ?? member?.nativeId

/** The others are lifted where they were set. `discard.ts` decides which of these a given name covers. */
const discardable: ReadonlySet<SignCode> = new Set([
  'keep-label',
  'keep-annotation',
  'saved',
  'survived',
  'possible-keep-label',
  'expiry-label',
  'foreign-cascade',
  'foreign-attachment',
  'attached-elsewhere',
  'newer-than-backup',
])
export const isDiscardable = (code: SignCode): boolean => discardable.has(code)

const removeLabel = 'remove the label at the provider'

/** How a person lifts each sign. */
export const remedies: Record<SignCode, string> = {
  blocked: 'lift the hold or freeze',
  retained: 'release the lease with "leasehold stop"',
  protection: 'turn the protection off at the provider',
  'keep-label': removeLabel,
  'keep-annotation': 'remove the annotation at the provider',
  'foreign-cascade': 'detach that resource, or turn off its delete-with-the-machine flag',
  'attached-elsewhere': 'detach it',
  'used-elsewhere': 'remove or disconnect that user of it',
  saved: 'remove its label keep-from-leasehold at the provider',
  survived: 'delete it at the provider',
  restarted: 'approve its deletion with "leasehold plans"',
  'labels-unreadable': 'make its labels readable',
  'possible-keep-label': removeLabel,
  'expiry-label': removeLabel,
  'foreign-attachment': 'detach that resource',
  'report-only': 'undo the change at the provider',
  'newer-than-backup': 'check with its owner that it is unused, and approve that with "leasehold discard"',
}
