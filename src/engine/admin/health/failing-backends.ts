/** The backends whose sweeps cannot list their account, with the cause and its start. */
import { sql } from 'kysely'
import { iso } from '../../../lib/iso-time.ts'
import type { FailingBackendView } from '../../../model/wire/index.ts'
import { listBackends, type BackendRow } from '../../../store/backends.ts'
import type { Session } from '../../../store/store.ts'
import type { EngineContext } from '../../context.ts'
import type { SweepReport } from '../../sweep/report.ts'

/** A denied kind is no failure here: it has its own finding. */
const failureOf = ({ error, cells }: SweepReport): string | null => {
  const partial = cells.find(({ state }) => state === 'partial')
  return error ?? (partial ? `${partial.location} could not be listed completely: ${partial.why}` : null)
}

/** Matches the reports in which `failureOf` finds nothing. `error` is a report's last field. */
const isListed = sql<boolean>`(certificate like '%"error":null}' and certificate not like '%"state":"partial"%')`

const failureOfBackend = async ({ db }: Session, { project, name, scope }: BackendRow): Promise<FailingBackendView | null> => {
  const reported = db.selectFrom('sweeps').where('project', '=', project).where('backend', '=', name).where('certificate', 'is not', null)
  const newestFirst = reported.select(['started_at', 'certificate']).orderBy('started_at', 'desc').orderBy('id', 'desc').limit(1)
  const last = await newestFirst.executeTakeFirst()
  if (!last?.certificate) return null
  const error = failureOf(JSON.parse(last.certificate) as SweepReport)
  if (error === null) return null
  const lastGood = await newestFirst.where(isListed).executeTakeFirst()
  const later = reported.select('started_at').where('started_at', '>', lastGood?.started_at ?? 0)
  const first = await later.orderBy('started_at').limit(1).executeTakeFirst()
  return { project, backend: name, scope, error, since: iso((first ?? last).started_at) }
}

export const failingBackends = async (session: Session, context: EngineContext, project: string | null): Promise<FailingBackendView[]> => {
  const failing: FailingBackendView[] = []
  const clean = await session.db.selectFrom('cleanups').select('id').where('outcome', '=', 'clean').execute()
  const cleanIds = new Set(clean.map(({ id }) => id))
  for (const backend of await listBackends(session, project)) {
    if (cleanIds.has(`${backend.project}/${backend.name}`)) continue
    // Without sweeps, nothing would ever replace the last report.
    if (backend.deleted_at !== null || context.sweepSettings(backend.provider).mode.value === 'off') continue
    const failure = await failureOfBackend(session, backend)
    if (failure) failing.push(failure)
  }
  return failing
}
