import type { Place } from '../../model/swarm/stored.ts'

/** Identifies one release on one Swarm. Swarm names are case-insensitive. */
export const placeKey = ({ clusterId, release }: Place): string => `${clusterId}/${release.toLowerCase()}`

export interface DeclaredRelease extends Place {
  application: string
}

/** A release that several applications declare. None of them may change it. */
export interface Contested {
  clusterId: string
  release: string
  applications: string[]
}

export const contested = (declared: readonly DeclaredRelease[]): Contested[] =>
  [...Map.groupBy(declared, placeKey).values()].flatMap((group) => {
    const applications = [...new Set(group.map((one) => one.application))].toSorted()
    const [first] = group
    return first === undefined || applications.length < 2 ? [] : [{ clusterId: first.clusterId, release: first.release, applications }]
  })

/** Finds configured names that point to the same Swarm, which is a configuration error. */
export const sameSwarm = (found: readonly { name: string; clusterId: string }[]): { clusterId: string; names: string[] }[] =>
  [...Map.groupBy(found, (one) => one.clusterId)].flatMap(([clusterId, group]) =>
    group.length < 2 ? [] : [{ clusterId, names: group.map((one) => one.name).toSorted() }],
  )

/**
 * How a recorded release relates to this controller's app set.
 * - `declared`: an application in the set declares it on this Swarm. That overrides any stamp.
 * - `orphaned`: its application is in the set and targets this Swarm, but no longer declares it.
 * - `moved`: its application is in the set and now targets another Swarm.
 * - `departed`: its application is not in the set.
 * - `unmanaged`: no application of this controller owns it.
 * - `unknown`: an application has no plan, or its Swarm could not be identified, so nothing is concluded.
 */
export type ReleaseClass = 'declared' | 'orphaned' | 'moved' | 'departed' | 'unmanaged' | 'unknown'

export interface Desired {
  application: string
  /** Its destination; null if that Swarm could not be reached to read its id. */
  clusterId: string | null
  /** The releases in its last plan; null if it has none. */
  releases: readonly string[] | null
}

/** @param owner the application in the release's newest stamp; null if it is not this controller's */
export const classifyRelease = (place: Place, owner: string | null, desired: readonly Desired[]): ReleaseClass => {
  const name = place.release.toLowerCase()
  const declares = desired.some((one) => one.clusterId === place.clusterId && one.releases?.some((each) => each.toLowerCase() === name))
  if (declares) return 'declared'
  if (owner === null) return 'unmanaged'
  // An application without a plan may be about to take the release over, whatever its stamp.
  if (desired.some((one) => (one.clusterId ?? place.clusterId) === place.clusterId && one.releases === null)) return 'unknown'
  const application = desired.find((one) => one.application === owner)
  if (application === undefined) return 'departed'
  if (application.clusterId === null) return 'unknown'
  return application.clusterId === place.clusterId ? 'orphaned' : 'moved'
}
