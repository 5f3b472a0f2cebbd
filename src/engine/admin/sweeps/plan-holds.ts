/** Which targets of a waiting plan are held now. The stored plan learns of a hold only at the next sweep. */
import { holdAmong } from '../../../model/removal/blocks.ts'
import { rowsIn } from '../../../store/bulk.ts'
import { readObstacles } from '../../../store/obstacles.ts'
import type { PlanRow } from '../../../store/plans.ts'
import type { Session } from '../../../store/store.ts'
import { entriesOf } from '../../sweep/approved.ts'

export const heldTargets = async (session: Session, plan: PlanRow, now: number): Promise<string[]> => {
  const { holds } = await readObstacles(session, now)
  if (holds.length === 0) return []
  const entries = entriesOf(plan)
  const findingIds = entries.flatMap(({ findingID }) => findingID ?? [])
  const refs = new Map((await rowsIn(session, 'findings', 'id', findingIds)).map(({ id, ref }) => [id, ref]))
  const ledger = await rowsIn(
    session,
    'ledger',
    'ref',
    [...refs.values()].filter((ref) => ref !== null),
  )
  const held = entries.filter(({ target, findingID, members = [] }) => {
    const owner = ledger.find(({ ref }) => ref === refs.get(findingID ?? ''))
    const { lease } = JSON.parse(owner?.parents ?? '{}') as { lease?: string }
    const place = target.split('/', 2).join('/')
    const resourceKeys = [target, ...members.map(({ nativeID }) => `${place}/${nativeID}`)]
    return holdAmong(holds, { resourceKeys, instanceId: owner?.owner_id, leaseId: lease, project: plan.project, scope: plan.scope })
  })
  return held.map(({ target }) => target)
}
