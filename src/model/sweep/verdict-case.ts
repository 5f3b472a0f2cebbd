/** The verdict types, and the input of each classification step. See `verdict.ts`. */
import type { Fact, FactSource, LedgerEvidence, RefEvidence, SweepClock, SweepPolicy } from './evidence.ts'
import type { Group } from './group.ts'
import type { Inventory } from './inventory.ts'
import type { ShownBackstop } from './newer.ts'
import type { Proof } from './ownership.ts'
import type { ReasonOf, VerdictKind } from './verdict-reasons.ts'
import type { SignCode } from '../keeping/signs.ts'

interface VerdictOf<K extends VerdictKind> {
  kind: K
  reason: ReasonOf<K>
  /** Replaces the reason's general text, with the names of this case. */
  text?: string
  facts: readonly Fact[]
  /** The earliest time at which it may change by itself, in ms; null if time alone does not change it. */
  until: number | null
  /** The backstop that its machine shows, if no record describes that machine. */
  backstop?: ShownBackstop
  /** Of a group that is newer than a backup, or that guessed labels keep: the resources that one `discard` must name. */
  discardKeys?: readonly string[]
  /** Of a group that a sign protects: all of its signs. */
  signs?: readonly SignCode[]
  /** Each as `KEY=VALUE`. Missing if the group is also kept explicitly. */
  guessedLabels?: readonly string[]
}
export type OrphanVerdict = VerdictOf<'orphan'> & { proofs: readonly Proof[] }
export type Verdict = { [K in Exclude<VerdictKind, 'orphan'>]: VerdictOf<K> }[Exclude<VerdictKind, 'orphan'>] | OrphanVerdict

export type Other = Exclude<Verdict['reason'], ReasonOf<'orphan'>>
export const conclude = (reason: Other, facts: readonly Fact[], until: number | null = null): Verdict =>
  ({ kind: reason.slice(0, reason.indexOf('.')), reason, facts, until }) as Verdict

export const fact = (source: FactSource, at: number | null, text: string): Fact => ({ fact: text, source, at })

/** The input of a classification step. */
export interface Case {
  group: Group
  evidence: RefEvidence
  ledger: LedgerEvidence
  inventory: Inventory
  clock: SweepClock
  policy: SweepPolicy
  listed: Fact
}

/**
 * Whether the group's ownership is verified, so that clones with copied tags cannot raise a limit (I8). A group with unreadable labels may
 * not have been verified.
 */
export const isVerifiedManaged = ({ kind, reason }: Pick<Verdict, 'kind' | 'reason'>): boolean =>
  kind === 'tracked' || kind === 'orphan' || (kind === 'protected' && reason !== 'protected.labels-unreadable')
