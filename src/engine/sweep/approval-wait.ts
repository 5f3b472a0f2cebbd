/** Stores which resources wait for approval, and retires the plans that no longer show them. Writers need the scope's lock. */
import type { ScopeId } from '../../model/ids.ts'
import { remainingWait, unitKey, type ApprovalWait } from '../../model/sweep/approval-wait.ts'
import { allowedPerPlan, allowedPerSweep, type LimitPolicy } from '../../model/sweep/limits.ts'
import { noProject } from '../../model/sweep/plans.ts'
import type { CellsOf } from '../../store/cells.ts'
import type { PlanRow } from '../../store/plans.ts'
import type { Session, Tx } from '../../store/store.ts'
import { entriesOf } from './approved.ts'
import { openFindingsOf } from './findings.ts'

export type PlanPlace = CellsOf

export const planPlace = ({ project, name }: { project: string; name: string }, scope: string): PlanPlace => ({
  project,
  backend: name,
  scope,
})

/** A project's backends in one account see the same orphans. The controllers of one Swarm share nothing. */
const plannerOf = ({ project, backend }: Omit<PlanPlace, 'scope'>): string => (project === noProject ? backend : project)

export const waitingPlans = async (session: Session, place: PlanPlace): Promise<PlanRow[]> => {
  const query = session.db.selectFrom('plans').selectAll().where('project', '=', place.project).where('state', '=', 'waiting')
  const rows = await query.where('scope', '=', place.scope as ScopeId).execute()
  return rows.filter((row) => plannerOf(row) === plannerOf(place))
}

/** Until a wait is first stored, it comes from the plans that an earlier version left waiting. */
const storedWait = async (session: Session, place: PlanPlace, limits: LimitPolicy): Promise<ApprovalWait> => {
  const query = session.db.selectFrom('approval_waits').select('body').where('planner', '=', plannerOf(place))
  const row = await query.where('scope', '=', place.scope).executeTakeFirst()
  if (row !== undefined) return JSON.parse(row.body) as ApprovalWait
  const exceeding = (await waitingPlans(session, place)).filter((plan) => entriesOf(plan).length > allowedPerSweep(plan.ours, limits))
  return { keys: exceeding.flatMap(entriesOf).map(({ kind, ref }) => (place.project === noProject ? unitKey(kind, ref) : ref)), limits }
}

/** Earlier versions stored no bound refs, and said that every plan saved on request needs approval. */
export const loadWait = async (session: Session, place: PlanPlace, limits: LimitPolicy): Promise<ApprovalWait> => {
  const wait = await storedWait(session, place, limits)
  if (wait.bound !== undefined || place.project === noProject) return wait
  const requested = (await waitingPlans(session, place)).filter(({ why }) => why === null)
  return { ...wait, bound: requested.flatMap(entriesOf).map(({ ref }) => ref) }
}

export const saveWait = async (tx: Tx, place: PlanPlace, wait: ApprovalWait): Promise<void> => {
  const body = JSON.stringify(wait)
  await tx.db
    .insertInto('approval_waits')
    .values({ planner: plannerOf(place), scope: place.scope, body })
    .onConflict((conflict) => conflict.columns(['planner', 'scope']).doUpdateSet({ body }).where('approval_waits.body', '<>', body))
    .execute()
}

/** @param ended the refs whose resources are verified as deleted, or in use again; all others keep waiting, with or without a finding */
export const orphanWait = async (
  session: Session,
  work: { backend: { project: string; name: string }; limits: LimitPolicy },
  scope: string,
  oursInScope: number,
  ended: readonly string[] = [],
): Promise<ApprovalWait> => {
  const wait = await loadWait(session, planPlace(work.backend, scope), work.limits)
  if (wait.keys.length === 0 && wait.notified === undefined && !wait.bound?.length) return wait
  const findings = await openFindingsOf(session, work, scope)
  const reported = new Set<string | null>(findings.map((row) => row.ref))
  const unresolved = new Set([...wait.keys, ...(wait.bound ?? [])])
  for (const ref of ended) if (!reported.has(ref)) unresolved.delete(ref)
  const remaining = remainingWait(wait, {
    unresolved,
    wanted: findings.flatMap((row) => (row.code === 'orphan' ? (row.ref ?? []) : [])),
    limits: work.limits,
    allowedUnder: (limits) => allowedPerPlan(oursInScope, limits),
  })
  const bound = (wait.bound ?? []).filter((ref) => unresolved.has(ref))
  return findings.length === 0 ? { keys: remaining.keys, limits: remaining.limits, bound } : { ...wait, ...remaining, bound }
}

export const dropOutdatedPlans = async (tx: Tx, place: PlanPlace, isOutdated: (plan: PlanRow) => boolean): Promise<void> => {
  for (const plan of await waitingPlans(tx, place)) {
    if (plan.backend !== place.backend || !isOutdated(plan)) continue
    const dropped = { state: 'dropped', pending: '[]', dropped: plan.pending, settled_at: tx.now } as const
    await tx.db.updateTable('plans').set(dropped).where('id', '=', plan.id).where('state', '=', 'waiting').execute()
  }
}
