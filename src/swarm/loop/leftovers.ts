/** The recorded releases on one Swarm that are not declared there. They are derived from each snapshot, and only reported here. */
import { namespacesOn } from './namespaces.ts'
import { controllerOf, parseStamp } from '../../model/swarm/owner.ts'
import { classifyRelease, type Desired } from '../model/places.ts'
import { applicationBehind } from './ownership.ts'
import type { Snapshot } from './snapshots.ts'
import { unstampedOf } from '../controller/claim.ts'
import type { LeftoversView, LeftView, UnclaimedView } from './service.ts'

export const leftoversOf = (
  swarm: string,
  clusterId: string,
  controllerId: string,
  snapshot: Snapshot,
  desired: readonly Desired[],
  lookedAt: number,
): LeftoversView => {
  const nothing = { swarm, clusterId, lookedAt, left: [], unclaimed: [], unmanaged: [], poison: [] }
  if (snapshot.records.kind !== 'read') return { ...nothing, unknown: snapshot.records.error }
  const { releases, poison } = snapshot.records.records
  const left: LeftView[] = []
  const unclaimed: UnclaimedView[] = []
  const unmanaged: { release: string; controller: string | null }[] = []
  for (const one of releases) {
    const owner = applicationBehind(one, controllerId)
    const standing = classifyRelease({ clusterId, release: one.release }, owner, desired)
    if (standing === 'declared') {
      const by = desired.find(
        (each) => each.clusterId === clusterId && each.releases?.some((name) => name.toLowerCase() === one.release.toLowerCase()),
      )
      if (by === undefined) continue
      const { revisions, fingerprint } = unstampedOf(clusterId, by.application, one)
      if (owner !== null && revisions.length === 0) continue
      unclaimed.push({
        release: one.release,
        application: by.application,
        controller: controllerOf(parseStamp(one.stamp ?? one.head?.state.stamp)?.owner ?? ''),
        unstamped: revisions.map(({ number }) => number),
        fingerprint: revisions.length === 0 ? null : fingerprint,
      })
    } else if (standing === 'unmanaged')
      unmanaged.push({ release: one.release, controller: controllerOf(parseStamp(one.stamp)?.owner ?? '') })
    else if (standing !== 'unknown' && owner !== null)
      left.push({ reason: standing, release: one.release, uid: one.uid, application: owner })
  }
  const recorded = new Set(releases.map((one) => one.release.toLowerCase()))
  for (const name of namespacesOn(snapshot.observation))
    if (!recorded.has(name.toLowerCase())) unmanaged.push({ release: name, controller: null })
  return { ...nothing, unknown: null, left, unclaimed, unmanaged, poison: poison.map(({ name, code, why }) => ({ name, code, why })) }
}
