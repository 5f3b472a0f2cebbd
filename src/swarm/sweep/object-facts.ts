/** Gathers the facts for one object's verdict, in the same way for the plan and just before the deletion. */
import { labelOf, nameIn, type Listing, type LiveObject, type LiveTask } from '../model/diff/observed.ts'
import type { ListedKind } from '../../model/swarm/stored.ts'
import { externalsIn, volumesIn } from '../model/manifest.ts'
import type { SwarmKind } from '../../model/swarm/names.ts'
import { createdLabel, uidLabel } from '../model/objects/stamp.ts'
import { known, unread, type Read, type RunningObject } from '../model/sweep/facts.ts'
import type { PruneRule } from '../../model/swarm/unit.ts'
import type { Reference, PlanFacts } from '../model/sweep/verdict.ts'
import { keptByLabel, referencesTo, releaseWants, type ObjectName } from '../model/sweep/wanted.ts'
import { claimsOf, type ReleaseRecords } from '../records/read.ts'
import type { Sweep } from './context.ts'
import { sameName, type Declarations } from './declarations.ts'

export interface Users {
  services: Listing<LiveObject>
  tasks: Listing<LiveTask>
}

export const readOf = <T>(listed: Listing<T>): Read<readonly T[]> => (listed.ok ? known(listed.list) : unread(listed.why))

export const runningOf = (kind: ListedKind, { ID, Spec }: LiveObject): RunningObject => ({
  kind,
  id: ID,
  name: nameIn(Spec),
  uid: labelOf(Spec, uidLabel),
  created: labelOf(Spec, createdLabel) !== null,
  kept: keptByLabel(kind, Spec),
})

/** The names that any recorded revision used as external. */
export const externalsOf = (records: ReleaseRecords, kind: SwarmKind): Read<string[]> => {
  const each = records.revisions.map((one) => externalsIn(one.body.manifest, kind))
  // An unreadable old revision is skipped, but an unreadable newest one fails the read.
  return each.at(-1) === null
    ? unread('its latest revision has a format that this version cannot read')
    : known(each.flatMap((one) => one ?? []))
}

/** By volume name, why a keep label in a recorded revision protects it. A node may have a volume that is older than the label. */
export const labelledVolumesOf = (records: ReleaseRecords): Map<string, string> =>
  new Map(
    records.revisions
      .flatMap((one) => volumesIn(one.body.manifest))
      .flatMap((volume) => {
        const why = keptByLabel('volume', volume)
        return why === null ? [] : [[nameIn(volume), why] as const]
      }),
  )

/** The applications on this Swarm whose declarations want an object of the release `owner`. */
export const applicationsWanting = ({ applications }: Declarations, clusterId: string, object: ObjectName, owner: string): string[] =>
  applications
    .filter((one) => one.clusterId === clusterId && one.releases.some((objects) => releaseWants(objects, object, owner)))
    .map((one) => one.application)

type ObjectRef = Pick<RunningObject, 'kind' | 'id' | 'name'>

const usersOf = (object: ObjectRef, { services, tasks }: Users): Read<Reference[]> => {
  if (!services.ok) return unread(services.why)
  return tasks.ok ? known(referencesTo(object, services.list, tasks.list)) : unread(tasks.why)
}

/** @param leaving the ids of the services that are deleted with it */
export const factsOf = (
  { clusterId, declared }: Pick<Sweep, 'clusterId' | 'declared'>,
  { records, rule, application }: { records: ReleaseRecords; rule: PruneRule; application: string },
  object: ObjectRef,
  users: Users,
  leaving: ReadonlySet<string>,
): PlanFacts => {
  const { kind, id, name } = object
  const { release, uid, doubts } = records
  const isIt = (other: string): boolean => sameName(other, name)
  const last = declared.applications
    .filter(({ plan }) => plan?.clusterId === clusterId && plan.releases.some((one) => sameName(one, release)))
    .filter((one) => rule !== 'undeclared' || one.application !== application)
  const externals = externalsOf(records, kind)
  return {
    target: { clusterId, release, uid, kind, name, id },
    claim:
      doubts.length > 0
        ? unread(doubts.map((one) => one.why).join('; '))
        : known(claimsOf(records).find((one) => one.kind === kind && one.name === name) ?? null),
    external: externals.read ? known(externals.value.some(isIt)) : externals,
    freshPlan: known(applicationsWanting(declared, clusterId, object, release)),
    lastPlans: known(last.map((one) => one.application)),
    references: usersOf(object, users),
    leaving,
  }
}
