/**
 * Whether one object may be deleted (prune 7.1): all of P1 to P5, or not. Asked for the plan, and again for each object right before its deletion, with what
 * was read seconds ago. What was not read holds; what is known to speak against it spares. The proof goes with the deletion, for `explain`.
 */
import { mayDelete } from '../controller-lease.ts'
import type { HeldClaim } from '../claims.ts'
import type { SwarmKind } from '../names.ts'
import type { Place } from '../places.ts'
import type { Read } from './facts.ts'

/** An object that is to go, as the plan names it. */
export interface Target extends Place {
  /** Of the release. */
  uid: string
  kind: SwarmKind
  name: string
  /** The Swarm's own id, read in this pass (prune R66); null: a volume, which has none. */
  id: string | null
}

/** As it was read by its id, seconds ago. */
export interface Inspected {
  id: string | null
  name: string
  uid: string | null
  created: boolean
}

/** A user of an object. */
export interface Reference {
  by: 'service' | 'previous spec of service' | 'container' | 'task'
  id: string
  name: string
}

export interface ObjectFacts {
  target: Target
  /** Null: the Swarm says that it is not there. */
  inspected: Read<Inspected | null>
  /** ms of one's own monotonic clock: when it was inspected, and now. */
  inspectedMs: number
  nowMs: number
  /** P2: what the verified records of the release claim under this kind and name. Records in doubt are not read (prune R12, R78). Null: nothing. */
  claim: Read<HeldClaim | null>
  /** Some revision of the release uses it as external: it was there before, or others have it too (prune R36, R65). */
  external: Read<boolean>
  /**
   * P3: the applications that declare it, by the fresh plan and by the last plans of all. Of a whole release: whoever declares that release on this Swarm. Of an
   * object inside of one: its own application if that declares the object, and any other that declares the release (prune R69).
   */
  freshPlan: Read<readonly string[]>
  lastPlans: Read<readonly string[]>
  /** P4. Volumes: from every service's spec on the Swarm, whatever it is scaled to (prune R53). */
  references: Read<readonly Reference[]>
  /** Ids of services of this same removal: what they use is free once they are gone. For a plan; empty when something is to be deleted now. */
  leaving: ReadonlySet<string>
  /** It is an adopted secret that may be deleted. */
  evenIfAdopted?: boolean
  /** P5: null: another process or nobody has it. `renewedMs` of one's own monotonic clock. */
  lease: Read<{ renewedMs: number; ttlMs: number; epoch: number } | null>
  /** P5: the plan that was shown, and what it would be now. */
  plan: { shown: string; now: Read<string> }
}

/** P1 to P4: what a plan can know, before anything is about to be deleted. */
export type StandingFacts = Omit<ObjectFacts, 'inspected' | 'inspectedMs' | 'nowMs' | 'lease' | 'plan'>

export type ProofName = 'P1' | 'P2' | 'P3' | 'P4' | 'P5'

/** Why it could go; kept with its deletion. */
export interface Proof extends Target {
  by: 'object-id' | 'uid-label'
  claim: string
  plan: string
  epoch: number
}

export type VerdictSparedCode =
  /** An application declares it. */
  | 'declared'
  /** Nothing of ours says that we made it. */
  | 'stranger'
  /** It was there before, and was taken over (prune R40, R64). */
  | 'adopted'
  /** Its labels and its records say different things: a person should look. */
  | 'contradicted'
  /** Something that stays uses it. */
  | 'shared'
  | 'external'

export type ObjectVerdict =
  | { kind: 'deletable'; proof: Proof }
  /** It is not there: nothing is left to do (prune R34, R66). */
  | { kind: 'gone' }
  | { kind: 'spared'; code: VerdictSparedCode; why: string }
  /** Proofs that could not be had now; the next pass asks again. */
  | { kind: 'held'; missing: readonly { proof: ProofName; why: string }[] }

/** ms: what was inspected longer ago is read again first. */
export const inspectedForMs = 10_000

const marked: ReadonlySet<SwarmKind> = new Set(['config', 'secret'])

type Spared = Extract<ObjectVerdict, { kind: 'spared' }>
const spare = (code: VerdictSparedCode, why: string): Spared => ({ kind: 'spared', code, why })
const sparing = ({ name, by }: Reference): string => `the ${by} ${name}`

/** What is known to speak against it, from what was read; null: nothing does. */
export const against = (facts: StandingFacts, inspected: Inspected | null): Spared | null => {
  const { target, claim, external, freshPlan, lastPlans, references, leaving } = facts
  const declaring = [...new Set([freshPlan, lastPlans].flatMap((one) => (one.read ? one.value : [])))]
  if (declaring.length > 0) return spare('declared', `${declaring.join(' and ')} declare it`)
  if (external.read && external.value) return spare('external', 'this release used it as an external resource, so it may be shared')
  if (inspected !== null) {
    if (inspected.id !== target.id || inspected.name !== target.name)
      return spare('contradicted', 'the lookup returned a different object than requested')
    if (inspected.uid !== null && inspected.uid !== target.uid) return spare('contradicted', 'it has the label of another release')
    const recorded = claim.read ? (claim.value?.object ?? null) : null
    if (recorded !== null && recorded !== inspected.id)
      return spare('stranger', 'it has the name of an object that this release created, but is a different object')
    if (inspected.uid === null && claim.read && recorded === null) return spare('stranger', 'no record shows that this release created it')
    if (marked.has(target.kind) && !inspected.created && facts.evenIfAdopted !== true)
      return spare('adopted', `it existed before this release used it; to delete it, run "docker ${target.kind} rm ${target.id}"`)
  }
  if (claim.read && claim.value === null) return spare('stranger', 'no record of this release claims it')
  const staying = references.read ? references.value.filter((one) => !leaving.has(one.id)) : []
  return staying.length > 0 ? spare('shared', `it is in use by ${staying.map(sparing).join(', ')}`) : null
}

const leaseText = (lease: ObjectFacts['lease'], nowMs: number): string | null => {
  if (!lease.read) return `the controller lease could not be read: ${lease.why}`
  if (lease.value === null) return 'this process does not own the controller lease'
  return mayDelete(lease.value.renewedMs, nowMs, lease.value.ttlMs) ? null : 'the controller lease must be renewed first'
}

/** Everything that is not there of the five proofs. */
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
  // Of a clock that ran backwards nothing is known.
  if (!(nowMs - inspectedMs >= 0 && nowMs - inspectedMs <= inspectedForMs))
    list.push({ proof: 'P5', why: "the object's state is stale and must be read again" })
  return list
}

/** prune 7.1, R12, R40, R53, R54, R64, R66, R69, R78 */
export const objectVerdict = (facts: ObjectFacts): ObjectVerdict => {
  const { target, inspected, claim, lease, plan } = facts
  const seen = inspected.read ? inspected.value : null
  const spared = against(facts, seen)
  if (spared !== null) return spared
  if (inspected.read && inspected.value === null) return { kind: 'gone' }
  const held = missing(facts)
  // Read, all of them, or they would be among the missing.
  if (held.length > 0 || seen === null || !claim.read || claim.value === null || !lease.read || lease.value === null)
    return { kind: 'held', missing: held }
  const by = claim.value.object === null ? 'uid-label' : 'object-id'
  return { kind: 'deletable', proof: { ...target, by, claim: claim.value.id, plan: plan.shown, epoch: lease.value.epoch } }
}
