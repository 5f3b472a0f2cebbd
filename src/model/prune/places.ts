/**
 * Several Swarms: a release is one by the Swarm's own id and its name, never by what a configuration calls the Swarm (prune R76, 7.2). Two names for one
 * Swarm, and two applications for one release, are told and not obeyed.
 */
export interface Place {
  clusterId: string
  release: string
}

/** Names one release on one Swarm; a Swarm compares names without case (prune R80). */
export const placeKey = ({ clusterId, release }: Place): string => `${clusterId}/${release.toLowerCase()}`

export interface DeclaredRelease extends Place {
  application: string
}

/** A release that several applications declare: none of them may have it (prune R69). */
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

/** Names of one Swarm that were found to be the same: an error of the configuration (prune 7.2). */
export const sameSwarm = (found: readonly { name: string; clusterId: string }[]): { clusterId: string; names: string[] }[] =>
  [...Map.groupBy(found, (one) => one.clusterId)].flatMap(([clusterId, group]) =>
    group.length < 2 ? [] : [{ clusterId, names: group.map((one) => one.name).toSorted() }],
  )

/**
 * What a release on record is to this controller's app set.
 * - `declared`: an application of the set declares it, here. That outranks any stamp (prune R16).
 * - `orphaned`: its application is in the set, has this Swarm as its destination, and declares it no more (prune R72).
 * - `moved`: its application is in the set and goes to another Swarm now (prune R77).
 * - `departed`: its application is not in the set (prune R15).
 * - `unmanaged`: it is no application's of this controller (prune R7).
 * - `unknown`: its application never planned, or its Swarm could not be told: nothing follows (prune R20, R30).
 */
export type ReleaseStanding = 'declared' | 'orphaned' | 'moved' | 'departed' | 'unmanaged' | 'unknown'

export interface Desired {
  application: string
  /** Where its releases go; null: that Swarm could not be reached to say who it is. */
  clusterId: string | null
  /** What its last plan declared; null: it never had one. */
  releases: readonly string[] | null
}

/** @param owner the application by the release's newest stamp; null: it is none of this controller's */
export const standingOfRelease = (place: Place, owner: string | null, desired: readonly Desired[]): ReleaseStanding => {
  const name = place.release.toLowerCase()
  const declares = desired.some((one) => one.clusterId === place.clusterId && one.releases?.some((each) => each.toLowerCase() === name))
  if (declares) return 'declared'
  if (owner === null) return 'unmanaged'
  // One that has not planned yet may be about to take it over, whatever its stamp (prune R20, R23).
  if (desired.some((one) => (one.clusterId ?? place.clusterId) === place.clusterId && one.releases === null)) return 'unknown'
  const application = desired.find((one) => one.application === owner)
  if (application === undefined) return 'departed'
  if (application.clusterId === null) return 'unknown'
  return application.clusterId === place.clusterId ? 'orphaned' : 'moved'
}
