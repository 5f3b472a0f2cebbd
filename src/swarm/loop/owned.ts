/** Tracks the Swarms on which this controller has releases, and reports when a name no longer points to one of them. */
import { reportFinding, resolveAbout } from '../../engine/record.ts'
import { classifySwarm, strandedText } from '../../model/swarm/dropped-swarms.ts'
import { swarmScope } from '../../model/swarm/unit.ts'
import type { Swarm } from '../docker/index.ts'
import { ownedSwarms, saveOwnedSwarm } from '../../store/swarm/owned-releases.ts'
import { confirmSwarm } from '../records/write.ts'
import { backendOf } from '../sweep/watch.ts'
import type { LoopContext } from './context.ts'
import type { Snapshot } from './snapshots.ts'
import { applicationBehind } from './ownership.ts'

export const recordOwned = async (
  { store, controllerId, signal }: LoopContext,
  { name, swarm, clusterId }: { name: string; swarm: Swarm; clusterId: string },
  { records }: Snapshot,
): Promise<void> => {
  if (records.kind !== 'read') return
  const releases: string[] = records.records.releases
    .flatMap((one) => (applicationBehind(one, controllerId) === null ? [] : [one.release]))
    .toSorted()
  const before = (await store.read((session) => ownedSwarms(session, controllerId))).find((one) => one.clusterId === clusterId)
  if (before === undefined ? releases.length === 0 : before.name === name && before.releases.join() === releases.join()) return
  // A different Swarm at the same address would show none of this controller's records.
  const fewer = before?.releases.some((one) => !releases.includes(one)) === true
  if (fewer && (await confirmSwarm({ swarm, clusterId, signal })).kind !== 'done') return
  await store.write((tx) => saveOwnedSwarm(tx, controllerId, { clusterId, name, releases }))
}

/**
 * Call whenever a name resolves to a Swarm.
 * @param configured cluster ids by name; null if unknown
 */
export const reportReplaced = ({ store, controllerId }: LoopContext, configured: ReadonlyMap<string, string | null>): Promise<void> =>
  store.write(async (tx) => {
    for (const one of await ownedSwarms(tx, controllerId)) {
      const { clusterId } = one
      const { name: id } = backendOf({ controllerId, clusterId })
      if ([...configured.values()].includes(clusterId)) await resolveAbout(tx, 'controller', [id], 'swarm-stranded')
      else if (classifySwarm(one, configured) === 'replaced')
        await reportFinding(tx, {
          code: 'swarm-stranded',
          project: null,
          scope: swarmScope(clusterId),
          target: { type: 'controller', id, name: controllerId },
          message: strandedText(one),
          evidence: { ...one },
        })
    }
  })
