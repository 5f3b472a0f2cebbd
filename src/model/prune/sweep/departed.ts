/**
 * Which releases on one Swarm nobody declares any more (prune R13-R17, R72, R76, R77). Found out anew by every sweep from what is on record, remembered
 * nowhere (R14), so a failure costs one sweep (R28).
 *
 * Called with the ground of a gate, and with one reading of the Swarm's records; a listing that failed never comes here (R24). A candidate is no permission:
 * each object of it needs its verdict, and the engine its quarantine, plan, limits and removal.
 */
import type { LeftReason } from '../application.ts'
import { byText } from '../compose/shapes.ts'
import { standingOfRelease, type Place } from '../places.ts'
import type { HeadState } from '../records.ts'
import type { SweepGround } from './gate.ts'
import { handoverOf } from './handover.ts'

/** A release on record, with what its records say of it. */
export interface OwnedRelease extends Place {
  uid: string
  /** By the stamp of its newest verified revision (prune R8), see `stampForSweep`; null: none of this controller's (R5). */
  application: string | null
  state: HeadState
  /** The wave that it was deployed in; null: not on record. */
  wave: number | null
  /** ms: when its head was made. */
  createdAt: number
  /** Why nothing may be deleted on the word of its records (prune R78); empty: they are whole. */
  doubts: readonly string[]
}

/** What the app set and its applications say beside where they go. */
export interface ApplicationPolicy {
  application: string
  automated: boolean
  prune: boolean
  pruneVolumes: boolean
  /** All that it declares is deployed and runs, where it goes now (prune R77). */
  converged: boolean
}

export interface DepartedInput {
  ground: SweepGround
  owned: readonly OwnedRelease[]
  policies: readonly ApplicationPolicy[]
  /** The opt-in of the controller (prune R13, R44). Without it everything is shown, and nothing is for deletion. */
  optIn: { prune: boolean; pruneVolumes: boolean }
  /** The stack that the controller itself runs as on this Swarm; null: it runs as none (prune R27). */
  ownStack: string | null
}

export interface Candidate extends Place {
  uid: string
  application: string
  reason: LeftReason
  state: HeadState
  /** `report`: whoever decides that has not opted in. */
  mode: 'report' | 'delete'
  volumes: 'keep' | 'delete'
}

/** Which of these a person should hear of is said by `warn`. */
export type SparedCode =
  | 'declared'
  | 'handover'
  | 'contested'
  | 'unowned'
  /** Something about who may declare it is not known. */
  | 'unknown'
  /** Its new place has not converged yet (prune R77). */
  | 'not-converged'
  /** Its records are not whole. */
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
 * The stamp that says whose a release is. That of its newest revision (prune R8); of a release that is being taken back its revisions go before its head, and
 * the head's signed stamp says it to the end, or a crash there would leave a head that is nobody's (R31).
 */
export const stampForSweep = (newest: string | undefined, head: { stamp: string; state: HeadState } | null): string | undefined =>
  newest ?? (head !== null && head.state !== 'active' ? head.stamp : undefined)

type Judged = { kind: 'candidate'; candidate: Candidate } | { kind: 'spared'; spared: SparedRelease }

const judge = (one: OwnedRelease, { ground, policies, optIn, ownStack }: DepartedInput): Judged => {
  const { clusterId, release, uid, application, state } = one
  const spared = (code: SparedCode, why: string, warn = false): Judged => ({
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
  const standing = standingOfRelease(one, application, ground.desired)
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
  // What a declared application drops is its own to decide; what left the set, or a Swarm, is the controller's (prune R13).
  const optedIn = standing === 'orphaned' ? { prune: policy?.prune === true, pruneVolumes: policy?.pruneVolumes === true } : optIn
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

/** The reverse of a deploy: last wave first, and what was made last of those whose wave nobody knows (prune R43). */
const reverseWave = (a: OwnedRelease, b: OwnedRelease): number => (b.wave ?? 0) - (a.wave ?? 0) || b.createdAt - a.createdAt || byName(a, b)

/** Applications in the order of their first release by name (prune R19); in each, its releases from the last wave to the first (R43). */
export const departed = (input: DepartedInput): Departed => {
  const named = input.owned.toSorted(byName)
  const place = new Map<string | null, number>()
  for (const { application } of named) if (!place.has(application)) place.set(application, place.size)
  const ordered = named.toSorted((a, b) => (place.get(a.application) ?? 0) - (place.get(b.application) ?? 0) || reverseWave(a, b))
  const judged = ordered.map((one) => judge(one, input))
  return {
    candidates: judged.flatMap((one) => (one.kind === 'candidate' ? [one.candidate] : [])),
    spared: judged.flatMap((one) => (one.kind === 'spared' ? [one.spared] : [])),
  }
}

/** Why the two opt-ins of a controller can't be had together; null: they can (prune R44). Never half obeyed. */
export const optInProblem = ({ prune, pruneVolumes }: DepartedInput['optIn']): string | null =>
  pruneVolumes && !prune ? 'volumes are deleted only with their release: enable prune too, or disable volume pruning' : null
