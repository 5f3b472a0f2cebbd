/** The classes of a failure of `backend test`, and the obstacles that end a wait before its limit. */
import type { Refused } from '../removal/record.ts'

export const failureClasses = [
  'permission',
  'credentials',
  'protection',
  'keep_tag',
  'quota',
  'capacity',
  'machine_unknown',
  'backstop',
  'unreadable',
  'timeout',
  'interrupted',
  'other',
] as const

export type FailureClass = (typeof failureClasses)[number]

/** A reason why waiting will not help. Throttling, a timeout and a failed read are no obstacles. */
export interface Obstacle {
  failure: 'permission' | 'credentials' | 'protection' | 'keep_tag'
  /** In the words of the provider or of the engine. */
  cause: string
}

const remedies: Record<Obstacle['failure'], string> = {
  permission: "Give the credentials that permission; the provider's guide lists what Leasehold needs",
  credentials: 'The credentials were rejected, so the result is unknown',
  protection: "Undo that at the provider, and exempt Leasehold's machines from the account rule that does it",
  keep_tag: "Remove that tag, and exempt Leasehold's machines from the account rule that adds it, or list it in sweeps.policyLabels",
}

export const isObstacle = (failure: FailureClass | undefined): failure is Obstacle['failure'] => Object.hasOwn(remedies, failure ?? '')

/** The obstacle in a result, as a list of none or one. */
export const obstaclesOf = (failure: FailureClass | undefined, cause: string): Obstacle[] =>
  isObstacle(failure) ? [{ failure, cause }] : []

/** Names each cause once, and then the remedy of each class. */
export const obstaclesText = (obstacles: readonly Obstacle[]): string => {
  const causes = new Set(obstacles.map(({ cause }) => cause))
  const advice = new Set(obstacles.map(({ failure }) => remedies[failure]))
  return [[...causes].join('; '), ...advice].join('. ')
}

/** New permissions and keys take this long to spread through a cloud. */
export const spreadMs = 60_000

export const concernsAccess = (failure: FailureClass | undefined): boolean => failure === 'permission' || failure === 'credentials'

/** For each class, when the obstacle appeared that every read has shown since. */
export type ObstacleAges = ReadonlyMap<Obstacle['failure'], number>

export const trackObstacles = (before: ObstacleAges, seen: readonly Obstacle[], nowMs: number): ObstacleAges =>
  new Map(seen.map(({ failure }) => [failure, before.get(failure) ?? nowMs]))

/** Whether there are obstacles, and none of them can still be a permission that is spreading. */
export const areLasting = (since: ObstacleAges, nowMs: number, place: 'cloud' | 'local'): boolean =>
  since.size > 0 && [...since].every(([failure, sinceMs]) => place === 'local' || !concernsAccess(failure) || nowMs - sinceMs >= spreadMs)

export const classOfRefusal = (refusal: Refused): Obstacle['failure'] => (refusal === 'denied' ? 'permission' : 'protection')

/** A group's shape can be wrong only because a listing lags, so the verdicts about it are left out. */
const verdictClasses: Record<string, FailureClass> = {
  'protected.keep': 'keep_tag',
  'protected.expiry': 'keep_tag',
  'protected.provider': 'protection',
  'protected.saved': 'protection',
  'protected.attached-outside': 'protection',
}

export const classOfVerdict = (reason: string): FailureClass => verdictClasses[reason] ?? 'other'

const createClasses: Record<string, FailureClass> = {
  permission_denied: 'permission',
  credentials_invalid: 'credentials',
  quota: 'quota',
  capacity: 'capacity',
  type_unknown: 'machine_unknown',
  image_unknown: 'machine_unknown',
}

/** @param code a lease's `failureCode` */
export const classOfCreate = (code: string | null): FailureClass => createClasses[code ?? ''] ?? 'other'
