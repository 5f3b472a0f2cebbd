/** Explains a Swarm release that git no longer declares, from its finding and its removal. `swarm explain` also reads the Swarm. */
import type { Outlook } from '../../model/explain/forecast.ts'
import { pausedOutlook, removalOutlook } from '../../model/swarm/outlook.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import { releaseKey, swarmScope } from '../../model/swarm/unit.ts'
import type { FindingRow } from '../../store/findings.ts'
import { activeHolds, listFreezes } from '../../store/holds.ts'
import { pruneRemovalsOfReleases } from '../../store/swarm/removals.ts'
import type { Session } from '../../store/store.ts'
import { deleted } from './conclude-removal.ts'
import { blocksAmong } from './scene.ts'
import { conclusionNode, type Explained } from './types.ts'

/** @param plain the finding's explanation by its message. Null: it is resolved, and no removal followed. */
export const explainUndeclared = async (session: Session, plain: Explained, row: FindingRow, now: number): Promise<Explained | null> => {
  const unit = readEvidenceOf('undeclared', row)
  const removals = await pruneRemovalsOfReleases(session, [unit.release])
  const removal = removals.findLast(({ body, state }) => body.finding === row.id && state !== 'withdrawn')
  if (row.state === 'resolved' && removal === undefined) return null
  // The release itself stays if only objects were dropped from it.
  if (removal?.state === 'gone' && unit.rule === 'undeclared') return null
  if (removal?.state === 'gone') {
    const end = {
      verdict: 'gone',
      reason: null,
      text: `Release ${unit.release} was pruned. This does not cover a later release of that name.`,
    }
    return { ...plain, ...end, tree: conclusionNode(end, now, plain.tree.children), outlook: deleted(removal.id, removal.endedAt) }
  }
  const names = [unit.release, ...unit.volumeNames, ...unit.objects.flatMap(({ name, id }) => [name, id])]
  const resourceKeys = names.map((release) => releaseKey({ clusterId: unit.clusterId, release }))
  const blocksOn = blocksAmong(await activeHolds(session, now), await listFreezes(session))
  const blocks = blocksOn({ resourceKeys, instanceId: '', leaseId: null, project: '', scope: swarmScope(unit.clusterId) })
  const waits = removal ? [] : [{ what: unit.waitsFor ?? unit.needsPerson ?? "prune's quarantine and limits", until: null }]
  const outlook: Outlook = { ...(removal ? removalOutlook(removal, now) : pausedOutlook(unit, now)), blocks, next: plain.next ?? [] }
  return { ...plain, heldBack: [...blocks, ...waits], outlook }
}
