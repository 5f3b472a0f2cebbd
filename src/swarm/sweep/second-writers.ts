/** Finds the stopped services that a cancelled removal must leave at zero, because another service or a stopping task has their volume. */
import { labelOf, nameIn, type LiveObject } from '../model/diff/observed.ts'
import { readManifest } from '../model/manifest.ts'
import { uidLabel } from '../model/objects/stamp.ts'
import { volumeMountsOf } from '../model/objects/volume-mounts.ts'
import { stoppingText } from '../model/objects/writer-text.ts'
import { stoppingWriters, whyNotRestored, type Origin } from '../model/objects/writers.ts'
import { inspectedForMs } from '../model/sweep/verdict.ts'
import { applicationBehind } from '../loop/ownership.ts'
import { nodesOn } from '../volumes/nodes.ts'
import type { Journal } from './journal.ts'
import { serviceIds } from './member.ts'
import type { Users } from './object-facts.ts'

interface RestoreBlock {
  /** `wait`: the restore is retried. `skip`: the service stays at zero. */
  kind: 'wait' | 'skip'
  why: string
}

/**
 * @returns the reason for each, by service id
 * @throws if the services, tasks or records could not be read
 */
export const secondWriters = async (journal: Journal, stopped: readonly LiveObject[], users: Users): Promise<Map<string, RestoreBlock>> => {
  const { sweep, removal } = journal
  const { services, tasks } = users
  const blocked = new Map<string, RestoreBlock>()
  if (stopped.every(({ Spec }) => volumeMountsOf(Spec).length === 0)) return blocked
  if (!services.ok) throw new Error(`the services could not be listed: ${services.why}`)
  if (!tasks.ok) throw new Error(`the tasks could not be listed: ${tasks.why}`)
  const { records } = await sweep.place.snapshots.within(inspectedForMs)
  if (records.kind !== 'read') throw new Error(`the records could not be read: ${records.error}`)
  const droppedAt = removal.body.droppedAt ?? removal.body.firstSeenAt
  const successors = sweep.declared.applications.filter(({ formerNames }) => formerNames.includes(removal.application))
  const ownNames = [removal.application, ...successors.map((one) => one.application)]
  const originOf = ({ Spec }: LiveObject): Origin => {
    const release = records.records.releases.find(({ uid }) => uid === labelOf(Spec, uidLabel))
    const application = release === undefined ? null : applicationBehind(release, sweep.controllerId)
    if (release === undefined || application === null) return { owner: 'unmanaged', specAtDrop: undefined }
    const revision = release.revisions.findLast(({ body }) => body.createdAt < droppedAt)
    const specAtDrop = readManifest(revision?.body.manifest ?? '')?.services.get(nameIn(Spec))
    return { owner: ownNames.includes(application) ? 'own' : 'other', specAtDrop }
  }
  const members = serviceIds(journal)
  const swarm = { services: services.list, tasks: tasks.list }
  const others = { ...swarm, services: services.list.filter(({ ID }) => !members.includes(ID)) }
  for (const { ID, Spec } of stopped) {
    const why = whyNotRestored(Spec, others, originOf)
    const [stopping] = stoppingWriters(Spec, swarm)
    if (why !== null) blocked.set(ID, { kind: 'skip', why })
    else if (stopping !== undefined) {
      const cause = stoppingText(stopping, await nodesOn(journal.context))
      blocked.set(ID, { kind: 'wait', why: `the restore of service ${nameIn(Spec)} waits, because ${cause}` })
    }
  }
  return blocked
}
