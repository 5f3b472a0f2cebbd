/**
 * A release whose stamp names one application and that another one declares: handed over, not left behind (prune R23, case C10). The stamp is written anew
 * by the next deploy alone, so it may say the old name for as long as a person does not sync a manual application.
 */
import { placeKey, type DeclaredRelease, type Place } from '../places.ts'

export type Handover =
  /** Nobody declares it. */
  | { kind: 'undeclared' }
  /** The one that its stamp names declares it, or it carries no stamp of ours that could be another's (prune R9). */
  | { kind: 'kept'; by: string }
  /** Restamped by the next deploy of `to`: in its next pass, or once a person asks for it. */
  | { kind: 'pending'; from: string; to: string; restampedBy: 'next-pass' | 'person'; why: string }
  /** Several declare it: none of them may have it (prune R69). */
  | { kind: 'contested'; applications: readonly string[]; why: string }

/**
 * @param stamped the application by its newest stamp; null: none of this controller's
 * @param automated whether an application writes without being asked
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
