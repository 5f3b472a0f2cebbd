/** Drift: whether the live objects still match what the current revision deployed. It is independent of sync and health. */
import { adoptionNotes, differsFromGit } from './adoption.ts'
import type { BoundClaim } from './claims.ts'
import type { Change } from './diff/changes.ts'
import { rolledBackText, serviceChanges, wasRolledBack } from './diff/compare.ts'
import { labelsIn, nameIn, type Observed, type Listing, type LiveNetwork, type LiveObject } from './diff/observed.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import type { Manifest } from './manifest.ts'
import type { SwarmKind } from '../../model/swarm/names.ts'
import { namespaceLabel, uidLabel } from './objects/stamp.ts'
import { specUses } from './sweep/wanted.ts'
import { isSuperseded } from './objects/versions.ts'
import { withoutScheduledRuns } from './role.ts'

/** `other-content`: an adopted secret differs from git. No sync corrects that, because either side may be the right one. */
export type DriftKind = 'modified' | 'missing' | 'unexpected' | 'rolled-back' | 'other-content'

export interface DriftEntry {
  kind: SwarmKind
  name: string
  drift: DriftKind
  changes: Change[]
  /** One readable sentence. */
  why: string
}

/** A release without a revision has deployed nothing, so its drift is `none`. */
export interface Drift {
  state: 'none' | 'detected' | 'unknown'
  entries: DriftEntry[]
  /** What could not be determined, and why; empty unless the state is `unknown`. */
  unknown: string[]
}

export interface DriftInput {
  release: string
  uid: string
  /** The objects that the current revision declares, each with its Swarm id if known. */
  claims: readonly BoundClaim[]
  /** The current revision's manifest; null if it has another format. */
  manifest: Manifest | null
  observed: Observed
  /** The ids of the objects that git dropped and that wait for their prune, or that it declares again. They are no drift. */
  expected?: readonly string[]
  /** Makes a live service and its recorded spec comparable, by masking the live secrets as the manifest does. */
  comparable: (service: string, seen: JsonMap, recorded: JsonMap) => { seen: JsonMap; recorded: JsonMap }
  networkName: (id: string) => string
}

const lists = { service: 'services', network: 'networks', config: 'configs', secret: 'secrets' } as const
type ListedKind = keyof typeof lists
const kinds = Object.keys(lists) as ListedKind[]

export const noDrift: Drift = { state: 'none', entries: [], unknown: [] }

interface LiveEntry {
  id: string
  name: string
  labels: JsonMap
  object: LiveObject
}

const liveEntriesOf = (observed: Observed, kind: ListedKind): LiveEntry[] | null => {
  const seen: Listing<LiveObject | LiveNetwork> = observed[lists[kind]]
  if (!seen.ok) return null
  return seen.list.map((one) => {
    const object: LiveObject = 'Spec' in one && 'ID' in one ? (one as LiveObject) : { ID: (one as LiveNetwork).Id, Spec: one as JsonMap }
    return { id: object.ID, name: nameIn(object.Spec), labels: labelsIn(object.Spec), object }
  })
}

/**
 * If any kind could not be listed, the drift is unknown. The content of a config or secret is immutable, so only an adopted secret can
 * have its recorded id and other content.
 */
export const driftOf = (input: DriftInput): Drift => {
  const unknown: string[] = []
  const entries = kinds.flatMap((kind) => {
    const liveEntries = liveEntriesOf(input.observed, kind)
    if (liveEntries !== null) return driftOfKind(kind, liveEntries, input)
    unknown.push(`the ${lists[kind]} could not be listed`)
    return []
  })
  if (input.manifest === null) unknown.push('the current revision records its services in a format that this version cannot read')
  return { state: unknown.length > 0 ? 'unknown' : entries.length > 0 ? 'detected' : 'none', entries, unknown }
}

const driftOfKind = (kind: ListedKind, liveEntries: readonly LiveEntry[], input: DriftInput): DriftEntry[] => {
  const declared = input.claims.filter((claim) => claim.kind === kind)
  const entry = (name: string, drift: DriftKind, why: string, changes: Change[] = []): DriftEntry => ({ kind, name, drift, changes, why })
  const found = declared.flatMap((claim): DriftEntry[] => {
    const one = liveEntries.find((each) => each.name === claim.name)
    if (one === undefined) return [entry(claim.name, 'missing', 'was created but no longer exists')]
    // An adopted network has no ownership labels.
    const isLabelled = one.labels[uidLabel] === input.uid || (kind === 'network' && one.id === claim.object)
    if ((claim.object !== null && one.id !== claim.object) || !isLabelled)
      return [entry(claim.name, 'modified', 'was replaced by a different object with the same name')]
    if (kind === 'secret' && differsFromGit(one.object.Spec)) return [entry(claim.name, 'other-content', adoptionNotes.otherSecret)]
    if (kind !== 'service') return []
    return driftOfService(one.object, claim.name, input, entry)
  })
  const names = new Set(declared.map((claim) => claim.name))
  const services = input.observed.services.ok ? input.observed.services.list : []
  const isForRollback = ({ id, name }: LiveEntry): boolean => services.some((one) => specUses(one.PreviousSpec, { kind, id, name }))
  const unexpected = liveEntries
    .filter((one) => !isSuperseded(declared, kind, one.name))
    .filter((one) => !names.has(one.name) && (one.labels[uidLabel] === input.uid || one.labels[namespaceLabel] === input.release))
    .filter((one) => !isForRollback(one) && !input.expected?.includes(one.id))
    .map((one) =>
      entry(
        one.name,
        'unexpected',
        one.labels[uidLabel] === input.uid
          ? 'created by the release, but not declared in its current revision'
          : "labelled with this release's name, but no record shows that the release created it",
      ),
    )
  return [...found, ...unexpected]
}

const driftOfService = (
  one: LiveObject,
  name: string,
  { manifest, comparable, networkName }: DriftInput,
  entry: (name: string, drift: DriftKind, why: string, changes?: Change[]) => DriftEntry,
): DriftEntry[] => {
  const declared = manifest?.services.get(name)
  if (declared === undefined) return []
  const { seen, recorded } = comparable(name, one.Spec, declared)
  const changes = withoutScheduledRuns(recorded, serviceChanges(seen, recorded, networkName))
  if (changes.length === 0) return []
  // Drift reads from deployed to live, the reverse of a plan.
  const turned = changes.map(({ field, from, to }) => ({ field, from: to, to: from }))
  return wasRolledBack(one)
    ? [entry(name, 'rolled-back', rolledBackText(one), turned)]
    : [entry(name, 'modified', 'modified outside Leasehold', turned)]
}
