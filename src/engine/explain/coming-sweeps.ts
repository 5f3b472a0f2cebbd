/** What the backend's sweeps will do with a reported resource, by their own schedule, quarantine and plan. */
import { sha256 } from '../../lib/sha256.ts'
import type { Blocker } from '../../model/explain/forecast.ts'
import { step } from '../../model/explain/next-step.ts'
import type { ExplainInput } from '../../model/explain/sweep-outlook.ts'
import { deletesOrphans } from '../../model/settings/sweep.ts'
import { approvalMarks } from '../../model/sweep/approval-wait.ts'
import { waitingPlanOf, type PlanDecision, type PlanEntry } from '../../model/sweep/limits.ts'
import { planWith } from '../../model/sweep/plans.ts'
import { eligibleAt } from '../../model/sweep/quarantine.ts'
import { membersOf } from '../../model/findings/evidence.ts'
import { circuitOf } from '../../store/circuits.ts'
import { listBackends } from '../../store/backends.ts'
import type { FindingRow } from '../../store/findings.ts'
import { unfinishedRemovalsOf } from '../../store/removals.ts'
import type { Session } from '../../store/store.ts'
import { listSweeps } from '../../store/sweeps.ts'
import { manualSteps } from '../remove/remaining.ts'
import { orphanWait, planPlace, waitingPlans } from '../sweep/approval-wait.ts'
import { entriesOf, loadApproved } from '../sweep/approved.ts'
import { openFindingsOf, quarantineOf } from '../sweep/findings.ts'
import { sweepWork, type SweepWork } from '../sweep/load.ts'
import { dailyRoomAt, removalHistory } from '../sweep/plan.ts'
import type { SweepReport } from '../sweep/report.ts'
import { checkAccount, type Scene } from './scene.ts'
import { once } from './shared-reads.ts'
import { storedVerdictOf, type OrphanStatus } from './verdicts.ts'

/** Why the latest sweep does not count for this resource's quarantine. */
const listingProblems = (report: SweepReport | null, { provider, backend }: SweepWork, row: FindingRow): Blocker[] => {
  const problem = (why: string, lift = checkAccount): Blocker[] => [{ what: `account problem: ${why}`, until: null, lift }]
  if (report === null) return []
  if (report.cells.length === 0 && report.error !== null) return problem(`the last sweep failed: ${report.error}`)
  // A group looks incomplete if any of its kinds was not listed.
  const isAboutShape = storedVerdictOf(row)?.verdict.reason === 'protected.report-only'
  const cell = report.cells.find(
    (one) => one.state !== 'complete' && one.location === membersOf(row)[0]?.location && (isAboutShape || one.kind === provider.ownerKind),
  )
  if (cell)
    return problem(
      `the last sweep could not list ${cell.location}: ${cell.state === 'denied' ? `permission ${cell.why} is missing` : cell.why}`,
    )
  const override = step(`sweep --override ${backend.name} --reason TEXT`, 'if the missing resources are really gone')
  return report.guard.startsWith('tripped') ? problem(`the inventory check ${report.guard}`, override) : []
}

interface PlanInput {
  scope: string
  now: number
  /** When the sweep begins. */
  at: number
  oursInScope: number
  marksOf: ReturnType<typeof approvalMarks>
}

/** The plan of a coming sweep, with every orphan that is eligible by then. */
const planAt = async (session: Session, work: SweepWork, { scope, now, at, oursInScope, marksOf }: PlanInput) => {
  const orphans = (await openFindingsOf(session, work, scope)).filter(({ code }) => code === 'orphan')
  const removals = await unfinishedRemovalsOf(
    session,
    orphans.flatMap((one) => one.attempt_id ?? []),
  )
  const stateOf = new Map(removals.map((one) => [one.attempt_id as string | null, one.state]))
  const eligible = orphans.flatMap((one): PlanEntry[] => {
    const [quarantine, rule, removal] = [quarantineOf(one), storedVerdictOf(one)?.verdict.reason, stateOf.get(one.attempt_id)]
    const graceMs = work.settings.graceMs.value
    // An orphan whose quarantine has not restarted yet still needs approval.
    const marks = marksOf(one.ref ?? '')
    const restartsAt = marks.awaitsApproval || marks.isBound ? now : Infinity
    const dueAt = quarantine ? eligibleAt(quarantine, graceMs) : restartsAt + graceMs
    if (!rule || (removal && removal !== 'gave-up') || dueAt > at) return []
    return [
      {
        target: one.target_id,
        provider: work.backend.provider,
        kind: membersOf(one)[0]?.kind ?? '',
        rule,
        fingerprint: one.fingerprint,
        ...marks,
      },
    ]
  })
  // The answer assumes that nothing changes, so the machines' states are as approved.
  const approved = (await loadApproved(session, work)).map((plan) => ({
    ...plan,
    pending: plan.pending.map(({ states: _states, ...entry }) => entry),
  }))
  const past = await removalHistory(session, scope, work.provider.ownerKind, at)
  return planWith(eligible, approved, () => true, at, { ...past, oursInScope, hash: sha256 }, work.limits)
}

/** Null: nothing in the plan delays the orphan. */
const delayOf = ({ decision, granted }: Awaited<ReturnType<typeof planAt>>, row: FindingRow): PlanDecision | null => {
  for (const { id, dropped } of granted) {
    const later = dropped.filter(({ target }) => target === row.target_id)
    if (later.length > 0)
      return { kind: 'begin', id, entries: [], later, why: 'its approval has expired, or the resource has changed since' }
  }
  const isOwn = ({ target }: PlanEntry): boolean => target === row.target_id
  if (decision.kind === 'begin' && decision.later.some(isOwn)) return decision
  const waiting = waitingPlanOf(decision)
  return waiting?.entries.some(isOwn) ? waiting : null
}

/** The newest waiting plan that shows each orphan as it is, by target and fingerprint. */
const savedPlanIds = async (session: Session, work: SweepWork, scope: string): Promise<Map<string, string>> => {
  const plans = (await waitingPlans(session, planPlace(work.backend, scope))).toSorted((a, b) => a.seen_at - b.seen_at)
  return new Map(plans.flatMap((plan) => entriesOf(plan).map(({ target, fingerprint }) => [`${target} ${fingerprint}`, plan.id])))
}

type ComingSweeps = Partial<Pick<ExplainInput, 'sweeps' | 'plan' | 'manual' | 'awaitsApproval' | 'roomAt'>>

export const comingSweeps = async (session: Session, scene: Scene, row: FindingRow, status: OrphanStatus): Promise<ComingSweeps> => {
  const [project, name, { context, now }] = [row.project ?? '', row.backend ?? '', scene]
  const cleanup = await session.db.selectFrom('cleanups').selectAll().where('id', '=', `${project}/${name}`).executeTakeFirst()
  const backends = await listBackends(session, project)
  const backend = backends.find((one) => one.name === name)
  const work = cleanup && backend && sweepWork(context, cleanup, backend, backends)
  if (!cleanup || !work) return {}
  const [newest] = await listSweeps(session, { project, backend: name, limit: 1 })
  const report = JSON.parse(newest?.certificate ?? 'null') as SweepReport | null
  const pausedUntil = (await circuitOf(session, work.backend.provider, row.scope ?? ''))?.open_until ?? 0
  const nextAt = cleanup.lock_owner === null ? cleanup.due_at && Math.max(cleanup.due_at, pausedUntil, now) : now
  const problems = scene.problems.length > 0 ? scene.problems : listingProblems(report, work, row)
  const members = membersOf(row).map((one) => ({ facts: {}, scope: row.scope, ...one }) as Parameters<typeof manualSteps>[0][number])
  const wasPartial = report?.cells.some(({ state, location }) => state !== 'complete' && location === members[0]?.location) === true
  const base = {
    sweeps: { nextAt, intervalMs: work.settings.intervalMs.value, problems, wasPartial },
    manual: members.every((one) => one.immutableId) ? manualSteps(members, work.provider, work.config) : '',
  }
  if (!deletesOrphans(scene.mode)) return base
  const [scope, oursInScope] = [row.scope ?? '', report?.counts.oursInScope ?? 0]
  const marksOf = await once(session, `wait ${cleanup.id} ${scope}`, async () =>
    approvalMarks(await orphanWait(session, work, scope, oursInScope), scene.mode),
  )
  const marks = marksOf(row.ref ?? '')
  const isWaiting = marks.awaitsApproval || marks.isBound
  if (row.code !== 'orphan') return { ...base, awaitsApproval: isWaiting }
  const at = Math.max(nextAt ?? now, (status.quarantine?.firstSeenAt ?? now) + work.settings.graceMs.value)
  const planned = await once(session, `plan ${cleanup.id} ${scope} ${at}`, () =>
    planAt(session, work, { scope, now, at, oursInScope, marksOf }),
  )
  const plan = delayOf(planned, row)
  const isApproved = planned.granted.some(({ begin }) => begin.some(({ target }) => target === row.target_id))
  const awaitsApproval = isWaiting && !isApproved
  if (plan?.kind !== 'wait') return { ...base, plan, awaitsApproval }
  // Only a plan that a sweep has saved, and that nobody has cancelled, can be approved.
  const saved = await once(session, `saved ${cleanup.id} ${scope}`, () => savedPlanIds(session, work, scope))
  const roomAt = plan.limit === 'day' ? await dailyRoomAt(session, scope, 1, work.limits.perDay, now) : now
  return { ...base, awaitsApproval, roomAt, plan: { ...plan, id: saved.get(`${row.target_id} ${row.fingerprint}`) ?? '' } }
}
