/** The sweep verdicts stored in findings, with everything that blocks the deletion. Shared by `explain`, `sweep` and `orphans`. */
import { byId } from '../../lib/by-id.ts'
import type { PlanDecision } from '../../model/sweep/limits.ts'
import { explain, type Explanation, type ExplainInput } from '../../model/explain/index.ts'
import { isEligible, type Quarantine } from '../../model/sweep/quarantine.ts'
import { blockedBy, type HoldFacts } from '../../model/removal/blocks.ts'
import type { SweepSettings } from '../../model/settings/sweep.ts'
import { verdictReasons, type VerdictReason } from '../../model/sweep/verdict-reasons.ts'
import type { Verdict } from '../../model/sweep/verdict-case.ts'
import { rowsIn } from '../../store/bulk.ts'
import type { FindingRow } from '../../store/findings.ts'
import { instancesOf } from '../../store/instances.ts'
import { openRemovalsOf, type RemovalRow } from '../../store/removals.ts'
import type { Session } from '../../store/store.ts'
import type { AttemptId } from '../../model/ids.ts'
import { readEvidence } from '../../model/findings/evidence.ts'
import type { EngineContext } from '../context.ts'
import { readObstacles } from '../../store/obstacles.ts'
import type { SweepReport } from '../sweep/report.ts'
import { quarantineOf } from '../sweep/findings.ts'

export interface StoredVerdict {
  verdict: Verdict
  judgedAt: number
}

/** Null if the finding has no sweep verdict, or one that this version does not know. */
export const storedVerdictOf = (row: FindingRow): StoredVerdict | null => {
  const { verdict, judgedAt } = readEvidence(row)
  if (verdict?.reason === undefined || !Object.hasOwn(verdictReasons, verdict.reason)) return null
  return { verdict: { ...verdict, proofs: [] } as unknown as Verdict, judgedAt: judgedAt ?? row.last_seen_at }
}

/** `provider/location/native-id` begins with the provider. */
export const providerOfTarget = (target: string): string => target.slice(0, Math.max(0, target.indexOf('/')))

type PlanReport = Partial<Pick<SweepReport, 'plan' | 'saved'>>

/** What a report's plan means for one orphan. Null: the orphan is in no plan, or its removal has started. */
const planFor = (report: PlanReport | undefined, target: string, eligible: boolean): PlanDecision | null => {
  const { plan, saved } = report ?? {}
  if (plan == null || !eligible || plan.removals.includes(target)) return null
  const [id, why] = [plan.id ?? '', plan.why ?? '']
  const wait = { kind: 'wait', id, entries: [], limit: 'sweep', allowed: 0, why, whatToDo: plan.whatToDo ?? '' } as const
  if (saved?.targets.includes(target)) return { ...wait, id: saved.id, why: saved.why, limit: 'person' }
  if (plan.kind === 'wait') return wait
  return { kind: 'begin', id, entries: [], later: [{ target, provider: '', kind: '', rule: '', fingerprint: '' }], why }
}

export interface OrphanStatus extends StoredVerdict {
  target: string
  name: string
  findingId: string | null
  quarantine: Quarantine | null
  settings: SweepSettings
  plan: PlanDecision | null
  stoppedBy: string | null
  /** The open removal of its attempt. */
  removal: RemovalRow | null
}

export interface Subject extends StoredVerdict {
  target: string
  name: string
  findingId: string | null
  attemptId: string | null
  project: string | null
  scope: string | null
  quarantine: Quarantine | null
  /** The report of the sweep that classified it. */
  report: PlanReport | undefined
}

/** Adds what currently blocks each subject: holds, freezes, stops, plans and its own removal. */
export const statusesOf = async (
  session: Session,
  context: EngineContext,
  subjects: readonly Subject[],
  now: number,
): Promise<OrphanStatus[]> => {
  if (subjects.length === 0) return []
  const attemptIds = subjects.flatMap((one) => (one.attemptId === null ? [] : [one.attemptId as AttemptId]))
  const attempts = byId(await rowsIn(session, 'attempts', 'id', attemptIds))
  const instances = byId(await instancesOf(session, [...attempts.values()]))
  const removals = new Map((await openRemovalsOf(session, attemptIds)).map((row): [string, RemovalRow] => [row.attempt_id, row]))
  const { holds, frozenScopes } = await readObstacles(session, now)
  return subjects.map((one) => {
    const settings = context.sweepSettings(providerOfTarget(one.target))
    const attempt = attempts.get(one.attemptId ?? '')
    const instanceId = attempt?.instance_id ?? ''
    const about = {
      resourceKeys: [one.target],
      instanceId,
      leaseId: instances.get(instanceId)?.lease_id ?? null,
      issuedAt: instances.get(instanceId)?.created_at,
      project: one.project ?? '',
      scope: one.scope ?? '',
      ...(attempt === undefined ? {} : { madeAt: attempt.opened_at }),
    }
    const eligible = one.quarantine !== null && isEligible(one.quarantine, settings.graceMs.value, now)
    const { target, name, findingId, quarantine, verdict, judgedAt } = one
    const plan = planFor(one.report, target, eligible)
    const stoppedBy = blockedBy(about, holds as HoldFacts[], frozenScopes)
    return {
      target,
      name,
      findingId,
      quarantine,
      verdict,
      judgedAt,
      settings,
      plan,
      stoppedBy,
      removal: removals.get(one.attemptId ?? '') ?? null,
    }
  })
}

/** Skips findings without a sweep verdict. */
export const subjectsOf = async (session: Session, rows: readonly FindingRow[]): Promise<Subject[]> => {
  const ids = [...new Set(rows.flatMap((row) => (row.sweep_id === null ? [] : [row.sweep_id])))]
  const reports = new Map(
    (await rowsIn(session, 'sweeps', 'id', ids)).map((row) => [row.id, JSON.parse(row.certificate ?? '{}') as PlanReport]),
  )
  return rows.flatMap((row): Subject[] => {
    const stored = storedVerdictOf(row)
    if (stored === null) return []
    const { target_id: target, target_name: name, id: findingId, attempt_id: attemptId, project, scope } = row
    return [
      {
        ...stored,
        target,
        name,
        findingId,
        attemptId,
        project,
        scope,
        quarantine: quarantineOf(row),
        report: reports.get(row.sweep_id ?? ''),
      },
    ]
  })
}

export const explainStatus = (
  one: OrphanStatus,
  subject: string,
  now: number,
  current: Partial<ExplainInput> = {},
): Explanation & { reason: VerdictReason } => ({
  ...explain({
    subject,
    target: one.target,
    verdict: one.verdict,
    judgedAt: one.judgedAt,
    quarantine: one.quarantine,
    mode: one.settings.mode.value,
    graceMs: one.settings.graceMs.value,
    plan: one.plan,
    stoppedBy: one.stoppedBy,
    now,
    ...current,
  }),
  reason: one.verdict.reason,
})
