/** Sweep reports: the outcome, the coverage matrix, the verdicts and the state of each orphan. */
import { counted } from '../../lib/counted.ts'
import { formatDuration } from '../../lib/duration.ts'
import { triggersText } from '../../model/sweep/index.ts'
import { shortPlanId } from '../../model/sweep/limits.ts'
import { untrackedReason } from '../../model/sweep/untracked-text.ts'
import { deletesOrphans } from '../../model/settings/sweep.ts'
import { sweepStatus } from '../../model/status/sweep.ts'
import { reasonText } from '../../model/sweep/verdict-reasons.ts'
import type { FindingView, SweepCellView, SweepOrphanView, SweepView } from '../../model/wire/index.ts'
import type { Cli } from '../support/cli.ts'
import { paint, printable, relative, type Style } from './text.ts'

export const outcomeStyle = (outcome: string): Style => (outcome === 'clean' ? 'green' : outcome === 'failed' ? 'red' : 'yellow')

const coverageNotes = (cells: readonly SweepCellView[]): string =>
  cells
    .filter((cell) => cell.why !== null)
    .map(({ location, kind, state, why }) => {
      const problem = state === 'denied' ? `permission ${why} is missing` : `${state}: ${why}`
      return `${printable(`${location}, ${kind}: ${problem}`)}\n`
    })
    .join('')

const matrix = (cli: Cli, cells: readonly SweepCellView[]): string => {
  const locations = [...new Set(cells.map((cell) => cell.location))]
  const kinds = [...new Set(cells.map((cell) => cell.kind))]
  const at = (location: string, kind: string): string => {
    const cell = cells.find((one) => one.location === location && one.kind === kind)
    return cell === undefined ? '-' : `${cell.state} (${cell.resources} listed)`
  }
  const table = cli.table(
    [
      { title: 'COVERAGE', cell: (location: string) => location },
      ...kinds.map((kind) => ({ title: kind, cell: (location: string) => at(location, kind) })),
    ],
    locations,
  )
  return `${table}${coverageNotes(cells)}`
}

const verdictTable = (cli: Cli, rows: [reason: string, count: number][]): string =>
  rows.length === 0
    ? ''
    : cli.table(
        [
          { title: 'GROUPS', cell: ([, count]) => count, align: 'right' as const },
          { title: 'VERDICT', cell: ([reason]) => reason },
          { title: 'REASON', cell: ([reason]) => reasonText(reason) },
        ],
        rows.toSorted(([a], [b]) => (a < b ? -1 : 1)),
      )

const verdicts = (cli: Cli, sweep: SweepView): string => {
  const { listed, seen, expected, groups } = sweep.counts
  const head = cli.fields([
    ['resources listed', listed],
    ['active boxes found', sweep.guard === 'none' ? null : `${seen} of ${expected} expected`],
    ['groups classified', `${groups} (a group is a resource with its attachments; boxes in active use are skipped)`],
  ])
  return [head, verdictTable(cli, Object.entries(sweep.verdicts))].filter(Boolean).join('\n')
}

/** What the plan does, did, or would do. */
const planText = (sweep: SweepView): string => {
  const { plan } = sweep
  const dry = sweep.state === 'dry-run'
  if (plan === null) return deletesOrphans(sweep.mode) || dry ? '' : `Sweeps delete nothing in ${sweep.mode} mode.\n`
  const would = deletesOrphans(sweep.mode) ? 'A real sweep would' : `Sweeps delete nothing in ${sweep.mode} mode. Delete mode would`
  const why = [plan.why, plan.whatToDo].filter((one) => one !== null).join('; ')
  if (plan.kind === 'wait' && dry && !plan.freesItself)
    return `${would} start no deletions, and save a plan of ${counted(plan.waiting, 'group')} for approval: ${printable(plan.why ?? '')}. This dry run saved none; "leasehold sweep --plan" does.\n`
  if (plan.kind === 'wait')
    return `${dry ? `${would} start no deletions:` : 'No deletions started:'} plan ${shortPlanId(plan.id ?? '')} (${counted(plan.waiting, 'group')}) ${plan.freesItself ? 'waits for the daily limit' : 'needs approval'}: ${printable(why)}\n`
  const lines = plan.removals.map((target) => `  ${printable(target)}\n`).join('')
  const frozen = sweep.isFrozen ? ', once the freeze is lifted' : ''
  const started = sweep.isFrozen ? 'Will delete' : 'Started deleting'
  return `${dry ? `${would} start deleting` : started} ${counted(plan.removals.length, 'group')}${frozen}:\n${lines}${why === '' ? '' : `${printable(why)}\n`}`
}

/** The plan's own text stands above the table, once. */
const stateOf = (one: SweepOrphanView, planId: string | null, nowMs: number): string => {
  if (one.heldBack.length === 0)
    return one.removalID === null ? 'nothing: eligible for deletion' : `nothing: being deleted (${one.removalID})`
  return one.heldBack
    .map(({ what, until }) => {
      if (planId !== null && what.startsWith(`plan ${shortPlanId(planId)} `)) return 'the plan above'
      return until === null ? what : `${what} until ${until} (${relative(until, nowMs)})`
    })
    .join('; ')
}

const orphans = (cli: Cli, rows: readonly SweepOrphanView[], planId: string | null): string =>
  rows.length === 0
    ? ''
    : cli.table(
        [
          { title: 'ORPHAN', cell: (one) => one.target },
          { title: 'NAME', cell: (one) => one.name },
          { title: 'REASON', cell: (one) => one.reason },
          { title: 'BLOCKED BY', cell: (one) => stateOf(one, planId, cli.io.now()) },
          ...(rows.some(({ backstop }) => backstop) ? [{ title: 'BACKSTOP', cell: (one: SweepOrphanView) => one.backstop ?? null }] : []),
        ],
        rows,
      )

const untrackedText = (cli: Cli, { untracked }: SweepView): string => {
  const { count = 0, resources = [], error = null } = untracked ?? {}
  const gap = error === null ? '' : `Resources without a ref tag could not be listed: ${printable(error)}\n`
  if (count === 0) return gap
  const table = cli.table(
    [
      { title: 'UNTRACKED', cell: (one) => one.target },
      { title: 'NAME', cell: (one) => one.name },
      { title: 'OWNER', cell: (one) => one.owner },
      { title: 'EXPIRED', cell: (one) => relative(one.expiredAt, cli.io.now()) },
      { title: 'REASON', cell: untrackedReason },
    ],
    resources,
  )
  const more = count > resources.length ? ` The first ${resources.length} of ${count} are shown.` : ''
  return `${table}Untracked resources have Leasehold's labels, but this database cannot claim them, so they are never deleted.${more}\n${gap}`
}

const details = (cli: Cli, sweep: SweepView): string => {
  const took =
    sweep.startedAt !== null && sweep.endedAt !== null ? formatDuration(Date.parse(sweep.endedAt) - Date.parse(sweep.startedAt)) : null
  const head = cli.fields([
    ['sweep', sweep.id ?? 'dry run (nothing changed)'],
    ['account', sweep.scope],
    ['mode', sweep.mode],
    ['started', sweep.startedAt],
    ['took', took],
    ['triggered by', triggersText(sweep.reasons)],
    ['issues', sweep.why.join('; ')],
    ['error', sweep.error],
    ['inventory check', sweep.guard === 'none' ? null : sweep.guard],
  ])
  return sweep.cells.length === 0 ? head : `${head}\n${matrix(cli, sweep.cells)}\n${verdicts(cli, sweep)}`
}

/** What went wrong, and the verdicts that no finding below explains. */
const summary = (cli: Cli, sweep: SweepView, findings: readonly FindingView[]): string => {
  const explained = new Set(
    findings.filter(({ project, backend }) => project === sweep.project && backend === sweep.backend).map(({ reason }) => reason),
  )
  const head = cli.fields([
    ['sweep', `${sweep.id ?? 'dry run (nothing changed)'}; ${counted(sweep.counts.listed, 'resource')} listed; details with --verbose`],
    ['issues', sweep.why.join('; ')],
    ['error', sweep.error],
    ['inventory check', sweep.guard === 'none' || sweep.guard === 'passed' ? null : sweep.guard],
  ])
  const rows = Object.entries(sweep.verdicts).filter(([reason]) => !explained.has(reason))
  return `${head}${coverageNotes(sweep.cells)}${verdictTable(cli, rows)}`
}

export interface SweepTextOptions {
  detail: 'summary' | 'full'
  /** The findings for manual review that the same output lists. */
  findings?: readonly FindingView[]
  /** Whether the same output has anything that needs review. */
  needsReview?: boolean
  dismissed?: number | undefined
}

export const describeSweep = (cli: Cli, sweep: SweepView, { detail, findings = [], needsReview, dismissed }: SweepTextOptions): string => {
  const place = `backend ${sweep.project}/${sweep.backend}${sweep.provider === null ? '' : ` (${sweep.provider})`}`
  if (sweep.state === 'pending') return `${printable(place)}: still running; check later with "leasehold sweep list"\n`
  const shown = sweepStatus(sweep, needsReview, dismissed).text
  const outcome = paint(cli.io.colours, outcomeStyle(shown), shown)
  const rest = [planText(sweep), orphans(cli, sweep.orphans ?? [], sweep.plan?.id ?? null), untrackedText(cli, sweep)]
    .filter((part) => part !== '')
    .join('\n')
  const limit = shown === 'clean' ? "Only Leasehold's own resources were listed, not those of other tools.\n" : ''
  const body = detail === 'full' ? details(cli, sweep) : summary(cli, sweep, findings)
  return `${printable(place)}: ${outcome}\n${body}${limit}${rest === '' ? '' : `\n${rest}`}`
}
