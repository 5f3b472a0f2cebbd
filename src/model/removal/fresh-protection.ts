/** The last check of an orphan before its deletion: someone may have changed it since the listing. */
import { sha256 } from '../../lib/sha256.ts'
import { withoutSavedLabel } from '../keeping/explicit-label.ts'
import type { Power } from '../keeping/record.ts'

/** A missing field is one that the provider's reads do not show, so the listing's value still applies. */
export interface FreshlyRead {
  labels?: Readonly<Record<string, string>> | null
  name?: string
  attachedTo?: readonly string[]
  providerState?: string
  power?: Power
  existence?: 'exists' | 'going' | 'gone'
}

/** What the sweep saw of one resource. It is kept for ever, so names and labels, which may hold secrets, are stored as hashes. */
export interface SweepSnapshot {
  location: string
  kind: string
  nativeId: string
  nameHash: string
  labelsHash: string
  attachedTo: readonly string[]
  /** The provider's state, such as `stopped`. Only a machine has it, because its deletion changes the others'. Older versions stored none. */
  state?: string
  /** Set if `state` does not show it. */
  power?: Power
}

/** Ignores the saved label, because Leasehold writes it during a removal. */
export const labelsHash = (labels: Readonly<Record<string, string>> | null): string =>
  sha256(
    labels === null ? 'unreadable' : JSON.stringify(Object.entries(withoutSavedLabel(labels)).toSorted(([a], [b]) => (a < b ? -1 : 1))),
  )

export const snapshotOf = (seen: {
  resource: Pick<SweepSnapshot, 'location' | 'kind' | 'nativeId'>
  name: string
  labels: Readonly<Record<string, string>> | null
  attachedTo: readonly string[]
}): SweepSnapshot => ({
  location: seen.resource.location,
  kind: seen.resource.kind,
  nativeId: seen.resource.nativeId,
  nameHash: sha256(seen.name),
  labelsHash: labelsHash(seen.labels),
  attachedTo: [...seen.attachedTo],
})

/** How the resource differs from the sweep's snapshot; null if it does not. Whoever changed it may have begun to use it. */
export const changedSince = (then: SweepSnapshot, found: FreshlyRead): string | null => {
  if (found.labels !== undefined && labelsHash(found.labels) !== then.labelsHash) return 'its labels or tags have changed'
  if (found.name !== undefined && sha256(found.name) !== then.nameHash) return 'its name has changed'
  if (then.state !== undefined && found.existence === 'exists' && found.providerState !== then.state)
    return `its state has changed from ${then.state} to ${found.providerState}`
  if (then.power !== undefined && found.power !== undefined && found.power !== then.power)
    return `its state has changed from ${then.power} to ${found.power}`
  // A lost attachment is no change: its own group may be partly deleted by now.
  const attached = found.attachedTo?.find((one) => !then.attachedTo.includes(one))
  return attached === undefined ? null : `it has been attached to ${attached}`
}
