/**
 * The inputs of a verdict as plain values, from the listing and from the database. The provider contract's `ListedResource` fits
 * `ObservedResource`. The engine builds the rest from rows that it reads in one statement. Times are in ms.
 */
import type { KeepingRecord, Requested } from '../keeping/record.ts'
import type { OwnIdentity } from './own-identity.ts'
import type { HoldFacts } from '../removal/blocks.ts'
import type { Topology } from '../removal/topology.ts'
import type { InstanceState, LeaseState } from '../wire/index.ts'
import type { ObservedResource } from './observed-resource.ts'

export interface LedgerEvidence {
  project: string
  ownerId: string
  ownerName: string
  issuedAt: number
  ownerClosedAt: number | null
}

export interface InstanceEvidence {
  id: string
  state: InstanceState
  changedAt: number
  terminatedAt: number | null
  gaveUpAt: number | null
  boundAttemptId: string | null
}

export interface AttemptEvidence {
  id: string
  number: number
  token: string
  /** Unknown once its record is compacted. */
  backend?: string
  scope: string
  location: string
  outcome: 'open' | 'bound' | 'absent' | 'abandoned'
  openedAt: number
  deadlineAt: number
  endedAt: number | null
  /** The owner resource's identity; null if it was never recorded. */
  kind: string | null
  nativeId: string | null
  immutableId: string | null
  /** The key of its signed tag; null if none was written. */
  macKey: string | null
  /** The companions whose ids were recorded at creation. */
  companions?: readonly ObservedResource['resource'][]
  /** A sweep has recorded its machine as an orphan. */
  isOrphaned?: boolean
  /** `requested` is null if an older version made the attempt. */
  keeping?: Omit<KeepingRecord, 'requested'> & { requested: Requested | null }
}

export interface LeaseEvidence {
  id: string
  /** Its slug and owner, for messages. */
  label?: string
  state: LeaseState
  /** The lease was released with its box retained. */
  retained: boolean
  /** The lease's labels that the box does not carry. A keep label among them blocks orphan removal as one on the box would. */
  keepLabels?: Readonly<Record<string, string>>
}

/** A removal of this ref. The members that it bound are recorded permanently. */
export interface RemovalEvidence {
  id: string
  attemptId: string
  open: boolean
  /**
   * What blocks an orphan removal that has started, and may have deleted some members. Null or missing if it is not blocked or not started.
   */
  stoppedBy?: string | null
  /** A sweep ordered it. */
  isOfOrphan?: boolean
  bound: readonly { scope: string; location: string; kind: string; immutableId: string; nativeId: string }[]
  /** The immutable ids of the members whose deletion is verified; missing if unknown. */
  progress?: readonly string[]
  /** Set if an operator closed it without verification. `at` is in ms. */
  closed?: { by: string; reason: string; at: number } | null
  /** Why its record cannot be parsed; null or missing if it can. */
  unreadable?: string | null
}

/** Everything recorded about one ref. `ledger` is null if this installation never issued it. */
export interface RefEvidence {
  ref: string
  /** When these rows were read, which is after the page that listed the ref. */
  readAt: number
  ledger: LedgerEvidence | null
  instance: InstanceEvidence | null
  attempts: readonly AttemptEvidence[]
  lease: LeaseEvidence | null
  removals: readonly RemovalEvidence[]
}

/** The inputs that all groups of one sweep share. */
export interface SweepPolicy {
  installation: string
  project: string
  provider: string
  /** The account that the provider reported before the listing. */
  scope: string
  ownerKind: string
  /** The provider's listings show the labels that resources were created with. */
  writesLabels?: true
  /** The provider reports a stopped box as `going`, although it stays until it is deleted. */
  staysWhenStopped?: true
  /** Every kind that an attempt creates, including the owner kind. */
  kinds: readonly string[]
  /** A group cannot be classified if its owner changed within this time before the listing. */
  marginMs: number
  /** How long an attempt may take. After twice this time, it is stuck. */
  attemptMs: number
  /** The backends whose timing those two cover. */
  backends: readonly string[]
  /** The provider's own timing, which is the least for an attempt of a backend that has left the account. */
  defaults: Pick<SweepPolicy, 'marginMs' | 'attemptMs'>
  /** Missing if the provider's machines have none. `afterTtlMs`: how long after its lease's TTL it fires. */
  backstop?: { afterTtlMs: number; onlyStops: boolean }
  policyLabels?: readonly string[] | undefined
  /** The active holds. */
  holds: readonly HoldFacts[]
  own: OwnIdentity
  /** The group shapes that may be deleted as a whole; missing if the provider defines none. */
  topology?: Topology
}

export interface SweepClock {
  /** Before the first call of the listing. */
  listingStartedAt: number
  now: number
}

export type FactSource = 'listing' | 'coverage' | 'ledger' | 'instance' | 'attempt' | 'lease' | 'removal' | 'hold' | 'policy'

/** One fact that a verdict is based on, with its source and time. */
export interface Fact {
  fact: string
  source: FactSource
  at: number | null
}

const active: ReadonlySet<InstanceState> = new Set(['provisioning', 'idle', 'busy'])
export const isActive = (instance: InstanceEvidence): boolean => active.has(instance.state)

/** The attempt that the instance is bound to. Undefined if there is none, or its row is missing. */
export const boundAttempt = (evidence: RefEvidence): AttemptEvidence | undefined => {
  const id = evidence.instance?.boundAttemptId
  return id === null || id === undefined ? undefined : evidence.attempts.find((attempt) => attempt.id === id)
}

/** Compares scope, location, kind and immutable id. A name alone is not an identity. */
export const isResourceOf = (attempt: AttemptEvidence, observed: ObservedResource): boolean =>
  attempt.immutableId !== null &&
  attempt.immutableId === observed.resource.immutableId &&
  attempt.scope === observed.resource.scope &&
  attempt.location === observed.resource.location &&
  attempt.kind === observed.resource.kind

/**
 * Whether this is the resource that the ref's instance is bound to. The inventory sanity check and the search for missing boxes apply it to
 * everything listed, including resources that are protected, being deleted or have unreadable labels, since those all exist.
 */
export const showsBound = (observed: ObservedResource, evidence: RefEvidence): boolean => {
  const bound = boundAttempt(evidence)
  return bound !== undefined && observed.existence !== 'gone' && isResourceOf(bound, observed)
}

/** An open attempt is stuck after twice its allowed duration. */
export const stuckAt = (attempt: Pick<AttemptEvidence, 'openedAt' | 'deadlineAt'>): number =>
  attempt.openedAt + 2 * (attempt.deadlineAt - attempt.openedAt)
