/**
 * The evidence of each finding code, and its only decoder. Stored evidence is never migrated, so a field that is added to a released code
 * must be optional.
 */
import type { FindingCode } from '../codes.ts'
import type { Place } from '../installation/place.ts'
import type { SignCode } from '../keeping/signs.ts'
import type { OwnedSwarm } from '../swarm/dropped-swarms.ts'
import type { Unit } from '../swarm/unit.ts'
import type { Stopped } from '../removal/stopped.ts'
import type { Expectation } from '../sweep/inventory.ts'
import type { Restarts } from '../sweep/restarts.ts'
import type { Verdict } from '../sweep/verdict-case.ts'
import type { Price } from '../wire/cost.ts'

/** A listed resource as a finding records it. Optional fields are missing in findings that older versions wrote. */
export interface MemberSnapshot {
  kind: string
  nativeId: string
  location: string
  immutableId?: string
  facts?: Record<string, string>
  name?: string
  state?: string
  createdAt?: number | null
  fixedAttemptToken?: string | null
  tags?: { installation: string | null; attempt: string | null }
  attachedTo?: readonly string[]
  /** Null: unreadable. */
  labels?: Readonly<Record<string, string>> | null
}

/** A conflict that a provider reported has no kind. */
export type FindingMember = Pick<MemberSnapshot, 'nativeId' | 'location'> & Partial<MemberSnapshot>

/** A verdict without its proofs. Another version may have stored a reason that this one does not know. */
export interface RecordedVerdict extends Pick<Verdict, 'kind' | 'facts' | 'until'> {
  reason: string
  text?: Verdict['text']
  backstop?: Verdict['backstop']
  discardKeys?: Verdict['discardKeys']
  signs?: Verdict['signs']
  guessedLabels?: Verdict['guessedLabels']
}

/** A group of resources that a sweep classified. */
export interface GroupEvidence {
  verdict?: RecordedVerdict | undefined
  /** ms */
  judgedAt?: number
  members?: readonly FindingMember[]
  token?: string | null
  restarts?: Restarts | undefined
  lease?: string | null | undefined
  /** Why the finding stays open although the listing lacks a member. */
  unlisted?: string
  /** That member's ownership tags were changed. */
  isRetagged?: boolean
  /** When a lookup by id found the group's leader gone, in ms. */
  goneAt?: number
}

/** A conflict that the provider reported in a listing. */
interface ListedConflict {
  why: string
  members: readonly FindingMember[]
}

/** A conflict that a read of one box showed: during a create (`attempt`), a removal or the upkeep of a fleet. */
interface BoxConflict {
  ref: string
  why: string
  instance?: string
  attempt?: string
  removal?: string
  fleet?: string | null
}

interface UnclearCreate {
  ref: string
  attempt: string | null
  /** The resources whose tags cannot be read. */
  unreadable: readonly string[]
}

interface KeptEvidence {
  ref: string
  by: string | null
  removal?: string
  owner?: string | null
  signs?: readonly SignCode[]
  foreignIds?: readonly string[]
  hasMachine?: boolean
  /** Set if the sign was seen during an active lease, in a project that forbids retention. */
  leasedRef?: string
}

export interface RemovalFindingEvidence {
  ref: string
  removal: string
  attempt?: string
  error?: string | null
  refusal?: 'blocked'
  missing?: Stopped['missing']
  /** The native ids of the members that remain. */
  left?: readonly string[]
  /** The native ids that an operator was asked to delete. */
  told?: readonly string[]
}

export interface MissingEvidence {
  ref: string
  instance: string
  lease?: string | null
  /** The names of the tagged resources that the machine left. Missing if they were not read. */
  left?: readonly string[]
  untagged?: readonly string[]
}

interface EvidenceByCode {
  contradiction: GroupEvidence | ListedConflict | BoxConflict
  'retained-overdue': { lease: string; owner: string; retainedAt: string; retainUntil: string }
  kept: KeptEvidence
  'kept-overdue': KeptEvidence
  'host-idle': { ref: string; idleSince: string }
  'backstop-due': { ref: string; destroyedAt: string }
  'expiry-paused': Record<never, never>
  'backstop-lost': { ref: string; why: string }
  orphan: GroupEvidence
  undeclared: Unit
  'prune-unfinished': { why: string }
  'swarm-stranded': OwnedSwarm
  'bad-signature': { clusterId: string; reason: string; uid: string | null }
  'malformed-ref': GroupEvidence
  untracked: { why: string; installation: string | null; price: Price | null; members: readonly FindingMember[] }
  stuck: GroupEvidence | UnclearCreate
  protected: GroupEvidence
  'left-behind': GroupEvidence
  'not-seen': { ref: string; resource: string }
  missing: MissingEvidence
  'scope-stranded': { reached: string; openRefs: readonly { ref: string; scope: string; name: string }[]; command?: string }
  'denied-kind': { permission: string }
  /** `cells`: the `cellKey` of each cell that the counts came from. */
  'counts-implausible': Omit<Expectation, 'overriddenBy'> & { rule: 'refs' | 'tags'; cells?: readonly string[] }
  /** Older versions stored no `targets` for a Swarm's plan. `freesItself`: it waits only for room in the daily limit. */
  'plan-waiting': { plan: string; targets?: readonly string[]; freesItself?: boolean }
  'fleet-kept': { fleet: string; boxes: readonly string[] }
  'fleet-held': { fleet: string; since: string }
  'removal-stuck': RemovalFindingEvidence
  'removal-needs-person': RemovalFindingEvidence
  'unexplained-absence': RemovalFindingEvidence
  elsewhere: { place: Place | null; found: Place }
  rewound: { refs: readonly string[]; epoch: number | null }
}

export type FindingEvidence<C extends FindingCode = FindingCode> = EvidenceByCode[C]

type FieldOf<E> = E extends unknown ? keyof E : never
type ValueOf<E, K> = E extends unknown ? (K extends keyof E ? E[K] : never) : never

/** The evidence of a finding of any code. A field is undefined if that code does not have it. */
export type AnyEvidence = { readonly [K in FieldOf<FindingEvidence>]?: ValueOf<FindingEvidence, K> }

/** A row, whose evidence is JSON, or the API's view of it. */
interface WithEvidence {
  evidence: string | object
}

const decode = ({ evidence }: WithEvidence): unknown => (typeof evidence === 'string' ? JSON.parse(evidence) : evidence)

/** For the fields that several codes share, such as `ref` and `members`. */
export const readEvidence = (finding: WithEvidence): AnyEvidence => decode(finding) as AnyEvidence

/** @throws if the finding has another code */
export const readEvidenceOf = <C extends FindingCode>(code: C, finding: WithEvidence & { code: string }): FindingEvidence<C> => {
  if (finding.code !== code) throw new Error(`expected the evidence of a ${code} finding, but got that of ${finding.code}`)
  return decode(finding) as FindingEvidence<C>
}

export const membersOf = (finding: WithEvidence): readonly FindingMember[] => readEvidence(finding).members ?? []

/** The members that a listing showed as resources, without the conflicts that a provider reported. */
export const resourcesOf = (finding: WithEvidence): MemberSnapshot[] =>
  membersOf(finding).filter((one): one is MemberSnapshot => one.kind !== undefined)
