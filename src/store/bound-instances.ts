/**
 * Scans the resources of a backend's active instances along an index. This replaces a lookup for each page of a listing, and scales to
 * millions.
 */
import { CompiledQuery } from 'kysely'
import type { BoundEntry } from '../model/sweep/bound-table.ts'
import type { Session } from './store.ts'

/** A literal in the statement, so that PostgreSQL's generic plan knows that the limit is small. */
export const boundPageSize = 500

const activeText = (project: string, backend: string, after: string): string =>
  `instances where project = ${project} and backend = ${backend} and ref > ${after} and state in ('provisioning', 'idle', 'busy')
    order by ref limit ${boundPageSize}`

const wordsText = (active: string, attemptKey: string): string =>
  `select i.ref, a.token || '\n' || a.scope || '\n' || a.location as place, a.kind || '\n' || a.immutable_id as identity
  from (select ref, attempt_id from ${active}) i left join attempts a on a.ref = i.ref and ${attemptKey} = i.attempt_id order by i.ref`

const wordsTexts = {
  // The unary plus makes SQLite use the covering index.
  sqlite: wordsText(activeText('?', '?', '?'), '+a.id'),
  postgresql: wordsText(activeText('$1', '$2', '$3'), 'a.id'),
}

/** @returns the next page, ordered by ref */
export const boundWordsOf = async (session: Session, project: string, backend: string, after: string): Promise<BoundEntry[]> =>
  (await session.db.executeQuery<BoundEntry>(CompiledQuery.raw(wordsTexts[session.dialect], [project, backend, after]))).rows

/**
 * Refs of a project whose instances changed.
 * @param since ms, inclusive
 */
export const changedInstances = async (session: Session, project: string, since: number): Promise<string[]> =>
  (await session.db.selectFrom('instances').select('ref').where('project', '=', project).where('changed_at', '>=', since).execute()).map(
    (row) => row.ref,
  )

/**
 * Counts by location the backend's active instances that were bound at or before `until` (ms). The range of refs excludes `after` and
 * includes `upTo`; a null `upTo` means no upper bound.
 */
export const countBound = async (
  session: Session,
  where: { project: string; backend: string; after: string; upTo: string | null; until: number },
): Promise<{ location: string; count: number }[]> => {
  let query = session.db
    .selectFrom('instances')
    .select(({ fn }) => ['location', fn.countAll<number>().as('count')])
    .where('project', '=', where.project)
    .where('backend', '=', where.backend)
    .where('state', 'in', ['provisioning', 'idle', 'busy'])
    .where('ref', '>', where.after as never)
    .where('changed_at', '<=', where.until)
    .where('attempt_id', 'is not', null)
  if (where.upTo !== null) query = query.where('ref', '<=', where.upTo as never)
  const rows = await query.groupBy('location').execute()
  return rows.map(({ location, count }) => ({ location, count: Number(count) }))
}
