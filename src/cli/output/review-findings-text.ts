/** The findings that need manual review, shown after a sweep whatever its outcome. */
import { counted } from '../../lib/counted.ts'
import type { FindingView, SweepView } from '../../model/wire/index.ts'
import type { Cli } from '../support/cli.ts'
import type { Client } from '../support/http.ts'
import { deletesOrphans } from '../../model/settings/sweep.ts'
import { dismissedCount, reviewCount } from '../../model/status/sweep.ts'
import { relative } from './text.ts'

const most = 500

/**
 * The findings of the swept backends and those without a backend, such as a stopped removal or a copied database. Most recently seen first.
 */
export const findingsForPerson = async (client: Client, sweeps: readonly SweepView[]): Promise<FindingView[]> => {
  const query = { state: 'open', disposition: 'review', limit: most }
  const { findings } = await client.get<{ findings: FindingView[] }>('/v1/findings', { query })
  // A sweep that deletes nothing lists its orphans in a table of their own.
  const concerns = (one: FindingView, { project, backend, mode }: SweepView): boolean =>
    one.project === project && (one.backend ?? backend) === backend && (one.code !== 'orphan' || deletesOrphans(mode))
  return findings.filter((one) => one.project === null || sweeps.some((sweep) => concerns(one, sweep)))
}

/** How many of each sweep's groups for review have a dismissed finding. The API lists those as resolved. */
export const dismissedIn = async (client: Client, sweeps: readonly SweepView[]): Promise<Map<SweepView, number>> => {
  const flagged = sweeps.filter((one) => reviewCount(one) > 0)
  const counts = new Map<SweepView, number>()
  if (flagged.length === 0) return counts
  const { findings } = await client.get<{ findings: FindingView[] }>('/v1/findings', { query: { state: 'resolved', limit: most } })
  for (const sweep of flagged) {
    const query = { project: sweep.project, backend: sweep.backend, limit: 1 }
    const last = sweep.state === 'dry-run' ? (await client.get<{ sweeps: SweepView[] }>('/v1/sweeps', { query })).sweeps[0] : sweep
    counts.set(sweep, dismissedCount(sweep, findings, last))
  }
  return counts
}

/** Each project of an account has its own finding about a resource that none of them has recorded. Such a resource is listed once. */
export const personText = (cli: Cli, all: readonly FindingView[]): string => {
  const findings = [
    ...new Map(all.map((one) => [one.target.type === 'resource' ? `${one.code} ${one.ref} ${one.target.id}` : one.id, one])).values(),
  ]
  if (findings.length === 0) return ''
  const now = cli.io.now()
  const table = cli.table(
    [
      { title: 'NEEDS REVIEW', cell: (one: FindingView) => one.code },
      { title: 'TARGET', cell: (one: FindingView) => one.target.id },
      { title: 'FIRST SEEN', cell: (one: FindingView) => relative(one.firstSeenAt, now) },
      { title: 'FINDING', cell: (one: FindingView) => one.id },
      { title: 'MESSAGE', cell: (one: FindingView) => [one.message, one.backstop].filter(Boolean).join(' Note: ') },
    ],
    findings,
  )
  return `\n${table}${counted(findings.length, 'finding needs', 'findings need')} manual review. For the next step, run "leasehold explain FINDING".\n`
}
