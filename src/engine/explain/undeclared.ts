/** Explains a Swarm release that git no longer declares, from its finding and its removal. `swarm explain` also reads the Swarm. */
import type { Outlook } from '../../model/explain/forecast.ts'
import { pausedOutlook, removalOutlook } from '../../model/swarm/outlook.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import { releaseKey, swarmScope } from '../../model/swarm/unit.ts'
import type { FindingRow } from '../../store/findings.ts'
import { activeHolds, listFreezes } from '../../store/holds.ts'
import { pruneRemovalsOfReleases } from '../../store/swarm/removals.ts'
import type { Session } from '../../store/store.ts'
import { approvalOutlook } from '../../model/explain/sweep-outlook.ts'
import { unitKey } from '../../model/sweep/approval-wait.ts'
import { noProject } from '../../model/sweep/plans.ts'
import { listPlans } from '../../store/plans.ts'
import type { EngineContext } from '../context.ts'
import { loadWait } from '../sweep/approval-wait.ts'
import { entriesOf } from '../sweep/approved.ts'
import { deleted } from './conclude-removal.ts'
import { blocksAmong } from './scene.ts'
import { conclusionNode, type Explained } from './types.ts'

/** A plan that waits only for room in the daily limit needs no approval. */
const planAwaitingApproval = async (session: Session, context: EngineContext, row: FindingRow): Promise<string | undefined> => {
  for (const plan of await listPlans(session, { project: noProject, backend: null, state: 'waiting', limit: 100 })) {
    const entry = entriesOf(plan).find(({ findingID }) => findingID === row.id)
    if (!entry) continue
    const { keys } = await loadWait(session, plan, context.limits)
    if (keys.includes(unitKey(entry.kind, entry.ref)) || readEvidenceOf('undeclared', row).needsPerson) return plan.id
  }
  return undefined
}

/** @param plain the finding's explanation by its message. Null: it is resolved, and no removal followed. */
export const explainUndeclared = async (
  session: Session,
  context: EngineContext,
  plain: Explained,
  row: FindingRow,
  now: number,
): Promise<Explained | null> => {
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
  const planId = removal ? undefined : await planAwaitingApproval(session, context, row)
  if (planId !== undefined) {
    const { causes = [], next } = approvalOutlook(planId, now)
    const approval = causes.flatMap(({ blockedBy = [] }) => blockedBy)
    const outlook: Outlook = { causes: [{ condition: 'still-undeclared', dueAt: now, blockedBy: approval }], blocks, next }
    return { ...plain, heldBack: [...blocks, ...approval], outlook }
  }
  const waits = removal ? [] : [{ what: unit.waitsFor ?? unit.needsPerson ?? "prune's quarantine and limits", until: null }]
  const outlook: Outlook = { ...(removal ? removalOutlook(removal, now) : pausedOutlook(unit, now)), blocks, next: plain.next ?? [] }
  return { ...plain, heldBack: [...blocks, ...waits], outlook }
}
