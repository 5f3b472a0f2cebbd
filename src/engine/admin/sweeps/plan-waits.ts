/** Reads what each entry of an unapproved plan waits for, from the same facts as the next sweep. */
import { deletesOrphans } from '../../../model/settings/sweep.ts'
import type { Wait } from '../../../model/status/plan.ts'
import { approvalMarks, unitKey } from '../../../model/sweep/approval-wait.ts'
import { noProject } from '../../../model/sweep/plans.ts'
import type { PlannedRemoval } from '../../../model/wire/index.ts'
import type { PlanRow } from '../../../store/plans.ts'
import type { Session } from '../../../store/store.ts'
import type { EngineContext } from '../../context.ts'
import { loadWait, orphanWait } from '../../sweep/approval-wait.ts'
import { entriesOf } from '../../sweep/approved.ts'
import { orphanLimits } from '../../sweep/load.ts'
import { dailyRoomAt } from '../../sweep/plan.ts'

const approval: Wait = { for: 'approval' }

export const readWaits = async (
  session: Session,
  context: EngineContext,
  plan: PlanRow,
  now: number,
): Promise<(entry: PlannedRemoval) => Wait> => {
  if (plan.state !== 'waiting') return () => approval
  if (plan.project === noProject) {
    const keys = new Set((await loadWait(session, plan, context.limits)).keys)
    return ({ kind, ref }) => (keys.has(unitKey(kind, ref)) ? approval : { for: 'time', at: null })
  }
  const { project, backend: name, scope } = plan
  const mode = context.sweepSettings(plan.provider).mode.value
  const limits = orphanLimits(context)
  const marksOf = approvalMarks(await orphanWait(session, { backend: { project, name }, limits }, scope, plan.ours), mode)
  const waits = ({ ref }: PlannedRemoval): boolean => marksOf(ref).awaitsApproval || marksOf(ref).isBound
  const count = entriesOf(plan).filter((entry) => !waits(entry)).length
  const cleanup = await session.db.selectFrom('cleanups').select('due_at').where('id', '=', `${project}/${name}`).executeTakeFirst()
  const at = Math.max(cleanup?.due_at ?? now, await dailyRoomAt(session, scope, count, limits.perDay, now))
  const otherwise: Wait = deletesOrphans(mode) ? { for: 'time', at } : { for: 'mode', mode }
  return (entry) => (waits(entry) || limits.perDay === 0 ? approval : otherwise)
}
