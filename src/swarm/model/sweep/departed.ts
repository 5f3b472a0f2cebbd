/**
 * Finds the releases on one Swarm that are no longer declared. Every sweep derives this from the records and stores nothing, so a failure
 * costs only one sweep.
 *
 * It takes the result of an open gate and one successful read of the Swarm's records. A candidate is not yet deletable: each of its objects
 * needs a verdict, and the quarantine, plan and limits still apply.
 */
import type { LeftReason } from '../application.ts'
import { byText } from '../compose/shapes.ts'
import { classifyRelease } from '../places.ts'
import type { Place } from '../../../model/swarm/stored.ts'
import type { HeadState } from '../records.ts'
import type { SweepBasis } from './gate.ts'
import { handoverOf } from './handover.ts'

/** A release as its records describe it. */
export interface OwnedRelease extends Place {
  uid: string
  /** From the stamp of its newest verified revision (see `stampForSweep`); null if it is not this controller's. */
  application: string | null
  state: HeadState
  /** The wave that it was deployed in; null if that is not recorded. */
  wave: number | null
  /** When its head was created, in ms. */
  createdAt: number
  /** Why its records cannot justify a deletion; empty if they are intact. */
  doubts: readonly string[]
  /** The new name of its application, if that was renamed while the release's volumes waited. */
  successor?: string | undefined
}

/** An application's prune settings and status. */
export interface ApplicationPolicy {
  application: string
  automated: boolean
  prune: boolean
  pruneVolumes: boolean
  /** Everything that it declares is deployed on its current destination. */
  converged: boolean
}

export interface DepartedInput {
  ground: SweepBasis
  owned: readonly OwnedRelease[]
  policies: readonly ApplicationPolicy[]
  /** The controller's opt-in. Without it, candidates are only reported. */
  optIn: { prune: boolean; pruneVolumes: boolean }
  /** The controller's own stack on this Swarm; null if it does not run as one. */
  ownStack: string | null
}

export interface Candidate extends Place {
  uid: string
  application: string
  reason: LeftReason
  state: HeadState
  /** `report`: the controller or application that decides has not opted in. */
  mode: 'report' | 'delete'
  volumes: 'keep' | 'delete'
}

/** Why a release is not a candidate. `warn` marks the cases that need attention. */
export type SparedCode =
  | 'declared'
  | 'handover'
  | 'contested'
  | 'unowned'
  /** It is unknown whether an application declares it. */
  | 'unknown'
  /** Its application has not converged on the new Swarm yet. */
  | 'not-converged'
  /** Its records are incomplete. */
  | 'doubtful'
  | 'own-stack'

export interface SparedRelease extends Place {
  uid: string
  application: string | null
  code: SparedCode
  why: string
  warn: boolean
}

export interface Departed {
  candidates: readonly Candidate[]
  spared: readonly SparedRelease[]
}

/**
 * The stamp that decides ownership is that of the newest revision. A removal deletes the revisions before the head, so the head's signed
 * stamp is the fallback during one. Otherwise a crash at that point would leave an unowned head.
 */
export const stampForSweep = (newest: string | undefined, head: { stamp: string; state: HeadState } | null): string | undefined =>
  newest ?? (head !== null && head.state !== 'active' ? head.stamp : undefined)

type Classified = { kind: 'candidate'; candidate: Candidate } | { kind: 'spared'; spared: SparedRelease }

const classify = (one: OwnedRelease, { ground, policies, optIn, ownStack }: DepartedInput): Classified => {
  const { clusterId, release, uid, application, state } = one
  const spared = (code: SparedCode, why: string, warn = false): Classified => ({
    kind: 'spared',
    spared: { clusterId, release, uid, application, code, why, warn },
  })
  const policyOf = (name: string): ApplicationPolicy | undefined => policies.find((each) => each.application === name)
  if (clusterId !== ground.clusterId) return spared('unknown', `${release} is on a different Swarm than the one being swept`)
  const handover = handoverOf(one, application, ground.declared, (name) => policyOf(name)?.automated ?? false)
  switch (handover.kind) {
    case 'kept':
      return spared('declared', `${handover.by} declares it`)
    case 'pending':
      return spared('handover', handover.why)
    case 'contested':
      return spared('contested', handover.why, true)
    case 'undeclared':
      break
  }
  if (application === null) return spared('unowned', `the ownership labels of ${release} match none of this controller’s applications`)
  if (ownStack !== null && ownStack.toLowerCase() === release.toLowerCase())
    return spared('own-stack', `${release} is this controller's own stack and is never deleted`, true)
  const standing = classifyRelease(one, application, ground.desired)
  switch (standing) {
    case 'declared':
      return spared('declared', `${application} declares it`)
    case 'unmanaged':
      return spared('unowned', `the ownership labels of ${release} match none of this controller’s applications`)
    case 'unknown':
      return spared('unknown', `cannot determine whether an application declares ${release}`)
    case 'departed':
    case 'moved':
    case 'orphaned':
      break
  }
  if (one.doubts.length > 0) return spared('doubtful', `the records of ${release} are incomplete: ${one.doubts.join('; ')}`, true)
  const policy = policyOf(application)
  if (standing === 'moved' && policy?.converged !== true)
    return spared('not-converged', `${application} moved to another Swarm and has not converged there yet`)
  // An application's own policy covers the releases that it drops. The controller's covers applications that left the set or the Swarm,
  // but a renamed application continues the wait for volumes that it began.
  const successor = one.successor === undefined ? undefined : policyOf(one.successor)
  const inherited = successor?.pruneVolumes ? successor : optIn
  const optedIn = standing === 'orphaned' ? { prune: policy?.prune === true, pruneVolumes: policy?.pruneVolumes === true } : inherited
  return {
    kind: 'candidate',
    candidate: {
      clusterId,
      release,
      uid,
      application,
      reason: standing,
      state,
      mode: optedIn.prune ? 'delete' : 'report',
      volumes: optedIn.prune && optedIn.pruneVolumes ? 'delete' : 'keep',
    },
  }
}

const byName = (a: Place & { uid: string }, b: Place & { uid: string }): number => byText(a.release, b.release) || byText(a.uid, b.uid)

/** The reverse of deploy order: last wave first, then newest first. An unknown wave counts as 0. */
const reverseWave = (a: OwnedRelease, b: OwnedRelease): number => (b.wave ?? 0) - (a.wave ?? 0) || b.createdAt - a.createdAt || byName(a, b)

/** Orders applications by the name of their first release, and each application's releases from the last wave to the first. */
export const departed = (input: DepartedInput): Departed => {
  const named = input.owned.toSorted(byName)
  const place = new Map<string | null, number>()
  for (const { application } of named) if (!place.has(application)) place.set(application, place.size)
  const ordered = named.toSorted((a, b) => (place.get(a.application) ?? 0) - (place.get(b.application) ?? 0) || reverseWave(a, b))
  const classified = ordered.map((one) => classify(one, input))
  return {
    candidates: classified.flatMap((one) => (one.kind === 'candidate' ? [one.candidate] : [])),
    spared: classified.flatMap((one) => (one.kind === 'spared' ? [one.spared] : [])),
  }
}

/** Why the controller's two opt-ins conflict; null if they do not. A conflict is rejected, never partly applied. */
export const optInProblem = ({ prune, pruneVolumes }: DepartedInput['optIn']): string | null =>
  pruneVolumes && !prune ? 'volumes are deleted only with their release: enable prune too, or disable volume pruning' : null
