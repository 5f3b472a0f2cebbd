/** Saves plans for review, and settles them once they are approved. */
import { iso } from '../../lib/iso-time.ts'
import { redact } from '../../lib/redact.ts'
import { shortPlanId, type PlanEntry } from '../../model/sweep/limits.ts'
import { planMs, projectOf, type ApprovedPlan, type Granted } from '../../model/sweep/plans.ts'
import { reasonOf } from '../../model/sweep/verdict-reasons.ts'
import type { PlanApproval } from '../../model/removal/evidence.ts'
import type { PlannedRemoval } from '../../model/wire/index.ts'
import type { ScopeId } from '../../model/ids.ts'
import { appendEvents } from '../../store/events.ts'
import { approvedPlans, dropOldPlans, planById, savePlan, type PlanRow } from '../../store/plans.ts'
import type { Session, Tx } from '../../store/store.ts'
import { event, type Target } from '../record.ts'
import { memberStates, type Classified } from './classify.ts'
import type { SweepWork } from './load.ts'
import { type OrphanEntry, findingsOf } from './removal-evidence.ts'

const mostFacts = 12

/** The targets of a plan's events. */
export const planTargets = (row: Pick<PlanRow, 'id' | 'project' | 'backend'>): Target[] => [
  { type: 'plan', id: row.id, name: shortPlanId(row.id) },
  { type: 'backend', id: `${row.project}/${row.backend}`, name: row.backend },
]

export const entriesOf = (row: Pick<PlanRow, 'entries'>): PlannedRemoval[] => JSON.parse(row.entries) as PlannedRemoval[]

const shown = (entry: OrphanEntry, finding: string | null): PlannedRemoval => {
  const { classified, quarantine } = entry.recorded
  const { verdict, group } = classified
  return {
    target: entry.target,
    provider: entry.provider,
    kind: entry.kind,
    rule: entry.rule,
    fingerprint: entry.fingerprint,
    ...(entry.states === undefined ? {} : { states: entry.states }),
    members: memberStates(classified),
    ...(entry.restarted ? { restarted: true } : {}),
    name: redact(group.members[0]?.name ?? entry.target),
    ref: group.ref ?? '',
    findingID: finding,
    firstSeenAt: iso(quarantine?.firstSeenAt ?? 0),
    lastSeenAt: iso(quarantine?.lastSeenAt ?? 0),
    timesSeen: quarantine?.timesSeen ?? 0,
    why: redact(verdict.text ?? reasonOf(verdict.reason).text),
    proof: verdict.kind === 'orphan' ? verdict.facts.slice(0, mostFacts).map((one) => redact(one.fact)) : [],
  }
}

export interface NewPlan {
  id: string
  scope: string
  entries: readonly OrphanEntry[]
  oursInScope: number
  /** The limit that the plan exceeds; null: an operator requested the plan. */
  why: string | null
  madeBy: string
}

export const writePlan = async (tx: Tx, work: SweepWork, plan: NewPlan): Promise<void> => {
  const findings = await findingsOf(tx, plan.entries, { project: work.backend.project, scope: plan.scope })
  await writeShownPlan(
    tx,
    work.backend,
    plan,
    plan.entries.map((entry) => shown(entry, findings.get(entry.target) ?? null)),
  )
}

interface Planner {
  backend: { project: string; name: string; provider: string }
}

/** Saves a plan that waits for approval. */
export const writeShownPlan = async (
  tx: Tx,
  { project, name, provider }: Planner['backend'],
  plan: Omit<NewPlan, 'entries'>,
  entries: readonly PlannedRemoval[],
): Promise<void> => {
  await dropOldPlans(tx, project, name, tx.now - planMs)
  await savePlan(tx, {
    id: plan.id,
    project,
    backend: name,
    provider,
    scope: plan.scope as ScopeId,
    entries: JSON.stringify(entries),
    pending: JSON.stringify(entries.map((entry) => entry.target)),
    dropped: '[]',
    ours: plan.oursInScope,
    why: plan.why,
    state: 'waiting',
    made_by: plan.madeBy,
    approved_by: null,
    approved_at: null,
    approval_reason: null,
    settled_at: null,
  })
}

/** The backend's approved plans that are not settled yet. */
export const loadApproved = async (session: Session, work: Planner): Promise<ApprovedPlan[]> =>
  (await approvedPlans(session, work.backend.project, work.backend.name)).map((row) => {
    const pending = new Set(JSON.parse(row.pending) as string[])
    return { id: row.id, approvedAt: row.approved_at ?? 0, pending: entriesOf(row).filter((entry) => pending.has(entry.target)) }
  })

/** The approval, to be copied into the removals' evidence, which outlives the plan. */
export const approvalOf = async (session: Session, id: string): Promise<PlanApproval | null> => {
  const row = await planById(session, id)
  if (row?.approved_by == null) return null
  return { by: row.approved_by, reason: row.approval_reason ?? '', at: row.approved_at ?? 0, madeBy: row.made_by }
}

/** An entry that the plan did not start. Older versions stored only the target. */
export type Dropped = string | { target: string; by: string; isCancelled?: true }
export const droppedOf = (row: Pick<PlanRow, 'dropped'>): { target: string; by: string | null; isCancelled?: true }[] =>
  (JSON.parse(row.dropped) as Dropped[]).map((one) => (typeof one === 'string' ? { target: one, by: null } : one))

/** The hold that protected each group in this sweep, by target. */
export const holdsMet = (classified: readonly Classified[]): Map<string, string> =>
  new Map(
    classified.flatMap(({ target, verdict }): [string, string][] => {
      const hold = verdict.reason === 'protected.hold' ? verdict.facts.find((one) => one.source === 'hold') : undefined
      return hold === undefined ? [] : [[target, hold.fact]]
    }),
  )

const targetsOf = (entries: readonly PlanEntry[]): string[] => entries.map((entry) => entry.target)

/** Updates the approved plans after a sweep. The caller has already started their removals. */
export const settleGranted = async (tx: Tx, work: Planner, all: readonly Granted[], holds: ReadonlyMap<string, string>): Promise<void> => {
  for (const one of all) {
    const row = await tx.db.selectFrom('plans').selectAll().where('id', '=', one.id).executeTakeFirst()
    if (!row) continue
    const dropped: Dropped[] = [
      ...(JSON.parse(row.dropped) as Dropped[]),
      ...targetsOf(one.dropped).map((target) => {
        const by = holds.get(target)
        return by === undefined ? target : { target, by }
      }),
    ]
    const settled = one.pending.length === 0
    const begunAny = entriesOf(row).length > dropped.length
    await tx.db
      .updateTable('plans')
      .set({
        pending: JSON.stringify(targetsOf(one.pending)),
        dropped: JSON.stringify(dropped),
        ...(settled ? { state: begunAny ? ('begun' as const) : ('dropped' as const), settled_at: tx.now } : {}),
      })
      .where('id', '=', one.id)
      .execute()
    if (one.begin.length === 0 && one.dropped.length === 0) continue
    const targets = planTargets(row)
    const payload = { begun: one.begin.length, dropped: one.dropped.length, pending: one.pending.length }
    await appendEvents(tx, [event(tx, 'plan.begun', payload, { project: projectOf(work.backend), targets })])
  }
}
