/** Reads the review queue for `status`, `doctor` and the metrics. */
import { iso } from '../../../lib/iso-time.ts'
import type { FindingCode } from '../../../model/codes.ts'
import { fingerprintOf, stoppedOf } from '../../../model/removal/record.ts'
import { isOverRemoval } from '../../../model/removal/state.ts'
import { awaitsAcknowledgement } from '../../../model/removal/stopped.ts'
import { reviewCommand, type ReviewFacts } from '../../../model/reports/review.ts'
import type { ReviewQueueView } from '../../../model/wire/status.ts'
import { readEvidence } from '../../../model/findings/evidence.ts'
import { listFindings, type FindingRow } from '../../../store/findings.ts'
import { removalsByIds } from '../../../store/removals.ts'
import { everywhere, listStops } from '../../../store/stops.ts'
import type { Session } from '../../../store/store.ts'
import type { EngineContext } from '../../context.ts'
import { dispositionOfRow } from '../../reports/disposition.ts'
import { scopesOfProject } from '../access/scopes.ts'
import { isDeletedByPlan } from '../../../model/status/plan.ts'
import type { PlannedRemoval } from '../../../model/wire/index.ts'
import { planById } from '../../../store/plans.ts'
import { orphanBackstops } from '../../explain/orphan-backstops.ts'
import { entriesWithStatus } from '../sweeps/plan-status.ts'

const mostItems = 20
const pageSize = 1_000

export interface Waiting extends Omit<ReviewFacts, 'removal'> {
  row: FindingRow
  removalId: string | null
  resources: number
  /** Of a plan: the entries that an approval would delete. */
  entries?: PlannedRemoval[]
}

const waitingOf = (context: EngineContext, row: FindingRow): Waiting[] => {
  const evidence = readEvidence(row)
  if (dispositionOfRow(context, row, evidence) !== 'review') return []
  const waiting: Waiting = {
    row,
    id: row.id,
    code: row.code as FindingCode,
    project: row.project,
    target: { id: row.target_id, name: row.target_name },
    reason: evidence.verdict?.reason ?? null,
    plan: row.code === 'plan-waiting' ? (evidence.plan ?? null) : null,
    removalId: evidence.removal ?? null,
    isRefused: evidence.refusal === 'blocked',
    resources: evidence.targets?.length ?? 1,
  }
  return [waiting]
}

const withEntries = async (session: Session, context: EngineContext, waiting: Waiting, now: number): Promise<Waiting> => {
  const plan = waiting.plan === null ? undefined : await planById(session, waiting.plan)
  if (plan === undefined) return waiting
  const entries = (await entriesWithStatus(session, context, plan, now)).entries.filter(isDeletedByPlan)
  return { ...waiting, entries, resources: entries.length }
}

export const findingsForReview = async (session: Session, context: EngineContext, project: string | null): Promise<Waiting[]> => {
  const scopes = project === null ? {} : { scopes: await scopesOfProject(session, project) }
  const filter = { project, ...scopes, state: 'open', dismissedAsResolved: true, limit: pageSize } as const
  const waiting: Waiting[] = []
  for (let after: FindingRow | null | undefined = null; after !== undefined;) {
    const rows: FindingRow[] = await listFindings(session, { ...filter, after })
    waiting.push(...rows.flatMap((row) => waitingOf(context, row)))
    after = rows[pageSize - 1]
  }
  return waiting
}

/** With the entries of each plan, as they are now. A plan with nothing left to approve needs no review. */
export const itemsForReview = async (session: Session, context: EngineContext, all: Waiting[], now: number): Promise<Waiting[]> => {
  const items: Waiting[] = []
  for (const one of all) items.push(await withEntries(session, context, one, now))
  return items.filter(({ entries }) => entries?.length !== 0)
}

/** Counts all that waits, and lists the oldest. */
export const readReviewQueue = async (
  session: Session,
  context: EngineContext,
  project: string | null,
  now: number,
): Promise<ReviewQueueView> => {
  const findings = await findingsForReview(session, context, project)
  const waiting = await itemsForReview(session, context, findings, now)
  const oldest = waiting.toSorted((a, b) => a.row.first_seen_at - b.row.first_seen_at).slice(0, mostItems)
  const removals = await removalsByIds(
    session,
    oldest.flatMap(({ removalId }) => removalId ?? []),
  )
  const stops = await listStops(session)
  const backstops = await orphanBackstops(
    session,
    context,
    oldest.map(({ row }) => row),
    now,
  )
  const items = oldest.map(({ row, removalId, resources, ...facts }) => {
    const backstop = backstops.get(row.id)
    const open = removals.find(({ id, state }) => id === removalId && !isOverRemoval(state))
    const removal = open ? { id: open.id, fingerprint: awaitsAcknowledgement(stoppedOf(open)) ? fingerprintOf(open) : null } : null
    const awaitsAdoption = stops.some(({ scope }) => scope === everywhere || scope === row.scope)
    return {
      findingID: row.id,
      code: row.code,
      target: row.target_id,
      message: backstop === undefined ? row.message : `${row.message} Unless it is deleted first: ${backstop}.`,
      resources,
      since: iso(row.first_seen_at),
      ageSeconds: Math.max(0, Math.floor((now - row.first_seen_at) / 1000)),
      command: reviewCommand({ ...facts, removal, awaitsAdoption }),
    }
  })
  const resources = waiting.reduce((sum, one) => sum + one.resources, 0)
  return { findings: waiting.length, resources, oldestAgeSeconds: items[0]?.ageSeconds ?? 0, items }
}
