/**
 * Decides whether one object may be deleted. That takes five proofs, numbered in `ProofName`: (1) the live object is the planned one, (2)
 * the release's records claim it, (3) no application declares it, (4) nothing uses it, and (5) the controller lease, the plan and the read
 * are current.
 *
 * It runs for the plan, and again with fresh reads just before each deletion. A failed read blocks the deletion, and contrary evidence
 * spares the object. The proof is stored with the deletion, for `explain`.
 */
import { mayDelete } from '../controller-lease.ts'
import type { BoundClaim } from '../claims.ts'
import type { SwarmKind } from '../../../model/swarm/names.ts'
import type { Place } from '../../../model/swarm/stored.ts'
import type { Read } from './facts.ts'

/** An object to delete, as the plan names it. */
export interface Target extends Place {
  /** The release's uid. */
  uid: string
  kind: SwarmKind
  name: string
  /** The Swarm's id, read in this sweep; null for a volume, which has none. */
  id: string | null
}

/** The object as it was just read by id. */
export interface Inspected {
  id: string | null
  name: string
  uid: string | null
  created: boolean
  /** Why an explicit keep label protects it. */
  kept?: string | null
}

/** A user of an object. */
export interface Reference {
  by: 'service' | 'previous spec of service' | 'container' | 'task'
  id: string
  name: string
}

export interface ObjectFacts {
  target: Target
  /** Null if the Swarm reports that it does not exist. */
  inspected: Read<Inspected | null>
  /** When it was inspected, in ms of the controller's monotonic clock. */
  inspectedMs: number
  nowMs: number
  /** The claim for this kind and name in the release's verified records; null if there is none. Doubtful records count as unread. */
  claim: Read<BoundClaim | null>
  /** Some revision of the release uses it as external, so it existed before or is shared. */
  external: Read<boolean>
  /**
   * The applications that declare it, by the fresh plan and by every application's last plan. For a whole release, these are the
   * applications that declare the release on this Swarm. For one object, they are its own application if that declares the object, and any
   * other that declares the release.
   */
  freshPlan: Read<readonly string[]>
  lastPlans: Read<readonly string[]>
  /** For a volume, this includes every service spec on the Swarm, at any replica count. */
  references: Read<readonly Reference[]>
  /** The ids of the services in the same removal, whose references end with them. Only for planning: empty just before a deletion. */
  leaving: ReadonlySet<string>
  /** It is an adopted secret that may be deleted. */
  evenIfAdopted?: boolean
  /** Null if this process does not own the controller lease. `renewedMs` is by its monotonic clock. */
  lease: Read<{ renewedMs: number; ttlMs: number; epoch: number } | null>
  /** The hash of the plan that was shown, and that of the current plan. */
  plan: { shown: string; now: Read<string> }
}

/** The facts for the first four proofs, which are available when planning. */
export type PlanFacts = Omit<ObjectFacts, 'inspected' | 'inspectedMs' | 'nowMs' | 'lease' | 'plan'>

export type ProofName = 'P1' | 'P2' | 'P3' | 'P4' | 'P5'

/** The evidence for a deletion, which is stored with it. */
export interface Proof extends Target {
  by: 'object-id' | 'uid-label'
  claim: string
  plan: string
  epoch: number
}

export type VerdictSparedCode =
  /** An application declares it. */
  | 'declared'
  /** No record shows that the release created it. */
  | 'stranger'
  /** It existed before the release adopted it. */
  | 'adopted'
  /** Its labels and its records disagree, which needs manual review. */
  | 'contradicted'
  /** Something that is not being deleted uses it. */
  | 'shared'
  | 'external'
  | 'keep-label'

export type ObjectVerdict =
  | { kind: 'deletable'; proof: Proof }
  /** It does not exist, so there is nothing to do. */
  | { kind: 'gone' }
  | { kind: 'spared'; code: VerdictSparedCode; why: string }
  /** Some proofs are unavailable now. The next sweep retries. */
  | { kind: 'held'; missing: readonly { proof: ProofName; why: string }[] }

/** An older read must be repeated before the deletion. */
export const inspectedForMs = 10_000

const marked: ReadonlySet<SwarmKind> = new Set(['config', 'secret'])

type Spared = Extract<ObjectVerdict, { kind: 'spared' }>
const spare = (code: VerdictSparedCode, why: string): Spared => ({ kind: 'spared', code, why })
const sparing = ({ name, by }: Reference): string => `the ${by} ${name}`

/** The first known reason to spare the object; null if there is none. */
export const reasonToSpare = (facts: PlanFacts, inspected: Inspected | null): Spared | null => {
  const { target, claim, external, freshPlan, lastPlans, references, leaving } = facts
  const declaring = [...new Set([freshPlan, lastPlans].flatMap((one) => (one.read ? one.value : [])))]
  if (declaring.length > 0) return spare('declared', `it is declared by application ${declaring.join(' and application ')}`)
  if (external.read && external.value) return spare('external', 'this release used it as an external resource, so it may be shared')
  if (inspected !== null) {
    if (inspected.id !== target.id || inspected.name !== target.name)
      return spare('contradicted', 'the lookup returned a different object than requested')
    // A reused network keeps the immutable labels of the release that left it, including the keep label.
    if (inspected.uid !== null && inspected.uid !== target.uid)
      return inspected.kept ? spare('keep-label', inspected.kept) : spare('contradicted', 'it has the label of another release')
    const recorded = claim.read ? (claim.value?.object ?? null) : null
    if (recorded !== null && recorded !== inspected.id)
      return spare('stranger', 'it has the name of an object that this release created, but is a different object')
    if (inspected.uid === null && claim.read && recorded === null) return spare('stranger', 'no record shows that this release created it')
    if (marked.has(target.kind) && !inspected.created && facts.evenIfAdopted !== true)
      return spare('adopted', `it existed before this release used it; to delete it, run "docker ${target.kind} rm ${target.id}"`)
  }
  if (claim.read && claim.value === null) return spare('stranger', 'no record of this release claims it')
  if (inspected?.kept) return spare('keep-label', inspected.kept)
  const staying = references.read ? references.value.filter((one) => !leaving.has(one.id)) : []
  return staying.length > 0 ? spare('shared', `it is in use by ${staying.map(sparing).join(', ')}`) : null
}

const leaseText = (lease: ObjectFacts['lease'], nowMs: number): string | null => {
  if (!lease.read) return `the controller lease could not be read: ${lease.why}`
  if (lease.value === null) return 'this process does not own the controller lease'
  return mayDelete(lease.value.renewedMs, nowMs, lease.value.ttlMs) ? null : 'the controller lease must be renewed first'
}

/** The proofs that are missing. */
const missing = (facts: ObjectFacts): { proof: ProofName; why: string }[] => {
  const { inspected, claim, external, freshPlan, lastPlans, references, lease, plan, inspectedMs, nowMs } = facts
  const list: { proof: ProofName; why: string }[] = []
  const need = (proof: ProofName, one: Read<unknown>, what: string): void =>
    void (one.read || list.push({ proof, why: `${what} could not be read: ${one.why}` }))
  need('P1', inspected, 'the object')
  need('P2', claim, 'the records of its release')
  need('P2', external, 'the external resources of its release')
  need('P3', freshPlan, 'the current declaration')
  need('P3', lastPlans, 'the last declaration')
  need('P4', references, 'the references to it')
  const unleased = leaseText(lease, nowMs)
  if (unleased !== null) list.push({ proof: 'P5', why: unleased })
  need('P5', plan.now, 'the plan')
  if (plan.now.read && plan.now.value !== plan.shown) list.push({ proof: 'P5', why: 'the plan has changed since it was shown' })
  // A clock that ran backwards makes the age of the read unknown.
  if (!(nowMs - inspectedMs >= 0 && nowMs - inspectedMs <= inspectedForMs))
    list.push({ proof: 'P5', why: "the object's state is stale and must be read again" })
  return list
}

export const objectVerdict = (facts: ObjectFacts): ObjectVerdict => {
  const { target, inspected, claim, lease, plan } = facts
  const live = inspected.read ? inspected.value : null
  const spared = reasonToSpare(facts, live)
  if (spared !== null) return spared
  if (inspected.read && inspected.value === null) return { kind: 'gone' }
  const missingProofs = missing(facts)
  // An unread fact is already in the list. The other conditions only narrow the types.
  if (missingProofs.length > 0 || live === null || !claim.read || claim.value === null || !lease.read || lease.value === null)
    return { kind: 'held', missing: missingProofs }
  const by = claim.value.object === null ? 'uid-label' : 'object-id'
  return { kind: 'deletable', proof: { ...target, by, claim: claim.value.id, plan: plan.shown, epoch: lease.value.epoch } }
}
