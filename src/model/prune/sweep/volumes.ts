/**
 * Which volumes of a release that goes may go with it (prune R44, R53, R54; case A7). Docker refuses only while a container is there, and says nothing of a
 * service that is scaled to zero: so every service's spec is asked. Named by its mounts on record and by our label; by one of both it is reported.
 *
 * Asked before the nodes are, and again on each node with what that node sees.
 */
import type { Read } from './facts.ts'

/** Volumes are gone for ever: the opt-in alone is not enough (prune R44; 7.1). */
export type VolumePolicy =
  | { kind: 'off' }
  /** A person confirmed the volumes of just this release. */
  | { kind: 'confirmed' }
  /** Without being asked, once the release has been undeclared for so long. */
  | { kind: 'after'; minAgeMs: number }

export interface VolumeFacts {
  release: string
  /** Of the release. */
  uid: string
  name: string
  /** Whether a verified record of the release says that its services mount it. */
  recorded: Read<boolean>
  /** Its labels on that node: the uid, and the stack (docker facts 3.1). Volumes that were there before carry none. */
  labels: Read<{ uid: string | null; stack: string | null }>
  /** Names of services of other releases whose specs mount it (prune R53). */
  services: Read<readonly string[]>
  /** On that node: the containers that mount it by their own word, and how many its Engine counts; null: it does not count. */
  containers: Read<{ mounting: readonly string[]; counted: number | null }>
  policy: VolumePolicy
  /** ms since the release was first seen to be declared by nobody. */
  undeclaredForMs: number
}

export type VolumeVerdict =
  | { kind: 'delete' }
  /** It is a person's to look at: one fact says ours, and the other does not. */
  | { kind: 'report'; why: string }
  /** It stays. */
  | { kind: 'spared'; code: 'off' | 'stranger' | 'shared' | 'in-use'; why: string }
  /** Not now: it is asked again. */
  | { kind: 'held'; why: string }

export const volumeVerdict = (facts: VolumeFacts): VolumeVerdict => {
  const { release, uid, name, recorded, labels, services, containers, policy, undeclaredForMs } = facts
  if (policy.kind === 'off') return { kind: 'spared', code: 'off', why: 'volume pruning is not enabled' }
  const unread = [recorded, labels, services, containers].find((one) => !one.read)
  if (services.read && services.value.length > 0)
    return { kind: 'spared', code: 'shared', why: `${name} is in the spec of ${services.value.join(', ')}` }
  if (containers.read) {
    const { mounting, counted } = containers.value
    if (mounting.length > 0 && counted === 0)
      return { kind: 'report', why: `${mounting.join(', ')} mount ${name}, although the Engine reports no references to it` }
    if (mounting.length > 0) return { kind: 'spared', code: 'in-use', why: `${mounting.join(', ')} mount ${name}` }
    if (counted !== null && counted > 0)
      return { kind: 'report', why: `the Engine counts ${counted} containers that use ${name}, but lists none` }
  }
  if (unread !== undefined && !unread.read) return { kind: 'held', why: `${name} could not be inspected: ${unread.why}` }
  if (!recorded.read || !labels.read) return { kind: 'held', why: `${name} could not be inspected` }
  const ours = labels.value.uid === uid
  if (!ours && labels.value.uid !== null) return { kind: 'spared', code: 'stranger', why: `${name} was created by another release` }
  if (ours && !recorded.value)
    return { kind: 'report', why: `${name} has the label of ${release}, but no record shows that the release mounts it` }
  if (!ours && recorded.value)
    return {
      kind: 'report',
      why: `${release} mounts ${name}, but the volume already existed and no record shows that the release created it`,
    }
  if (!ours) {
    return labels.value.stack === release
      ? { kind: 'report', why: `${name} has only the stack label of ${release}, which does not prove ownership` }
      : { kind: 'spared', code: 'stranger', why: `no record shows that ${release} created ${name}` }
  }
  if (policy.kind === 'after' && !(undeclaredForMs >= policy.minAgeMs))
    return { kind: 'held', why: `volumes are deleted only after the release has been undeclared for ${policy.minAgeMs / 1000} s` }
  return { kind: 'delete' }
}
