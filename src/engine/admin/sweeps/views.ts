/** API views of sweeps. */
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { eligibleAt } from '../../../model/sweep/quarantine.ts'
import type { HeldBackView, SweepOrphanView, SweepView } from '../../../model/wire/index.ts'
import type { SweepRow } from '../../../store/sweeps.ts'
import { explainStatus, type OrphanStatus } from '../../explain/verdicts.ts'
import type { Blocker } from '../../../model/explain/index.ts'
import type { SweepReport } from '../../sweep/report.ts'
import { sweepStatus } from '../../../model/status/sweep.ts'

const blockerViews = (heldBack: readonly Blocker[]): HeldBackView[] =>
  heldBack.map(({ what, until }) => ({ what, until: isoOrNull(until) }))

export interface About {
  project: string
  backend: string
  provider: string | null
}

const nothing = { listed: 0, expected: 0, seen: 0, groups: 0, oursInScope: 0 }

/** A sweep that was requested and has not finished. */
export const pendingView = (about: About, mode: SweepView['mode']): SweepView => ({
  ...about,
  id: null,
  scope: null,
  mode,
  state: 'pending',
  reasons: [],
  startedAt: null,
  endedAt: null,
  outcome: null,
  why: [],
  error: null,
  guard: null,
  cells: [],
  counts: nothing,
  verdicts: {},
  plan: null,
  orphans: null,
})

const freesItself = ({ saved }: SweepReport): boolean => saved?.limit === 'day' && saved.targets.length === 0

const bareView = (about: About, report: SweepReport, id: string | null, orphans: SweepOrphanView[] | null): SweepView => ({
  ...about,
  id,
  scope: report.scope,
  mode: report.mode as SweepView['mode'],
  state: id === null ? 'dry-run' : 'ended',
  reasons: [...report.reasons],
  startedAt: iso(report.startedAt),
  endedAt: iso(report.endedAt),
  outcome: report.outcome as SweepView['outcome'],
  why: [...report.why],
  error: report.error,
  guard: report.guard,
  cells: report.cells.map((cell) => ({
    ...cell,
    state: cell.state as SweepView['cells'][number]['state'],
    cleanAt: isoOrNull(cell.cleanAt ?? null),
    pageChain: cell.pageChain ?? null,
    probe: cell.probe ?? null,
  })),
  counts: report.counts,
  verdicts: report.verdicts,
  ...(report.forReview ? { forReview: report.forReview } : {}),
  // Reports of older versions may lack a field.
  plan: report.plan && {
    ...report.plan,
    kind: report.plan.kind as 'begin',
    whatToDo: report.plan.whatToDo ?? null,
    ...(freesItself(report) && { freesItself: true }),
  },
  orphans,
  ...(report.untracked ? { untracked: report.untracked } : {}),
  ...(report.isFrozen && { isFrozen: true }),
})

export const reportView = (...given: Parameters<typeof bareView>): SweepView => {
  const view = bareView(...given)
  return { ...view, status: sweepStatus(view) }
}

/** Null until the sweep has finished. */
export const reportOfRow = (row: SweepRow): SweepReport | null =>
  row.certificate === null ? null : (JSON.parse(row.certificate) as SweepReport)

export const sweepRowView = (row: SweepRow, provider: string | null, orphans: SweepOrphanView[] | null = null): SweepView => {
  const about = { project: row.project, backend: row.backend, provider }
  const report = reportOfRow(row)
  return report === null ? pendingView(about, row.mode as SweepView['mode']) : reportView(about, report, row.id, orphans)
}

/** Once its removal is open, only a hold, a freeze or a stop still blocks an orphan. */
const blockersOf = (one: OrphanStatus, now: number): readonly Blocker[] => {
  if (one.removal === null) return explainStatus(one, one.target, now).heldBack
  return one.stoppedBy === null ? [] : [{ what: one.stoppedBy, until: null }]
}

export const orphanView = (one: OrphanStatus, now: number, backstop?: string): SweepOrphanView => ({
  ...(backstop !== undefined && { backstop }),
  target: one.target,
  name: one.name,
  reason: one.verdict.reason,
  findingID: one.findingId,
  removalID: one.removal?.id ?? null,
  eligibleAt: one.quarantine === null ? null : iso(eligibleAt(one.quarantine, one.settings.graceMs.value)),
  heldBack: blockerViews(blockersOf(one, now)),
})
