/** A release's declared, recorded and live state at one moment. Both plans and applies start from it. */
import type { BoundClaim } from '../model/claims.ts'
import { activeClaims } from '../model/claims.ts'
import { planRelease, type OnRecord, type ReleasePlan } from '../model/diff/plan.ts'
import { planHash } from '../model/diff/plan-hash.ts'
import type { LiveTask, Observed } from '../model/diff/observed.ts'
import { blockChangedVolumes, type DeployedSpec, type OldVolumes } from '../model/diff/volumes.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { currentOf, newestOf } from '../model/history.ts'
import { asDeclared, digestless, manifestText, readManifest, sameService, type Manifest } from '../model/manifest.ts'
import { ownerId } from '../../model/swarm/owner.ts'
import { repairsOf, withoutStalled, withShownRepairs, type Repairs } from '../model/repair.ts'
import { keepForRollback } from '../model/rollback.ts'
import { stampObjects } from '../model/objects/stamp-objects.ts'
import type { ReleaseObjects, Versionable } from '../model/objects/types.ts'
import { isVersionedIn, withVersions } from '../model/objects/versions.ts'
import { sha256 } from '../../lib/sha256.ts'
import { isEmpty } from '../records/deploy.ts'
import type { Signer } from '../records/keys.ts'
import { claimsOf, type ReleaseRecords, type RevisionRecord, type SwarmRecords } from '../records/read.ts'
import type { Observation } from './observe.ts'

export interface PlanInput {
  clusterId: string
  controllerId: string
  application: string
  /** Rendered without ownership labels (`stamp: null`). They are added here, from the recorded uid. */
  objects: ReleaseObjects
  /** Null: they could not be read. */
  records: SwarmRecords | null
  /** Computes the keyed digests. */
  signer: Signer
  oldVolumes?: OldVolumes | undefined
  /** `syncPolicy.pruneResources`. */
  pruneResources?: boolean
}

export interface Situation {
  /** The declared objects, with the names that their configs and secrets have on this Swarm. */
  objects: ReleaseObjects
  owner: string
  /** Equal declarations have equal texts. */
  manifest: string
  /** Null if the release has no records, or they are unreadable or ambiguous. */
  records: ReleaseRecords | null
  current: RevisionRecord | null
  newest: RevisionRecord | null
  /** The newest revision's manifest; null if there is none or it has another format. */
  recorded: Manifest | null
  observed: Observed
  /** All objects of the Swarm, of which `observed` are those that concern the release. */
  swarm: Observed
  apiVersion: string | null
  /** As shown and approved. It omits `pull` repairs, because only the registry can tell whether they would help. */
  plan: ReleasePlan
  /** The plan without any repair. */
  diff: ReleasePlan
  repairs: Repairs
  /** By service name, why its change is left out of the plan. */
  stalled: ReadonlyMap<string, string>
  /** Empty if they could not be listed. */
  tasks: readonly LiveTask[]
  hash: string
  /** Whether exactly the declared spec was already applied to the service. */
  wasPushed: OnRecord['wasPushed']
  networkName: OnRecord['networkName']
}

/** The record groups with a release's name. If there are several, empty heads left by a crash are ignored. */
export const groupOf = (records: SwarmRecords | null, release: string, context: { signer: Signer }): ReleaseRecords[] => {
  const all = records?.releases.filter((one) => one.release.toLowerCase() === release.toLowerCase()) ?? []
  return all.length < 2 ? all : all.filter((one) => !isEmpty(context, one))
}

/** The records that a deploy continues from; null if several groups have the name. */
const recordsOf = (input: PlanInput): ReleaseRecords | null => {
  const [one, ...more] = groupOf(input.records, input.objects.release, input)
  return one?.release === input.objects.release && more.length === 0 ? one : null
}

const volumesOn = (one: ReleaseRecords | null): Map<string, 'made' | 'begun'> => {
  const committed = new Set(
    (one?.revisions ?? []).filter((each) => each.state === 'committed').flatMap((each) => each.body.claims.map((claim) => claim.id)),
  )
  const folded = new Set(one?.folded?.claims.map((claim) => claim.id))
  const live = one === null ? [] : claimsOf(one).filter((claim) => claim.kind === 'volume')
  return new Map(live.map(({ id, name }) => [name, committed.has(id) || folded.has(id) ? 'made' : 'begun']))
}

/** The active claims that the revision itself declares. */
export const declaredBy = (revision: RevisionRecord): BoundClaim[] =>
  activeClaims({ number: revision.number, claims: revision.body.claims, carried: [], objects: revision.objects })

/** Gives each config and secret that is recorded under a versioned name such a name. */
export const withRecordedVersions = (objects: ReleaseObjects, records: SwarmRecords, signer: Signer): ReleaseObjects => {
  const claims = groupOf(records, objects.release, { signer }).flatMap((one) => newestOf(one.revisions)?.body.claims ?? [])
  return withVersions(objects, signer.digest, (one) => one.name !== one.base || isVersionedIn(claims, one))
}

/** A config or secret gets a versioned name if it has one already, or if its content may differ from the object with its plain name. */
export const situationOf = (observation: Observation, input: PlanInput): Situation => {
  if (input.records === null) return situationWith(input.objects, observation, input)
  const claims = newestOf(recordsOf(input)?.revisions ?? [])?.body.claims ?? []
  const named = (isChanged: (one: Versionable) => boolean): Situation => {
    const objects = withVersions(input.objects, input.signer.digest, (one) => isChanged(one) || isVersionedIn(claims, one))
    return situationWith(objects, observation, input)
  }
  const first = named(() => false)
  const isBlocked = ({ kind, base }: Versionable): boolean =>
    first.diff.entries.some((one) => one.action === 'blocked' && one.kind === kind && one.name === base)
  return input.objects.versionable?.some(isBlocked) ? named(isBlocked) : first
}

/** Lazy, because the live specs usually settle the question before any manifest is parsed. */
function* deployedSpecs({ services }: Observed, records: ReleaseRecords | null, signer: Signer): Generator<DeployedSpec> {
  for (const { Spec } of services.ok ? services.list : []) yield { spec: Spec, from: 'live', comparable: (declared) => declared }
  if (records === null) return
  for (const { state, body, key } of records.revisions.toReversed()) {
    if (state !== 'committed') continue
    const mask = key.publicKey === signer.publicKey ? (spec: JsonMap): JsonMap => spec : digestless
    for (const [name, spec] of readManifest(body.manifest)?.services ?? [])
      yield { spec: mask(spec), from: 'record', comparable: (declared) => mask(asDeclared(declared, records.release, name, signer.digest)) }
  }
}

const situationWith = (objects: ReleaseObjects, observation: Observation, input: PlanInput): Situation => {
  const { signer } = input
  const owner = ownerId(input.controllerId, input.application)
  const records = recordsOf(input)
  const newest = records === null ? null : newestOf(records.revisions)
  const manifest = manifestText(objects, signer.digest)
  const recorded = newest === null ? null : readManifest(newest.body.manifest)
  const sameKey = newest?.key.publicKey === signer.publicKey
  const wanted = readManifest(manifest)
  const uid = records?.uid ?? null
  const stamped = stampObjects(objects, uid === null ? null : { uid }, signer.digest)
  const observed = observation.releases.of({ release: objects.release, uid, names: namesOf(objects) })
  const live = records === null ? [] : claimsOf(records)
  const ids = new Map(live.map((claim) => [`${claim.kind} ${claim.name}`, claim.object]))
  const facts: OnRecord = {
    volumes: input.records === null ? null : volumesOn(records),
    objectId: (kind, name) => ids.get(`${kind} ${name}`) ?? null,
    hasRecords: (other) => input.records === null || [...input.records.releases, ...input.records.poison].some((one) => one.uid === other),
    secretDigest: (name) => recorded?.secrets.get(name),
    wasPushed: (service, seen) =>
      sameService(recorded?.services.get(service) as JsonMap, wanted?.services.get(service) as JsonMap, sameKey) &&
      // An intent does not prove that the service was updated, but a service version newer than the intent does.
      (newest?.state === 'committed' || (seen.Version?.Index ?? 0) > (newest?.version ?? Infinity)),
    networkName: observation.releases.networkName,
  }
  const deployed = (): Iterable<DeployedSpec> => deployedSpecs(observed, records, signer)
  const whole = blockChangedVolumes(planRelease(stamped, observed, uid, facts), objects, deployed, input.oldVolumes)
  const { plan: diff, stalled } = withoutStalled(whole, stamped, observed, observation.releases)
  const repairs = repairsOf(diff, observation.objects, observation.releases)
  const plan = keepForRollback(withShownRepairs(diff, repairs), observed)
  const hash = planHash({ clusterId: input.clusterId, owner, uid, manifestHash: sha256(manifest), plan })
  return {
    objects,
    owner,
    manifest,
    records,
    current: records === null ? null : currentOf(records.revisions),
    newest,
    recorded,
    observed,
    swarm: observation.objects,
    apiVersion: observation.apiVersion,
    plan,
    diff,
    repairs,
    stalled,
    tasks: observation.tasks.ok ? observation.tasks.list : [],
    hash,
    wasPushed: facts.wasPushed,
    networkName: observation.releases.networkName,
  }
}

/** Whether the declaration is fully recorded. `without-ids`: a crash left the id of a recreated object unrecorded. */
export const isRecorded = ({ records, newest, owner, manifest }: Situation): 'whole' | 'without-ids' | 'no' => {
  // Prune has started to delete the release.
  if ((records?.head?.state.state ?? 'active') !== 'active') return 'no'
  if (newest?.state !== 'committed' || newest.body.owner !== owner || newest.body.manifest !== manifest) return 'no'
  return declaredBy(newest).some((claim) => claim.kind !== 'volume' && claim.object === null) ? 'without-ids' : 'whole'
}

/** The claims whose recorded object no longer exists, and that this plan gives a new or an adopted one. */
export const goneClaims = ({ records, plan }: Situation): Set<string> => {
  const anew = plan.entries.filter((one) => one.action === 'create' || one.action === 'adopt')
  const live = records === null ? [] : claimsOf(records)
  const isGone = ({ kind, name, object }: BoundClaim): boolean =>
    object !== null && anew.some((one) => one.kind === kind && one.name === name && one.id !== object)
  return new Set(live.filter(isGone).map((claim) => claim.id))
}

/** All names that the release declares or uses, for the kinds that a manager lists. */
const namesOf = (objects: ReleaseObjects): Record<keyof Observed, string[]> => ({
  services: objects.services.map((one) => one.Name),
  networks: [...objects.networks.map((one) => one.Name), ...objects.external.networks],
  configs: [...objects.configs.map((one) => one.Name), ...objects.external.configs],
  secrets: [...objects.secrets.map((one) => one.Name), ...objects.external.secrets],
})
