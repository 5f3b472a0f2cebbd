/** Explains sweeps, holds, events and backends. */
import { counted } from '../../lib/counted.ts'
import { briefDuration } from '../../lib/duration.ts'
import { iso, isoOrNull } from '../../lib/iso-time.ts'
import type { ExplanationNode } from '../../model/explain/index.ts'
import { advice, step, type Step } from '../../model/explain/next-step.ts'
import { reasonText } from '../../model/sweep/verdict-reasons.ts'
import { findBackend, type BackendRow } from '../../store/backends.ts'
import { circuitOpenUntil, circuitText, triggersText } from '../../model/sweep/index.ts'
import { cellsOf } from '../../store/cells.ts'
import { circuitOf } from '../../store/circuits.ts'
import type { HoldRow } from '../../store/holds.ts'
import { listSweeps, type SweepRow } from '../../store/sweeps.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import type { SweepReport } from '../sweep/report.ts'
import { findingNode, freezeNode, holdNode } from './owner-tree.ts'
import { checkAccount } from './scene.ts'
import { conclusionNode, node, type Explained } from './types.ts'

const outcomes: Record<string, string> = {
  clean: 'The listing was complete, and everything found was handled or reported.',
  unsettled: 'A follow-up sweep is needed soon.',
  failed: 'The sweep failed and will be retried with backoff.',
}

const planNode = (plan: NonNullable<SweepReport['plan']>, at: number): ExplanationNode =>
  node(
    'plan',
    at,
    plan.kind === 'wait'
      ? `Plan ${plan.id} (${counted(plan.waiting, 'removal')}) exceeds the deletion limits and needs approval: ${plan.why}`
      : `Plan ${plan.id} started ${counted(plan.removals.length, 'removal')}${plan.why === null ? '' : `; ${plan.why}`}`,
    [...plan.removals.map((target) => node('plan', at, target)), plan.whatToDo == null ? null : node('plan', at, plan.whatToDo)],
  )

const reportNodes = (report: SweepReport): ExplanationNode[] => {
  const at = report.endedAt
  const { counts } = report
  const nodes = [
    node('gate', report.startedAt, `Triggered by: ${triggersText(report.reasons) || 'nothing'}`),
    node('mode', report.startedAt, `Sweep mode was ${report.mode}`),
    report.error === null ? null : node('listing', at, `error: ${report.error}`),
    report.cells.length === 0
      ? null
      : node(
          'coverage',
          at,
          `${counted(counts.listed, 'resource')} listed; inventory check: ${report.guard}`,
          report.cells.map((cell) =>
            node(
              'coverage',
              at,
              `${cell.location}, ${cell.kind}: ${cell.state}${cell.why === null ? '' : ` (${cell.why})`}, ${counted(cell.resources, 'resource')}, ${counted(cell.pages, 'page')}`,
            ),
          ),
        ),
    node(
      'ledger',
      at,
      `Found ${counts.seen} of ${counted(counts.expected, 'active box', 'active boxes')} expected; the account has ${counted(counts.oursInScope, 'managed group')}`,
    ),
    ...Object.entries(report.verdicts).map(([reason, count]) => node('verdict', at, `${count} × ${reason}: ${reasonText(reason)}`)),
    report.plan === null ? null : planNode(report.plan, at),
  ]
  return nodes.filter((one) => one !== null)
}

const cleanupOf = (session: Session, project: string, backend: string) =>
  session.db.selectFrom('cleanups').selectAll().where('id', '=', `${project}/${backend}`).executeTakeFirst()

/** @param pausedUntil when the account's circuit breaker closes; a sweep that is due earlier waits until then */
const nextSweep = async (session: Session, project: string, backend: string, pausedUntil: number | null): Promise<Step> => {
  const row = await cleanupOf(session, project, backend)
  if (!row || row.due_at === null) return step('sweep', 'sweep now')
  return row.lock_owner === null
    ? step('sweep', `wait for the next sweep, due at ${iso(Math.max(row.due_at, pausedUntil ?? 0))}, or sweep now`)
    : advice('Wait for the sweep in progress.')
}

const pausedUntil = async (session: Session, project: string, name: string, now: number): Promise<number | null> => {
  const backend = await findBackend(session, project, name)
  const circuit = backend?.scope == null ? undefined : await circuitOf(session, backend.provider, backend.scope)
  return circuitOpenUntil(circuit && { openUntil: circuit.open_until }, now)
}

export const explainSweep = async (session: Session, row: SweepRow, now: number): Promise<Explained> => {
  const report = row.certificate === null ? null : (JSON.parse(row.certificate) as SweepReport)
  const verdict = row.outcome ?? 'inFlight'
  const at = row.finished_at ?? row.started_at
  return {
    type: 'sweep',
    project: row.project,
    subject: `sweep ${row.id} of backend ${row.project}/${row.backend}`,
    verdict,
    reason: null,
    tree: conclusionNode(
      { verdict, reason: null, text: outcomes[verdict] ?? 'The sweep is in progress.' },
      at,
      report === null ? [] : reportNodes(report),
    ),
    heldBack: (report?.why ?? []).map((what) => ({ what, until: null })),
    next: [await nextSweep(session, row.project, row.backend, await pausedUntil(session, row.project, row.backend, now))],
  }
}

export const explainHold = (row: HoldRow, now: number): Explained => {
  const over = row.removed_at !== null ? row.removed_at : row.until_at !== null && row.until_at <= now ? row.until_at : null
  const verdict = over === null ? 'held' : 'ended'
  const text = over === null ? `The hold protects ${row.target_type} ${row.target_id} from deletion.` : 'The hold is no longer active.'
  return {
    type: 'hold',
    project: row.project,
    subject: `hold ${row.id} on ${row.target_type} ${row.target_id}`,
    verdict,
    reason: null,
    tree: conclusionNode({ verdict, reason: null, text }, over ?? now, [
      holdNode(row),
      row.removed_at === null ? null : node('hold', row.removed_at, `Removed by ${row.removed_by ?? 'an unknown user'}`),
    ]),
    heldBack: [],
    outlook:
      over === null
        ? {
            notes: [
              `The hold blocks deletion of the ${row.target_type} until ${row.until_at === null ? 'it is removed' : iso(row.until_at)}.`,
            ],
            next: [step(`hold remove ${row.id}`, 'allow deletion')],
          }
        : undefined,
  }
}

export interface EventFacts {
  id: string
  at: number
  code: string
  project: string | null
  actor: string
  message: string
  targets: readonly { type: string; id: string; name: string }[]
}

export const explainEvent = (event: EventFacts): Explained => ({
  type: 'event',
  project: event.project,
  subject: `event ${event.id}`,
  verdict: 'ended',
  reason: null,
  tree: conclusionNode({ verdict: 'ended', reason: null, text: 'This event is in the past.' }, event.at, [
    node(
      'event',
      event.at,
      `${event.code}, by ${event.actor}: ${event.message}`,
      event.targets.map((target) => node('event', event.at, `about ${target.type} ${target.id} (${target.name})`)),
    ),
  ]),
  heldBack: [],
  next: event.targets.slice(0, 1).map(({ id }) => step(`explain ${id}`, 'show the current state of its target')),
})

/** One line for each location and cause that the latest sweep could not list, or the error that kept it from listing at all. */
const listingProblems = (cells: Awaited<ReturnType<typeof cellsOf>>, newest: SweepRow | undefined): string[] => {
  const report = JSON.parse(newest?.certificate ?? 'null') as SweepReport | null
  if (report?.error && report.cells.length === 0) return [`the latest sweep failed: ${report.error}`]
  const failed = cells.filter(({ state }) => state !== 'complete')
  const causeOf = ({ state, why }: (typeof cells)[number]): string => (state === 'denied' ? `permission ${why} is missing` : (why ?? state))
  return [...new Set(failed.map((cell) => `${cell.location} could not be listed: ${causeOf(cell)}`))]
}

/** Why a backend is, or is not, swept. */
export const explainBackend = async (session: Session, context: EngineContext, row: BackendRow, now: number): Promise<Explained> => {
  const id = `${row.project}/${row.name}`
  const settings = context.sweepSettings(row.provider)
  const cleanup = await cleanupOf(session, row.project, row.name)
  const [newest] = await listSweeps(session, { project: row.project, backend: row.name, limit: 1 })
  const findings = await session.db
    .selectFrom('findings')
    .selectAll()
    .where('project', '=', row.project)
    .where('target_type', '=', 'backend')
    .where('target_id', '=', id)
    .where('state', '=', 'open')
    .execute()
  const freezes = await session.db
    .selectFrom('freezes')
    .selectAll()
    .where('scope', 'in', ['*', row.scope ?? '*'])
    .execute()
  const cells = row.scope === null ? [] : await cellsOf(session, { project: row.project, backend: row.name, scope: row.scope })
  const circuit = row.scope === null ? undefined : await circuitOf(session, row.provider, row.scope)
  const openUntil = circuitOpenUntil(circuit && { openUntil: circuit.open_until }, now)
  const draining = row.deleted_at !== null
  const verdict = draining ? 'ended' : 'tracked'
  const problems = listingProblems(cells, newest)
  const about = draining
    ? 'The backend is deleted and draining: it is swept until no managed resources remain.'
    : `A backend of ${row.provider}, account ${row.scope ?? 'not read yet'}.`
  const unswept =
    settings.mode.value === 'off'
      ? 'Sweeps are off.'
      : 'Not enrolled for sweeps yet. A cloud backend is enrolled within a minute, and any other once its project has had a box.'
  const text = [
    ...(problems.length > 0 ? ['The latest listing was incomplete, so orphans may be unnoticed.'] : []),
    ...(cleanup && settings.mode.value !== 'off' ? [] : [unswept]),
    about,
  ].join(' ')
  return {
    type: 'backend',
    project: row.project,
    subject: `backend ${id}`,
    verdict,
    reason: null,
    tree: conclusionNode({ verdict, reason: null, text }, row.deleted_at ?? row.created_at, [
      node('mode', now, `Sweep mode is ${settings.mode.value} (${settings.mode.origin})`),
      node(
        'mode',
        now,
        `Sweep interval is ${briefDuration(settings.intervalMs.value)} (${settings.intervalMs.origin}); grace period is ${briefDuration(settings.graceMs.value)} (${settings.graceMs.origin})`,
      ),
      cleanup ? node('cleanup', cleanup.enrolled_at, 'Enrolled for sweeps') : node('cleanup', now, 'Not enrolled for sweeps yet'),
      cleanup?.clean_at == null ? null : node('cleanup', cleanup.clean_at, 'Inventory verified up to this time'),
      cleanup?.listed_at == null
        ? null
        : node('cleanup', cleanup.listed_at, `Latest listing started; it ended ${cleanup.outcome ?? 'without an outcome'}`),
      ...cells.map((cell) =>
        node(
          'coverage',
          cell.listed_at,
          `${cell.location}, ${cell.kind}: ${cell.state}${cell.why === null ? '' : ` (${cell.why})`} in the latest listing; ${cell.clean_at === null ? 'never verified' : `verified up to ${iso(cell.clean_at)}`}`,
        ),
      ),
      circuit === undefined
        ? null
        : node('circuit', circuit.failed_at, `Account: ${circuitText({ ...circuit, openUntil: isoOrNull(openUntil) })}`),
      newest ? node('sweep', newest.finished_at ?? newest.started_at, `Latest sweep is ${newest.id}`) : null,
      ...findings.map(findingNode),
      ...freezes.map(freezeNode),
    ]),
    heldBack: [
      ...problems.map((what) => ({ what, until: null })),
      ...(openUntil === null
        ? []
        : [{ what: `open circuit breaker for account ${row.scope}: scheduled sweeps are paused`, until: openUntil }]),
    ],
    next: [...(problems.length > 0 ? [checkAccount] : []), await nextSweep(session, row.project, row.name, openUntil)],
  }
}
