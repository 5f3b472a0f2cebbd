/** Lists, classifies and plans like a sweep, but writes nothing and makes only read calls. */
import { sweepOutcome } from '../../model/sweep/index.ts'
import type { EngineContext } from '../context.ts'
import { reportOf, type SweepReport } from './report.ts'
import { countNewlyDenied } from './denied.ts'
import { advanceOrphan, openFindingsOf, type RecordedFinding } from './findings.ts'
import { factsOf, factsWithout } from './index.ts'
import type { SweepWork } from './load.ts'
import { loadApproved } from './approved.ts'
import { beginsNow, countsIn, eligibleOrphans, planSweep, type Planned } from './plan.ts'
import type { OrphanEntry } from './removal-evidence.ts'
import { inspect } from './run.ts'
import { orphanWait } from './approval-wait.ts'
import { deletesOrphans } from '../../model/settings/sweep.ts'

export interface DryRun {
  report: SweepReport
  orphans: RecordedFinding[]
  /** What a sweep would start or defer. In `report` mode: what `delete` mode would. */
  plan: Planned | null
  /** The orphans whose quarantine has ended; null if the listing failed. */
  eligible: { entries: OrphanEntry[]; scope: string; oursInScope: number } | null
}

export const dryRun = async (context: EngineContext, work: SweepWork, signal: AbortSignal): Promise<DryRun> => {
  const inspection = await inspect(context, work, signal)
  // A listing that the caller aborted is not a failed sweep.
  signal.throwIfAborted()
  const now = await context.store.now()
  const mode = work.settings.mode.value
  if (inspection.kind !== 'inspected') {
    const ended = sweepOutcome(factsWithout(inspection))
    return {
      report: reportOf(inspection, mode, { reasons: ['dry-run'] }, null, ended, now, new Map()),
      orphans: [],
      plan: null,
      eligible: null,
    }
  }
  return context.store.read(async (session) => {
    const before = new Map(
      (await openFindingsOf(session, work, inspection.scope)).filter((row) => row.code === 'orphan').map((row) => [row.target_id, row]),
    )
    const orphans = inspection.classified
      .filter((one) => one.verdict.kind === 'orphan')
      .map((one) => {
        const row = before.get(one.target)
        return advanceOrphan(work, inspection.inventory, one, row, (row && inspection.rechecks.get(row.id)) ?? null)
      })
    const eligible = eligibleOrphans(work, inspection.inventory, orphans, now)
    const { scope, inventory, oursInScope } = inspection
    const approved = await loadApproved(session, work)
    const { ownerKind } = work.provider
    const wait = await orphanWait(session, work, scope, oursInScope, inspection.endedWaits)
    const input = { wait, scope, ownerKind, eligible, approved, counts: countsIn(work, inventory), oursInScope, limits: work.limits }
    const plan = await planSweep(session, { ...input, project: work.backend.project, mode }, now)
    const newlyDenied = await countNewlyDenied(session, work, inspection)
    const planned = deletesOrphans(mode) ? plan : null
    const facts = factsOf(inspection, orphans, { eligible: eligible.length, plan: planned, newlyDenied })
    // A dry run starts nothing, so the plan's removals are not in progress.
    const toBegin = planned === null ? 0 : beginsNow(planned).length
    const ended = sweepOutcome({ ...facts, deletionsInProgress: facts.deletionsInProgress - toBegin, deletionsToBegin: toBegin })
    return {
      report: reportOf(inspection, mode, { reasons: ['dry-run'] }, plan, ended, now, new Map()),
      orphans,
      plan,
      eligible: { entries: eligible, scope, oursInScope },
    }
  })
}
