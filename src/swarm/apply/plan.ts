/** Compares one release with the observed state: what an apply would do, and its sync, drift and health. It makes no calls. */
import { isWriting, type PlanEntry, type ReleasePlan } from '../model/diff/plan.ts'
import { driftOf, noDrift, type Drift } from '../model/drift.ts'
import { healthOf, type ReleaseHealth } from '../model/health.ts'
import { asDeclared, digestless, readManifest } from '../model/manifest.ts'
import { declaredButUnclaimed } from '../../model/swarm/owner.ts'
import type { ReleaseUid } from '../../model/swarm/record-names.ts'
import type { Versionable } from '../model/objects/types.ts'
import type { Observation } from './observe.ts'
import { declaredBy, isRecorded, situationOf, type PlanInput, type Situation } from './situation.ts'
import { whyRefused } from './why-refused.ts'

/** Compares the declaration in git with the newest revision on the Swarm. `unknown`: the records could not be read. */
export type Sync = 'synced' | 'out-of-sync' | 'unknown'

export interface PlannedRelease {
  release: string
  /** The configs and secrets that have versioned names on this Swarm. */
  versioned: Versionable[]
  /** Null if the release has no records yet. */
  uid: ReleaseUid | null
  /** The newest committed revision; null if there is none. */
  revision: number | null
  plan: ReleasePlan
  /** The hash that an apply's `approved` is compared with. */
  hash: string
  sync: Sync
  drift: Drift
  health: ReleaseHealth
  /** A manual apply may be able to repair one of its services. */
  broken: boolean
  /** Why an apply would be refused before any change; empty: it would not. */
  refusals: string[]
  /** The declaration matches the records, but the current revision has no stamp. This is only reported. */
  unclaimed: boolean
  /** Doubts about its records, and what could not be compared. */
  notes: string[]
  /** For each change that is left out because its service is stalled, the reason. */
  stalled: string[]
  /** An apply has done everything else. */
  isOnlyStalled: boolean
}

export const planFor = (observation: Observation, input: PlanInput): PlannedRelease => {
  const situation = situationOf(observation, input)
  const { records, current, plan, hash, observed } = situation
  const services = input.objects.services.map((one) => one.Name)
  const ids = observed.services.ok ? observed.services.list.map((one) => one.ID) : []
  return {
    release: input.objects.release,
    versioned: situation.objects.versionable?.filter(({ name, base }) => name !== base) ?? [],
    uid: records?.uid ?? null,
    revision: current?.number ?? null,
    plan,
    hash,
    sync: syncOf(situation, input),
    drift: driftIn(situation, observation, input),
    health: healthOf(services, observed.services, observation.releases.tasksOf(ids)),
    broken: situation.repairs.size > 0,
    refusals: whyRefused(situation, input),
    unclaimed: records?.revisions.length ? declaredButUnclaimed(records.stamp, isRecorded(situation) === 'whole') : false,
    stalled: [...situation.stalled.values()],
    isOnlyStalled: situation.stalled.size > 0 && situation.newest?.body.manifest === situation.manifest && !plan.entries.some(isWriting),
    notes: [
      ...(records?.doubts.map((doubt) => doubt.why) ?? []),
      // Objects that could not be compared completely, and stalled updates.
      ...plan.entries.flatMap((one) => (one.action === 'unchanged' && one.why !== null ? [`${one.kind} ${one.name}: ${one.why}`] : [])),
    ],
  }
}

const syncOf = (situation: Situation, input: PlanInput): Sync =>
  input.records === null ? 'unknown' : isRecorded(situation) === 'whole' ? 'synced' : 'out-of-sync'

const driftIn = ({ records, current, newest, observed, plan }: Situation, observation: Observation, input: PlanInput): Drift => {
  if (input.records === null) return { ...noDrift, state: 'unknown', unknown: ['the records could not be read'] }
  if (records === null || newest === null) return noDrift
  if (current === null || newest.number !== current.number)
    return { ...noDrift, state: 'unknown', unknown: [`the deployment of revision ${newest.number} started but has not finished`] }
  const ownKey = current.key.publicKey === input.signer.publicKey
  const isExpected = ({ action, isAdoptedSecret }: PlanEntry): boolean =>
    action === 'delete' ? input.pruneResources === true && !isAdoptedSecret : action === 'update' || action === 'unchanged'
  return driftOf({
    release: records.release,
    uid: records.uid,
    claims: declaredBy(current),
    manifest: readManifest(current.body.manifest),
    observed,
    expected: plan.entries.filter(isExpected).flatMap(({ id }) => id ?? []),
    networkName: observation.releases.networkName,
    comparable: (service, spec, recorded) => {
      const seen = asDeclared(spec, records.release, service, input.signer.digest)
      return ownKey ? { seen, recorded } : { seen: digestless(seen), recorded: digestless(recorded) }
    },
  })
}
