/**
 * The ownership labels that every object of a release is created with. They contain only immutable values, because networks and volumes
 * cannot be relabelled. The release's current owner is in its record.
 */
import { sha256 } from '../../../lib/sha256.ts'
import type { SwarmKind } from '../../../model/swarm/names.ts'
import type { Labels } from './types.ts'

export const namespaceLabel = 'com.docker.stack.namespace'
export const imageLabel = 'com.docker.stack.image'
export const uidLabel = 'leasehold.uid'
export const claimLabel = 'leasehold.claim'
/** Prune deletes a config or secret only with this label: this controller created it, or adopted a config whose content equals git's. */
export const createdLabel = 'leasehold.created'

/** On secrets only: the keyed digest of the content, written in the call that creates the secret, or that compares an adopted one. */
export const contentLabel = 'leasehold.content'

/** Users may not set these labels, because Leasehold and Docker track ownership with them. */
const reservedPrefixes = ['leasehold.', 'leasehold_', 'com.docker.stack.'] as const
export const isReserved = (label: string): boolean => reservedPrefixes.some((one) => label.toLowerCase().startsWith(one))

export interface Stamp {
  /** The release's permanent random id. */
  uid: string
}

/** Identifies one object of one release. It is the same in every revision, so that the label never causes a task restart. */
export const claimId = (uid: string, kind: SwarmKind, name: string): string => sha256(JSON.stringify([uid, kind, name])).slice(0, 24)

/** With a null stamp, adds only the stack label, as `docker stack deploy` does. */
export const stamped = (labels: Labels | undefined, release: string, stamp: Stamp | null, kind: SwarmKind, name: string): Labels => ({
  ...labels,
  [namespaceLabel]: release,
  ...(stamp && { [uidLabel]: stamp.uid, [claimLabel]: claimId(stamp.uid, kind, name) }),
  ...(stamp && (kind === 'config' || kind === 'secret') ? { [createdLabel]: 'true' } : {}),
})
