/**
 * Computes the changes that make a Swarm match a release. The plan is shown before anything is done, and an apply is based on it. It never
 * authorizes a deletion: a `delete` entry is only a candidate, which a sweep must verify.
 */
import { adoptHint, adoptionNotes, isAdoptable, isLeftover, labelsFor, staysProtected } from '../adoption.ts'
import type { SwarmKind } from '../../../model/swarm/names.ts'
import { createdLabel, namespaceLabel, uidLabel } from '../objects/stamp.ts'
import type { Labels, ReleaseObjects } from '../objects/types.ts'
import { byText } from '../compose/shapes.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import type { Change } from './changes.ts'
import { type Compared, compareConfig, compareNetwork, compareSecret, rolledBackText, serviceChanges, wasRolledBack } from './compare.ts'
import { labelsIn, nameIn, type Observed, type Listing, type LiveNetwork, type LiveObject } from './observed.ts'
import { restartsTasks, whyRejected } from './service-write.ts'
import { restartOf, withoutScheduledRuns } from '../role.ts'
import type { ListedKind } from '../../../model/swarm/stored.ts'

export type PlannedKind = SwarmKind

/**
 * - `adopt`: an object of a manually deployed stack joins the release and keeps its id.
 * - `blocked`: Swarm would reject or ignore the declared state, as `why` explains. Nothing is written.
 * - `taken`: an object outside this release has the name. It is never modified.
 * - `unmanaged`: it has the release's stack label, but no record shows that this controller created it. It is never modified.
 * - `rolled-back`: the Swarm rolled the service back from exactly the declared spec, which is not applied again.
 * - `kept`: no longer declared and not deleted: a volume, or an object that a rollback needs.
 * - `unknown`: its kind could not be listed, or its state cannot be determined.
 */
export type PlanAction =
  | 'create'
  | 'update'
  | 'adopt'
  | 'unchanged'
  | 'delete'
  | 'blocked'
  | 'taken'
  | 'rolled-back'
  | 'unmanaged'
  | 'kept'
  | 'unknown'

export interface PlanEntry {
  kind: PlannedKind
  name: string
  action: PlanAction
  /** The live object's id; null if it is absent or unknown. */
  id: string | null
  /** The version that was read, on which an update is conditional. Null if the object has none or is absent. */
  version: number | null
  changes: Change[]
  why: string | null
  /** An apply may replace the running tasks of this service. */
  restarts?: true
  /** It is `taken`, and `adopt: true` would take it over. */
  isAdoptable?: true
  /** It is undeclared, but prune never deletes an adopted secret of a declared release. */
  isAdoptedSecret?: true
}

/** Whether an apply would write the entry. Volumes are created by the nodes. */
export const isWriting = ({ kind, action }: PlanEntry): boolean => kind !== 'volume' && ['create', 'update', 'adopt'].includes(action)

export interface ReleasePlan {
  release: string
  entries: PlanEntry[]
  /** External networks, configs and secrets that the Swarm does not have. */
  missing: { kind: ListedKind; name: string }[]
  /** Kinds that could not be listed. */
  unknown: { kind: ListedKind; why: string }[]
}

export const networksToCreate = ({ networks }: ReleaseObjects, { entries }: ReleasePlan): ReleaseObjects['networks'] =>
  networks.filter(({ Name }) => entries.some((one) => one.kind === 'network' && one.name === Name && one.action === 'create'))

/** What a release's records add to the Engine's listings. */
export interface OnRecord {
  /** For each claimed volume, whether its deploy finished or only began. Null if the records could not be read. */
  volumes: ReadonlyMap<string, 'made' | 'begun'> | null
  /** The Swarm's id of the object that was created under that name; null if unknown. */
  objectId: (kind: ListedKind, name: string) => string | null
  /** Whether the Swarm has any record, valid or not, of the release with this uid. */
  hasRecords: (uid: string) => boolean
  /** The keyed digest of a secret's last recorded content. */
  secretDigest: (name: string) => string | undefined
  /** Whether exactly the declared spec was already applied to the service. */
  wasPushed: (service: string, seen: LiveObject) => boolean
  /** Resolves the id of a network that is not among the observed ones. */
  networkName: (id: string) => string
}

/** A null `uid` means that the release has no records yet, so it owns no live object. */
export const planRelease = (wanted: ReleaseObjects, observed: Observed, uid: string | null, record?: OnRecord): ReleasePlan => {
  const names = new Map(observed.networks.ok ? observed.networks.list.map((one) => [one.Id, one.Name]) : [])
  const nameOf = (id: string): string => names.get(id) ?? record?.networkName(id) ?? id
  const about: ReleaseContext = {
    release: wanted.release,
    adopt: wanted.adopt === true,
    uid,
    hasRecords: record?.hasRecords ?? (() => true),
    objectId: record?.objectId ?? (() => null),
  }
  const networks = asObjects(observed.networks)
  const versionable = new Set(wanted.versionable?.flatMap(({ kind, name }) => (kind === 'secret' ? [name] : [])))
  const checked = (entry: PlanEntry): PlanEntry => {
    const want = isWriting(entry) ? wanted.services.find(({ Name }) => Name === entry.name) : undefined
    if (want === undefined) return entry
    const live = observed.services.ok ? observed.services.list.find(({ ID }) => ID === entry.id) : undefined
    const why = whyRejected(want, live, observed)
    if (why !== null) return { ...entry, action: 'blocked', why }
    if (live === undefined || !restartsTasks(live, want as unknown as JsonMap, observed, nameOf)) return entry
    return { ...entry, restarts: true, why: restartOf(live.Spec) === 'job' ? 'the job runs again' : entry.why }
  }
  const entries = [
    ...entriesOf('network', wanted.networks, networks, about, (want, { Spec }) => compareNetwork(want, Spec)),
    ...entriesOf('config', wanted.configs, observed.configs, about, (want, { Spec }) => compareConfig(want, Spec)),
    ...entriesOf('secret', wanted.secrets, observed.secrets, about, (want, { Spec }) =>
      compareSecret(want, Spec, record?.secretDigest(want.Name), versionable.has(want.Name)),
    ),
    ...entriesOf('service', wanted.services, observed.services, about, (want, seen) => {
      const declared = want as unknown as JsonMap
      const all = serviceChanges(seen.Spec, declared, nameOf)
      const wasPushed = all.length > 0 && record?.wasPushed(want.Name, seen) === true
      const changes = wasPushed && withoutScheduledRuns(declared, all).length === 0 ? [] : all
      const back = wasRolledBack(seen) && wasPushed
      return back ? { changes, why: rolledBackText(seen), refusal: 'rolled-back' } : { changes, why: null }
    }).map(checked),
  ]
  const adopting = entries.some(({ action }) => action === 'adopt')
  if (record !== undefined) entries.push(...volumeEntries(wanted, record.volumes, adopting))
  const lists = { network: networks, config: observed.configs, secret: observed.secrets, service: observed.services } as const
  const unknown = (Object.keys(lists) as ListedKind[]).flatMap((kind) => {
    const list = lists[kind]
    return list.ok ? [] : [{ kind, why: list.why }]
  })
  const missing = (['network', 'config', 'secret'] as const).flatMap((kind) => {
    const list = lists[kind]
    // Services cannot use a node-local network.
    const there = new Set(list.ok ? list.list.filter(({ Spec }) => Spec['Scope'] !== 'local').map(({ Spec }) => Spec['Name']) : [])
    return list.ok
      ? wanted.external[`${kind}s`].filter((name) => !there.has(name) && !nodeNetworks.has(name)).map((name) => ({ kind, name }))
      : []
  })
  return { release: wanted.release, entries, missing, unknown }
}

/** Predefined on every node. */
const nodeNetworks: ReadonlySet<string> = new Set(['host', 'bridge', 'none'])

interface ReleaseContext {
  release: string
  adopt: boolean
  uid: string | null
  objectId: OnRecord['objectId']
  hasRecords: OnRecord['hasRecords']
}
/** A node creates a volume when it first needs it. A manager cannot list other nodes' volumes, so only the records are used. */
const volumeEntries = (wanted: ReleaseObjects, claimed: OnRecord['volumes'], adopting: boolean): PlanEntry[] => {
  const entry = (name: string, action: PlanAction, why: string | null): PlanEntry => ({
    kind: 'volume',
    name,
    action,
    id: null,
    version: null,
    changes: [],
    why,
  })
  const declared = wanted.volumes.map(({ Name: name }) => {
    const known = claimed?.get(name)
    if (claimed === null) return entry(name, 'unknown', 'the release records could not be read')
    if (known === undefined)
      return entry(name, 'create', adopting ? adoptionNotes.volume : 'created on each node when a task first needs it')
    return known === 'made'
      ? entry(name, 'unchanged', null)
      : entry(name, 'unknown', 'part of an unfinished deployment, so it may exist on a node')
  })
  const names = new Set(wanted.volumes.map((one) => one.Name))
  const dropped = [...(claimed ?? new Map<string, string>()).keys()]
    .filter((name) => !names.has(name))
    .map((name) => entry(name, 'kept', 'no longer declared; its data is kept'))
  return [...declared, ...dropped].toSorted((a, b) => byText(a.name, b.name))
}

export const asObjects = (seen: Listing<LiveNetwork>): Listing<LiveObject> =>
  seen.ok ? { ok: true, list: seen.list.map((one) => ({ ID: one.Id, Spec: one })) } : seen

const entriesOf = <Want extends { Name: string; Labels: Labels }>(
  kind: ListedKind,
  wanted: readonly Want[],
  seen: Listing<LiveObject>,
  { release, adopt, uid, objectId, hasRecords }: ReleaseContext,
  compare: (want: Want, seen: LiveObject) => Compared,
): PlanEntry[] => {
  const entry = (
    name: string,
    action: PlanAction,
    one: LiveObject | null,
    changes: Change[] = [],
    why: string | null = null,
  ): PlanEntry => ({
    kind,
    name,
    action,
    id: one?.ID ?? null,
    version: one?.Version?.Index ?? null,
    changes,
    why,
  })
  if (!seen.ok) return wanted.map((one) => entry(one.Name, 'unknown', null, [], seen.why))
  // Swarm names are case-insensitive.
  const there = new Map(seen.list.map((one) => [nameIn(one.Spec).toLowerCase(), one]))
  const hasReleaseUid = (one: LiveObject): boolean => uid !== null && labelsIn(one.Spec)[uidLabel] === uid
  // Labels can be copied, but Swarm never reuses an id. An adopted network has only its recorded id.
  const isOwned = (one: LiveObject): boolean => {
    const recorded = objectId(kind, nameIn(one.Spec))
    return hasReleaseUid(one) ? (recorded ?? one.ID) === one.ID : kind === 'network' && recorded === one.ID
  }
  const found = wanted.map((want) => {
    const one = there.get(want.Name.toLowerCase())
    if (!one) return entry(want.Name, 'create', null)
    const isLeft = kind !== 'service' && !isOwned(one) && isLeftover(one.Spec, want.Name, release, hasRecords)
    const isReused = isLeft && staysProtected(one.Spec, want.Labels)
    const adoptable = !isOwned(one) && !isReused && (isLeft || isAdoptable(one.Spec, want.Name, release))
    if (!isOwned(one) && !isReused && !(adoptable && adopt)) {
      const why = hasReleaseUid(one) ? replacedText : takenBy(one.Spec, release)
      if (adoptable) return { ...entry(want.Name, 'taken', one, [], `${why} (${adoptHint})`), isAdoptable: true as const }
      return entry(want.Name, 'taken', one, [], why)
    }
    const { changes, why, refusal = 'blocked', doubt = null } = compare({ ...want, Labels: labelsFor(kind, want.Labels, one.Spec) }, one)
    if (adoptable && (changes.length === 0 || why === null))
      return entry(want.Name, 'adopt', one, changes, kind === 'secret' ? adoptionNotes.secret : null)
    if (changes.length === 0) return entry(want.Name, 'unchanged', one, [], doubt)
    return entry(want.Name, why === null ? 'update' : refusal, one, changes, why)
  })
  const names = new Set(wanted.map((one) => one.Name.toLowerCase()))
  const others = seen.list.flatMap((one) => {
    const name = nameIn(one.Spec)
    if (names.has(name.toLowerCase())) return []
    if (isOwned(one)) {
      const isAdoptedSecret = kind === 'secret' && labelsIn(one.Spec)[createdLabel] === undefined
      return [{ ...entry(name, 'delete', one, [], 'no longer declared'), ...(isAdoptedSecret && { isAdoptedSecret }) }]
    }
    if (labelsIn(one.Spec)[namespaceLabel] !== release && !hasReleaseUid(one)) return []
    return [
      entry(
        name,
        'unmanaged',
        one,
        [],
        hasReleaseUid(one) ? replacedText : "labelled with this release's name, but no record shows that the release created it",
      ),
    ]
  })
  return [...found, ...others].toSorted((a, b) => byText(a.name, b.name))
}

const replacedText = 'has the labels of an object that this release created, but is a different object'

const takenBy = (spec: JsonMap, release: string): string => {
  const stack = labelsIn(spec)[namespaceLabel]
  if (typeof stack !== 'string') return 'already exists, and no record shows that this release created it'
  return stack === release
    ? "labelled with this release's name, but no record shows that the release created it"
    : `belongs to stack ${stack}`
}
