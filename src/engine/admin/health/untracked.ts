/** The untracked resources that the last sweeps saw. No list or total includes them. */
import { sql, type RawBuilder } from 'kysely'
import { inProject } from '../../../store/costs.ts'
import type { Session } from '../../../store/store.ts'
import type { SweepReport } from '../../sweep/report.ts'

const lastSweep = (condition: RawBuilder<boolean>): RawBuilder<string> =>
  sql`(select id from sweeps where project = b.project and backend = b.name and ${condition} order by started_at desc, id desc limit 1)`

const readItsAccount = sql<boolean>`scope is not null`
/** A report ends with the errors of its two listings. */
const listedAll = sql<boolean>`certificate like '%"error":null},"error":null}' and certificate not like '%"state":"partial"%'`

/** Only a complete listing lowers the count. */
export const countUntracked = async ({ db }: Session, project: string | null): Promise<number> => {
  const { rows } = await sql<{ scope: string; certificate: string }>`
    select s.scope, s.certificate from backends b cross join sweeps s
    where ${inProject('b', project)} and b.deleted_at is null and s.certificate not like '%"untracked":{"count":0,%'
      and s.id in (${lastSweep(readItsAccount)}, ${lastSweep(listedAll)})`.execute(db)
  // The backends of one account see the same resources.
  const byScope = new Map<string, number>()
  for (const { scope, certificate } of rows) {
    const { untracked } = JSON.parse(certificate) as SweepReport
    byScope.set(scope, Math.max(byScope.get(scope) ?? 0, untracked?.count ?? 0))
  }
  return [...byScope.values()].reduce((sum, count) => sum + count, 0)
}
