/** Sweep requests: run, dry-run, and read reports. */
import { LeaseholdError } from '../../../model/errors.ts'
import type { SweepOrphanView, SweepView } from '../../../model/wire/index.ts'
import { listBackends, type BackendRow } from '../../../store/backends.ts'
import { requestSweepOf } from '../../../store/cleanups.ts'
import { listFindings } from '../../../store/findings.ts'
import { listSweeps as list, sweepById, type SweepRow } from '../../../store/sweeps.ts'
import type { Session } from '../../../store/store.ts'
import { projectFor, requireFull, requireOperator, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { refuseBackend, requireKnown } from '../../reports/validate-filters.ts'
import { statusesOf, subjectsOf } from '../../explain/verdicts.ts'
import { dryRun } from '../../sweep/dry-run.ts'
import { unenrolledWork, type SweepWork } from '../../sweep/load.ts'
import { eachBounded } from '../../../lib/bounded.ts'
import { reportOfRow, reportView, orphanView, pendingView, sweepRowView } from './views.ts'
import { planById } from '../../../store/plans.ts'
import { withTargetForecasts } from '../../explain/list-forecasts.ts'
import { orphanBackstops } from '../../explain/orphan-backstops.ts'
import { dismissedCount, reviewCount, sweepStatus } from '../../../model/status/sweep.ts'
import { listFindings as listFindingViews } from './findings.ts'

const pollMs = 500
const dryRunsAtOnce = 4
/** The most orphans shown with a sweep; `leasehold findings` lists all. */
const mostOrphans = 200
/** Each forecast takes about 10 ms in a large account. */

export interface SweepInput {
  project?: string
  /** Missing: every backend of the project that can be swept. */
  backend?: string
}

const idOf = (backend: BackendRow): string => `${backend.project}/${backend.name}`
const aboutOf = (backend: BackendRow) => ({ project: backend.project, backend: backend.name, provider: backend.provider })

/** Why the backend cannot be swept, or null. */
const obstacleOf = (context: EngineContext, backend: BackendRow): string | null => {
  const provider = context.providers.get(backend.provider)
  if (!provider) return `backend "${backend.name}": this coordinator has no provider "${backend.provider}"`
  if (!provider.list) return `backend "${backend.name}": provider "${backend.provider}" cannot list resources, so it cannot be swept`
  const { mode } = context.sweepSettings(backend.provider)
  return mode.value === 'off' ? `backend "${backend.name}": sweeps of "${backend.provider}" are off (${mode.origin})` : null
}

/**
 * The requested backends, including draining ones.
 * @throws LeaseholdError bad_request for an unknown backend, not_found if the project has none, sweep_disabled if none of them can be swept
 */
export const backendsFor = async (context: EngineContext, actor: Actor, input: SweepInput): Promise<BackendRow[]> => {
  const project = projectFor(actor, input.project)
  const backends = await context.store.read(async (session) => {
    // A deleted project or backend is swept until it has drained.
    await requireKnown(context, session, actor, { project })
    const all = await listBackends(session, project)
    if (input.backend === undefined) return all
    const named = all.filter((one) => one.name === input.backend)
    return named.length > 0 ? named : refuseBackend(project, input.backend, all)
  })
  if (backends.length === 0)
    throw new LeaseholdError('not_found', `project "${project}" has no backend; add one with "leasehold backend add"`)
  const able = backends.filter((one) => obstacleOf(context, one) === null)
  if (able.length === 0)
    throw new LeaseholdError(
      'sweep_disabled',
      `${backends.map((one) => obstacleOf(context, one)).join('; ')}; "leasehold admin config" shows the settings`,
    )
  return able
}

const orphansOf = (context: EngineContext, backend: BackendRow, now: number): Promise<SweepOrphanView[]> =>
  context.store.read(async (session) => {
    const filter = { project: backend.project, state: 'open', codes: ['orphan'], backend: backend.name, limit: mostOrphans } as const
    const findings = await listFindings(session, filter)
    const backstops = await orphanBackstops(session, context, findings, now)
    const statuses = await statusesOf(session, context, await subjectsOf(session, findings), now)
    return statuses.map((one) => orphanView(one, now, backstops.get(one.findingId ?? '')))
  })

/** A listing that began before the request does not count. */
const sweptSince = async (session: Session, backend: BackendRow, since: number): Promise<SweepRow | null> => {
  const [row] = await list(session, { project: backend.project, backend: backend.name, limit: 1 })
  return row && (reportOfRow(row)?.startedAt ?? 0) >= since ? row : null
}

/** The newest report with the backend's open orphans; null if no sweep has started since then. */
export const latestSweep = async (context: EngineContext, backend: BackendRow, since = 0): Promise<SweepView | null> => {
  const row = await context.store.read((session) => sweptSince(session, backend, since))
  return row && sweepRowView(row, backend.provider, await orphansOf(context, backend, await context.store.now()))
}

const answerOf = async (
  context: EngineContext,
  backend: BackendRow,
  since: number,
  end: number,
  signal: AbortSignal,
): Promise<SweepView> => {
  for (;;) {
    const remainingMs = end - performance.now()
    // Subscribe before reading, so that a sweep that ends in between is not missed.
    const change =
      remainingMs > 0 && !signal.aborted ? context.signals.nextChange(`sweep:${idOf(backend)}`, Math.min(pollMs, remainingMs)) : null
    const latest = await latestSweep(context, backend, since)
    if (latest) return latest
    if (change === null) return pendingView(aboutOf(backend), context.sweepSettings(backend.provider).mode.value)
    await change
  }
}

/**
 * Requests a sweep of each backend, regardless of its gate, and waits up to `waitMs` for the reports.
 * @returns one view per backend; `pending` for a sweep that is still running
 * @throws LeaseholdError forbidden, not_found, sweep_disabled
 */
export const requestSweep = async (
  context: EngineContext,
  actor: Actor,
  input: SweepInput,
  waitMs: number,
  signal: AbortSignal,
): Promise<SweepView[]> => {
  requireOperator(actor)
  return sweepNow(context, await backendsFor(context, actor, input), waitMs, signal)
}

export const sweepNow = async (
  context: EngineContext,
  backends: readonly BackendRow[],
  waitMs: number,
  signal: AbortSignal,
): Promise<SweepView[]> => {
  const end = performance.now() + waitMs
  const since = await context.store.write((tx) => requestSweepOf(tx, backends))
  context.signals.wake('sweep')
  return Promise.all(backends.map((backend) => answerOf(context, backend, since, end, signal)))
}

/** @throws LeaseholdError sweep_disabled */
export const workFor = async (context: EngineContext, backend: BackendRow): Promise<SweepWork> => {
  const work = await unenrolledWork(context, backend)
  if (!work) throw new LeaseholdError('sweep_disabled', obstacleOf(context, backend) ?? `backend "${backend.name}" cannot be listed`)
  return work
}

const dryRunOne = async (context: EngineContext, backend: BackendRow, signal: AbortSignal): Promise<SweepView> => {
  const work = await workFor(context, backend)
  const { report, orphans } = await dryRun(context, work, signal)
  const now = await context.store.now()
  const status = await context.store.read((session) =>
    statusesOf(
      session,
      context,
      orphans.slice(0, mostOrphans).map(({ classified, quarantine }) => ({
        verdict: classified.verdict,
        judgedAt: now,
        target: classified.target,
        name: classified.group.members[0]?.name ?? classified.target,
        findingId: null,
        attemptId: (classified.verdict.kind === 'orphan' ? classified.verdict.proofs[0]?.attemptId : undefined) ?? null,
        project: backend.project,
        scope: report.scope,
        quarantine,
        report,
      })),
      now,
    ),
  )
  const backstops = new Map((await orphansOf(context, backend, now)).map(({ target, backstop }) => [target, backstop]))
  return reportView(
    aboutOf(backend),
    report,
    null,
    status.map((one) => orphanView(one, now, backstops.get(one.target))),
  )
}

/**
 * Shows what a sweep would do now. Writes nothing, and makes only read calls. In report mode it shows the plan of delete mode.
 * @throws LeaseholdError forbidden, not_found, sweep_disabled; the signal's reason
 */
export const dryRunSweep = async (context: EngineContext, actor: Actor, input: SweepInput, signal: AbortSignal): Promise<SweepView[]> => {
  requireOperator(actor)
  return eachBounded(await backendsFor(context, actor, input), dryRunsAtOnce, (backend) => dryRunOne(context, backend, signal))
}

const providersOf = async (session: Session, rows: readonly SweepRow[]): Promise<(row: SweepRow) => string | null> => {
  const projects = [...new Set(rows.map((row) => row.project))]
  const backends = (await Promise.all(projects.map((project) => listBackends(session, project)))).flat()
  const known = new Map(backends.map((row) => [idOf(row), row.provider]))
  return (row) => known.get(`${row.project}/${row.backend}`) ?? null
}

/** A group whose finding was dismissed no longer needs review. */
const withDismissed = async (context: EngineContext, actor: Actor, sweeps: SweepView[]): Promise<SweepView[]> => {
  if (sweeps.every((sweep) => reviewCount(sweep) === 0)) return sweeps
  const findings = await listFindingViews(context, actor, { state: 'resolved', limit: 500 })
  return sweeps.map((sweep) => ({ ...sweep, status: sweepStatus(sweep, false, dismissedCount(sweep, findings)) }))
}

/** Sweep reports, newest first. */
export const listSweeps = async (
  context: EngineContext,
  actor: Actor,
  input: { project?: string; backend?: string; limit: number },
): Promise<SweepView[]> => {
  requireFull(actor)
  const sweeps = await context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, input)
    const rows = await list(session, { project, backend: input.backend ?? null, limit: input.limit })
    const providerOf = await providersOf(session, rows)
    return rows.map((row) => sweepRowView(row, providerOf(row)))
  })
  return withDismissed(context, actor, sweeps)
}

/** @throws LeaseholdError not_found, also for one of another project */
export const getSweep = async (context: EngineContext, actor: Actor, id: string): Promise<SweepView> => {
  requireFull(actor)
  const { view, found } = await context.store.read(async (session) => {
    const row = await sweepById(session, id)
    if (!row || !seesProject(actor, row.project))
      throw new LeaseholdError(
        'not_found',
        `no sweep "${id}" exists, or this token cannot read it; "leasehold sweep list" shows recent sweeps`,
      )
    const report = reportOfRow(row)
    // A plan within the limits starts without being saved.
    const saved = await planById(session, report?.saved?.id ?? report?.plan?.id ?? '')
    const bare = sweepRowView(row, (await providersOf(session, [row]))(row))
    return { view: saved ? { ...bare, savedPlanID: saved.id } : bare, found: report?.found }
  })
  const [sweep = view] = await withDismissed(context, actor, [view])
  if (found === undefined) return sweep
  return { ...sweep, found: await withTargetForecasts(context, actor, found) }
}
