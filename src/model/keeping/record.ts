/** What a create attempt records for the keep rule. */
import type { Identity } from '../removal/identity.ts'
import { explicitKeepLabels, plainKey } from './explicit-label.ts'

/** What Leasehold asked for when it created a group. A sign is a difference from this. */
export interface Requested {
  /** The `plainKey` of each explicit keep label that a lease, fleet or backend asked for. `all`: nobody can add a label later. */
  keepLabels: readonly string[] | 'all'
  /** The kinds of disks and addresses that were set to be deleted with the machine. */
  cascadeKinds: readonly string[]
  /** The `plainKey` of each explicit keep annotation that the backend asked for. */
  keepAnnotations?: readonly string[]
  /** The machine's backstop reads its labels, and obeys an explicit keep label. */
  obeysLabel?: true
  /** The epoch in the signed tag. A create that is repeated after a restart must send the same tag. */
  epoch?: number
  /** The request is unknown: a sweep recorded the group after a restore, because it is newer than the backup. */
  isNewerThanBackup?: true
  /** Of such a group: its label chose its project. Otherwise it may belong to any project of its account. */
  isProjectLabelled?: true
  /** The longest `visibilitySeconds` that the attempt has seen. Lowering the setting must not shorten its proof of absence. */
  visibilitySeconds?: number
}

export interface RequestFacts {
  /** Of the lease or fleet. */
  labels: Readonly<Record<string, string>>
  /** The backend's settings. */
  config: Readonly<Record<string, unknown>>
  hasFixedLabels: boolean
  cascadeKinds: readonly string[]
}

export const requestedOf = ({ labels, config, hasFixedLabels, cascadeKinds }: RequestFacts): Requested => {
  const tags = (config['tags'] ?? {}) as Record<string, string>
  // A lease's label replaces the backend's tag with the same key, whatever its case.
  const merged = [...Object.entries(tags), ...Object.entries(labels)].map(([key, value]): [string, string] => [key.toLowerCase(), value])
  const overlay = config['podOverlay'] as { metadata?: { annotations?: Record<string, unknown> } } | null | undefined
  const annotations = Object.entries(overlay?.metadata?.annotations ?? {}).map(([key, value]): [string, string] => [key, String(value)])
  const keepAnnotations = explicitKeepLabels(Object.fromEntries(annotations)).map(plainKey)
  return {
    keepLabels: hasFixedLabels ? 'all' : explicitKeepLabels(Object.fromEntries(merged)).map(plainKey),
    cascadeKinds,
    ...(keepAnnotations.length === 0 ? {} : { keepAnnotations }),
  }
}

/** A member other than the machine, whose id is recorded. */
export interface RecordedCompanion<R extends Identity = Identity> {
  resource: R
  /** It is known to have been set to be deleted with the machine. */
  cascade: boolean
  /** Leasehold has tried to write the saved label on it. */
  isSaved?: true
  /** When the saved label was first known to be on it, in ms. */
  labelledAt?: number
}

export type Power = 'running' | 'stopped'
/** Of an orphan's machine. `restarted`: it was seen stopped, and later running. */
export type PowerHistory = 'stopped' | 'restarted' | null

export const nextPowerHistory = (before: PowerHistory, seen: Power | undefined): PowerHistory => {
  if (before === null) return seen === 'stopped' ? 'stopped' : null
  return seen === 'running' ? 'restarted' : before
}

/** An operator's decision to delete a group despite these signs. */
export interface Discard {
  /** The `signKey` of each, and the `lostTagKey` of each waived ownership tag. */
  signs: readonly string[]
  /** In ms. Like a plan's approval it expires, so that it cannot apply to a sign that someone sets again much later. */
  until: number
}

export interface KeepingRecord {
  requested: Requested
  companions: readonly RecordedCompanion[]
  power: PowerHistory
  discard: Discard | null
  /** Its machine was seen ready. */
  hasBooted?: boolean
  /** The backend's `scratchLabel`. */
  scratchLabel?: string | undefined
  /** The setting `sweeps.policyLabels`. */
  policyLabels?: readonly string[] | undefined
}

/** The native ids of the companions that count as saved if they are found without their machine. */
export const possibleSurvivors = ({
  requested,
  companions,
}: Pick<KeepingRecord, 'companions'> & { requested: Requested | null }): string[] =>
  companions
    .filter(({ resource, cascade, isSaved }) => isSaved || (cascade && requested?.cascadeKinds.includes(resource.kind)))
    .map(({ resource }) => resource.nativeId)
