/**
 * A release that is stamped with one application and declared by another is being handed over, and is not pruned. Only the next deploy
 * rewrites the stamp, so with manual sync it may name the old application indefinitely.
 */
import { placeKey, type DeclaredRelease } from '../places.ts'
import type { Place } from '../../../model/swarm/stored.ts'

export type Handover =
  /** No application declares it. */
  | { kind: 'undeclared' }
  /** The stamped application declares it, or it has no stamp of this controller. */
  | { kind: 'kept'; by: string }
  /** The next deploy of `to` rewrites the stamp: at its next reconciliation or manual sync. */
  | { kind: 'pending'; from: string; to: string; restampedBy: 'next-pass' | 'person'; why: string }
  /** Several applications declare it, so none may change it. */
  | { kind: 'contested'; applications: readonly string[]; why: string }

/**
 * @param stamped the application in its newest stamp; null if it is not this controller's
 * @param automated whether an application syncs automatically
 */
export const handoverOf = (
  place: Place,
  stamped: string | null,
  declared: readonly DeclaredRelease[],
  automated: (application: string) => boolean,
): Handover => {
  const key = placeKey(place)
  const applications = [...new Set(declared.filter((one) => placeKey(one) === key).map((one) => one.application))].toSorted()
  const [to] = applications
  if (to === undefined) return { kind: 'undeclared' }
  if (applications.length > 1) {
    const why = `${applications.join(' and ')} declare ${place.release}, so it is not pruned`
    return { kind: 'contested', applications, why }
  }
  if (stamped === null || to === stamped) return { kind: 'kept', by: to }
  const restampedBy = automated(to) ? 'next-pass' : 'person'
  const when =
    restampedBy === 'next-pass'
      ? `the next reconciliation of ${to} updates its ownership labels`
      : `a sync of ${to} updates its ownership labels`
  return { kind: 'pending', from: stamped, to, restampedBy, why: `${to} declares it, but it is labelled as owned by ${stamped}: ${when}` }
}
