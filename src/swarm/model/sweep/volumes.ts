/**
 * Decides which volumes may be deleted with their release. Docker protects a volume only while a container exists, not for a service that
 * is scaled to zero, so every service spec is checked. Ownership needs both a recorded mount and the ownership label; a volume with only
 * one of them is reported.
 *
 * It runs before the nodes are contacted, and again with each node's own data.
 */
import type { Read } from './facts.ts'

/** Deleting a volume is irreversible, so the opt-in alone is not enough. */
export type VolumePolicy =
  | { kind: 'off' }
  /** An operator confirmed the deletion of this release's volumes. */
  | { kind: 'confirmed' }
  /** Automatic, once the release has been undeclared for this long. */
  | { kind: 'after'; minAgeMs: number }

export interface VolumeFacts {
  release: string
  /** The release's uid. */
  uid: string
  name: string
  /** Whether a verified record of the release shows that its services mount the volume. */
  recorded: Read<boolean>
  /** Its uid and stack labels on that node. A volume that existed before has neither. */
  labels: Read<{ uid: string | null; stack: string | null }>
  /** The services of other releases whose specs mount it. */
  services: Read<readonly string[]>
  /** On that node: the containers that list the mount, and the Engine's reference count, or null if it has none. */
  containers: Read<{ mounting: readonly string[]; counted: number | null }>
  policy: VolumePolicy
  /** The ms since the release was first seen undeclared. */
  undeclaredForMs: number
}

export type VolumeVerdict =
  | { kind: 'delete' }
  /** The evidence conflicts, which needs manual review. */
  | { kind: 'report'; why: string }
  /** The volume is kept. */
  | { kind: 'spared'; code: 'off' | 'stranger' | 'shared' | 'in-use'; why: string }
  /** Blocked for now, and retried later. */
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
    if (mounting.length > 0)
      return {
        kind: 'spared',
        code: 'in-use',
        why: `${mounting.join(', ')} mount ${name}; if they have stopped and are not needed, run "docker rm ${mounting.join(' ')}" on that node`,
      }
    if (counted !== null && counted > 0)
      return { kind: 'report', why: `the Engine counts ${counted} containers that use ${name}, but lists none` }
  }
  if (unread !== undefined && !unread.read) return { kind: 'held', why: `${name} could not be inspected: ${unread.why}` }
  if (!recorded.read || !labels.read) return { kind: 'held', why: `${name} could not be inspected` }
  const hasLabel = labels.value.uid === uid
  if (!hasLabel && labels.value.uid !== null) return { kind: 'spared', code: 'stranger', why: `${name} was created by another release` }
  if (hasLabel && !recorded.value)
    return { kind: 'report', why: `${name} has the label of ${release}, but no record shows that the release mounts it` }
  if (!hasLabel && recorded.value)
    return {
      kind: 'report',
      why: `${release} mounts ${name}, but the volume already existed and no record shows that the release created it`,
    }
  if (!hasLabel) {
    return labels.value.stack === release
      ? { kind: 'report', why: `${name} has only the stack label of ${release}, which does not prove ownership` }
      : { kind: 'spared', code: 'stranger', why: `no record shows that ${release} created ${name}` }
  }
  if (policy.kind === 'after' && !(undeclaredForMs >= policy.minAgeMs))
    return { kind: 'held', why: `volumes are deleted only after the release has been undeclared for ${policy.minAgeMs / 1000} s` }
  return { kind: 'delete' }
}
