/** Reads findings. */
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { storedPrice } from '../../../model/cost.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { eligibleAt } from '../../../model/sweep/quarantine.ts'
import type { FindingView } from '../../../model/wire/index.ts'
import type { Disposition } from '../../../model/reports/disposition.ts'
import { shownBy, type ReportFilter, type Shown } from '../../../model/reports/filter.ts'
import { readEvidence, readEvidenceOf } from '../../../model/findings/evidence.ts'
import { rowsIn } from '../../../store/bulk.ts'
import { listFindings as list, type FindingFilter, type FindingRow } from '../../../store/findings.ts'
import type { Session } from '../../../store/store.ts'
import { requireFull, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { storedVerdictOf, providerOfTarget } from '../../explain/verdicts.ts'
import { quarantineOf } from '../../sweep/findings.ts'
import { requireKnown, requireLabel } from '../../reports/validate-filters.ts'
import { conditionsOf, marked } from '../../reports/marks.ts'
import { findingFacts, nothingKnown } from './finding-facts.ts'
import { scopesOfProject } from '../access/scopes.ts'
import { dispositionOfRow } from '../../reports/disposition.ts'
import { orphanBackstops } from '../../explain/orphan-backstops.ts'

const quarantineView = (context: EngineContext, row: FindingRow): FindingView['quarantine'] => {
  const quarantine = row.code === 'orphan' ? quarantineOf(row) : null
  if (quarantine === null) return null
  const grace = context.sweepSettings(providerOfTarget(row.target_id)).graceMs.value
  const { firstSeenAt, timesSeen, lastSeenAt } = quarantine
  return { since: iso(firstSeenAt), timesSeen, lastSeenAt: iso(lastSeenAt), eligibleAt: iso(eligibleAt(quarantine, grace)) }
}

const isOpen = (row: FindingRow): boolean => row.state === 'open' && row.dismissed_at === null

const viewOf = (context: EngineContext, row: FindingRow, price: FindingView['price']): FindingView => ({
  id: row.id,
  code: row.code,
  state: row.dismissed_at === null ? row.state : 'resolved',
  project: row.project,
  backend: row.backend,
  ref: row.ref,
  reason: storedVerdictOf(row)?.verdict.reason ?? null,
  quarantine: quarantineView(context, row),
  price,
  target: { type: row.target_type, id: row.target_id, name: row.target_name },
  message: row.message,
  evidence: readEvidence(row),
  firstSeenAt: iso(row.first_seen_at),
  lastSeenAt: iso(row.last_seen_at),
  timesSeen: row.times_seen,
  resolvedAt: isoOrNull(row.dismissed_at ?? row.resolved_at),
  review:
    row.reviewed_by === null
      ? null
      : { action: row.dismissed_at === null ? 'resolve' : 'dismiss', by: row.reviewed_by, reason: row.review_reason ?? '' },
  ...(isOpen(row) ? { disposition: dispositionOfRow(context, row) } : {}),
})

const pricedAttempt = (row: FindingRow): string | null =>
  (row.code === 'orphan' || row.code === 'protected') && row.has_machine === 1 ? row.attempt_id : null

/** Reads the prices and backstops of these findings, and returns the function that shows one of them. */
const viewer = async (
  context: EngineContext,
  session: Session,
  rows: readonly FindingRow[],
  now: number,
): Promise<(row: FindingRow) => FindingView> => {
  const ids = rows.flatMap((row) => pricedAttempt(row) ?? [])
  const attempts = ids.length === 0 ? [] : await rowsIn(session, 'attempts', 'id', ids)
  const prices = new Map<string | null, FindingView['price']>(attempts.map((attempt) => [attempt.id, storedPrice(attempt)]))
  // An untracked resource has no attempt, so its sweep stored the price.
  const own = (row: FindingRow): FindingView['price'] => readEvidenceOf('untracked', row).price
  const backstops = await orphanBackstops(session, context, rows, now)
  return (row) => {
    const view = viewOf(context, row, (row.code === 'untracked' ? own(row) : prices.get(pricedAttempt(row))) ?? null)
    const backstop = backstops.get(row.id)
    return backstop === undefined ? view : { ...view, backstop }
  }
}

export const findingView = async (context: EngineContext, row: FindingRow): Promise<FindingView> => {
  const now = await context.store.now()
  return context.store.read(async (session) => (await viewer(context, session, [row], now))(row))
}

/** A finding without a project, such as a stop of a whole account, is visible to the projects that it concerns. */
export const getFinding = async (context: EngineContext, actor: Actor, id: string): Promise<FindingView> => {
  const found = await context.store.read(async (session) => {
    const [row] = await rowsIn(session, 'findings', 'id', [id])
    const { project } = actor
    const inScope = async (scope: string | null): Promise<boolean> =>
      scope === null || (await scopesOfProject(session, project ?? '')).has(scope)
    if (row && (project === null || row.project === project || (row.project === null && (await inScope(row.scope))))) return row
    throw new LeaseholdError(
      'not_found',
      `no finding "${id}" exists, or this token cannot read it; "leasehold findings" lists the open ones`,
    )
  })
  return findingView(context, found)
}

export interface FindingsInput extends ReportFilter {
  state?: FindingFilter['state']
  code?: string[]
  backend?: string
  project?: string
  disposition?: Disposition
  limit: number
}

const pageSize = 500

/** Filters in memory, page by page, because the filtered facts are in the evidence and not in columns. */
const fitting = async (
  context: EngineContext,
  session: Session,
  filter: FindingFilter,
  asked: FindingsInput,
): Promise<{ row: FindingRow; shown: Shown }[]> => {
  const found: { row: FindingRow; shown: Shown }[] = []
  for (let after: FindingRow | null = null; ;) {
    const rows: FindingRow[] = await list(session, { ...filter, after, limit: pageSize })
    const wanted = rows.filter(
      (row) => asked.disposition === undefined || (isOpen(row) && dispositionOfRow(context, row) === asked.disposition),
    )
    const facts = await findingFacts(session, wanted)
    for (const row of wanted) {
      const shown = shownBy(asked, facts.get(row.id) ?? nothingKnown)
      if (shown !== null) found.push({ row, shown })
      if (found.length === filter.limit) return found
    }
    after = rows.at(-1) ?? null
    if (rows.length < pageSize) return found
  }
}

/** Last seen first. A finding's age counts from when it was first seen. */
export const listFindings = async (context: EngineContext, actor: Actor, input: FindingsInput): Promise<FindingView[]> => {
  requireFull(actor)
  const { state = null, code = [], backend = null, limit } = input
  const now = await context.store.now()
  const firstSeenUntil = conditionsOf(context.providers, input, now).createdUntil
  return context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, input)
    // A finding without a project is visible to every project that uses its account.
    const scopes = project === null ? undefined : await scopesOfProject(session, project)
    const filter = { project, ...(scopes ? { scopes } : {}), state, dismissedAsResolved: true, codes: code, backend, firstSeenUntil, limit }
    const plain = input.owner === undefined && input.kind === undefined && input.label === undefined && input.disposition === undefined
    if (plain) {
      const rows = await list(session, filter)
      return rows.map(await viewer(context, session, rows, now))
    }
    const found = await fitting(context, session, filter, input)
    if (found.length === 0 && input.label !== undefined) await requireLabel(session, project, input.label)
    const view = await viewer(
      context,
      session,
      found.map(({ row }) => row),
      now,
    )
    return found.map(({ row, shown }) => marked(view(row), shown))
  })
}
