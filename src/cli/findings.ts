/** `leasehold findings`: orphans, and problems that need review. */
import type { Command } from 'commander'
import { findingCodes } from '../model/codes.ts'
import type { FindingView } from '../model/wire/index.ts'
import { approvalReason } from './approve.ts'
import { act, type Cli } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { emptyText, reportQuery, sayUnknown, unknownColumn, withReportFilters } from './support/report-options.ts'
import { relative, stateStyle } from './output/text.ts'

/** Shows a resource by its key, because its name is user-controlled and a copy has the same one. */
const targetText = ({ target }: FindingView): string =>
  target.type === 'resource' ? target.id : `${target.type}:${target.name || target.id}`

const limit = 500

/** Promises no deletion, which also needs a complete sweep in delete mode and possibly an approval. */
const eligible = ({ quarantine: one }: FindingView, nowMs: number): string | null =>
  one && (Date.parse(one.eligibleAt) > nowMs ? relative(one.eligibleAt, nowMs) : 'grace period over')

/** Also in a pipe, so that a message follows its row. */
const widest = 140

const defineFindings = (command: Command, cli: Cli): void => {
  const codes = Object.keys(findingCodes)
  command
    .option('--state <state>', 'open (default), resolved (includes dismissed) or all')
    .option('--code <code>', `filter by code: ${codes.join(', ')}`)
    .option('--backend <backend>', 'filter by backend')
  withReportFilters(command, 'first seen')
  withJson(withConnection(command))
  examples(
    command,
    'findings',
    'findings --code orphan --older-than 2h',
    'findings --state all -o json',
    'findings --project web --label team=ci',
  )
  act(command, async (flags) => {
    const state = (flags['state'] as string | undefined) ?? 'open'
    if (!['open', 'resolved', 'all'].includes(state)) throw usageError('--state must be open, resolved or all')
    const code = flags['code'] as string | undefined
    if (code !== undefined && !codes.includes(code)) throw usageError(`--code must be one of ${codes.join(', ')}`)
    const { project: _, ...rest } = flags
    const { client } = await cli.session(rest)
    const read = async (filter: Record<string, string | number | undefined>): Promise<FindingView[]> => {
      const query = { ...filter, state: state === 'all' ? undefined : state, limit }
      return (await client.get<{ findings: FindingView[] }>('/v1/findings', { query })).findings
    }
    const filter = { ...reportQuery(flags), code, backend: flags['backend'] as string | undefined }
    const findings = await read(filter)
    const kind = state === 'all' ? 'finding' : `${state} finding`
    const now = cli.io.now()
    const hasQuarantines = findings.some((one) => one.quarantine !== null)
    cli.list(
      flags,
      findings,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'CODE', cell: (one) => one.code },
        {
          title: 'STATE',
          cell: (one) => (one.review?.action === 'dismiss' ? 'dismissed' : one.state),
          style: (one) => stateStyle(one.state),
        },
        { title: 'TARGET', cell: targetText },
        { title: 'FIRST SEEN', cell: (one) => relative(one.firstSeenAt, now) },
        ...(hasQuarantines ? [{ title: 'ELIGIBLE', cell: (one: FindingView) => eligible(one, now) }] : []),
        ...unknownColumn(findings),
        { title: 'MESSAGE', cell: (one) => [one.message, one.backstop].filter(Boolean).join(' Note: ') },
      ],
      await emptyText(flags, findings, filter, { none: `no ${kind}s`, one: kind }, () => read({})),
      widest,
    )
    sayUnknown(cli, findings)
    if (hasQuarantines && !flags.json) cli.say('"leasehold explain ID" shows when an orphan will be deleted, or what blocks that')
    if (findings.length === limit)
      cli.warn(`showing only the ${limit} most recently seen findings; filter with --code, --backend or --project`)
  })
}

const reviews = {
  resolve: ['Resolved', 'Mark a finding as fixed', 'It opens again if its condition is seen again.'],
  dismiss: ['Dismissed', 'Hide a known finding', 'It stays hidden until its evidence changes.'],
} as const

const defineReview = (findings: Command, cli: Cli, action: keyof typeof reviews): void => {
  const [done, summary, effect] = reviews[action]
  const command = findings
    .command(action)
    .summary(summary)
    .description(`${summary}. ${effect} This neither deletes nor protects a resource; "leasehold hold add" protects one.`)
    .argument('<id>', 'finding ID')
    .option('--reason <text>', 'reason for the audit log (required)')
  withJson(withConnection(command))
  examples(command, `findings ${action} fd_0190f3c2a1b47d4c8e5f60718293a4b5 --reason "a clone made by the web team"`)
  act(command, async (flags, id = '') => {
    const body = { reason: approvalReason(flags['reason']) }
    const { client } = await cli.session(flags)
    const { finding } = (await client.call<{ finding: FindingView }>('POST', `/v1/findings/${segment(id)}/${action}`, { body })).body
    cli.show(flags, finding, () =>
      finding.review?.action === action
        ? `${done} finding ${finding.id} (${finding.code}). ${effect} No resource was deleted or protected.\n`
        : `Finding ${finding.id} (${finding.code}) was already resolved. If the problem recurred, "leasehold findings" lists it under a new ID.\n`,
    )
  })
}

export const define = (command: Command, cli: Cli): void => {
  defineReview(command, cli, 'resolve')
  defineReview(command, cli, 'dismiss')
  defineFindings(command, cli)
}
