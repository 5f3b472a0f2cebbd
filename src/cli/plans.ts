/** `leasehold plans [ID]`: lists the plans that need approval, or shows one. */
import type { Command } from 'commander'
import { shortPlanId } from '../model/sweep/limits.ts'
import { noProject } from '../model/sweep/plans.ts'
import type { PlanView } from '../model/wire/index.ts'
import { approvalReason, define as defineApprove } from './approve.ts'
import { act, type Cli } from './support/cli.ts'
import { segment } from './support/http.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'
import { describePlan } from './output/plan-text.ts'
import { emptyText } from './support/report-options.ts'
import { relative } from './output/text.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .argument('[id]', 'plan ID, or a prefix of its hash')
    .option('--backend <backend>', 'filter by backend')
    .option('--project <project>', 'filter by project')
    .option('--state <state>', 'filter by state: waiting, approved, begun (finished or not) or dropped (cancelled, outdated or skipped)')
    .option('--limit <n>', 'maximum number of rows (default 100)', wholeNumber(1, 500))
  defineApprove(
    command.command('approve').summary('Approve a plan').description('Approve the deletions that a plan lists, and no others.'),
    cli,
  )
  const drop = command
    .command('cancel')
    .summary('Cancel a plan')
    .description(
      'Cancel a waiting or approved plan. Pending deletions never start, and removals that have not called the provider yet are closed. Their resources become orphans again. Those that needed approval keep waiting for it, and the others restart quarantine. Deletions that already called the provider continue; "leasehold freeze" pauses those.',
    )
    .argument('<hash>', 'plan ID, or at least 12 characters of its hash')
    .option('--reason <text>', 'reason for the audit log (required)')
  withJson(withConnection(drop))
  examples(drop, 'plans cancel pl_3f9a1c0b7d22 --reason "the wrong cluster"')
  act(drop, async (flags, hash = '') => {
    const body = { reason: approvalReason(flags['reason']) }
    const { client } = await cli.session(flags)
    const { plan } = (await client.call<{ plan: PlanView }>('POST', `/v1/plans/${segment(hash)}/drop`, { body })).body
    cli.show(
      flags,
      plan,
      () =>
        `Cancelled plan ${shortPlanId(plan.id)}. Deletions that already called the provider continue: see "leasehold admin removals list".\n`,
    )
  })

  withJson(withConnection(command))
  examples(command, 'plans', 'plans --state waiting', 'plans pl_3f9a1c0b7d22', 'plans pl_3f9a1c0b7d22 --json')
  act(command, async (flags, id) => {
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    if (id !== undefined) {
      const { plan } = await client.get<{ plan: PlanView }>(`/v1/plans/${segment(id)}`)
      cli.show(flags, plan, () => describePlan(cli, plan))
      return
    }
    const filter = {
      backend: flags['backend'] as string | undefined,
      project: project as string | undefined,
      state: flags['state'] as string | undefined,
    }
    const read = async (query: Record<string, string | number | undefined>): Promise<PlanView[]> =>
      (await client.get<{ plans: PlanView[] }>('/v1/plans', { query })).plans
    const plans = await read({ ...filter, limit: flags['limit'] as number | undefined })
    const now = cli.io.now()
    cli.list(
      flags,
      plans,
      [
        { title: 'ID', cell: (one) => shortPlanId(one.id) },
        { title: 'STATE', cell: (one) => one.status?.text ?? one.state },
        { title: 'BACKEND', cell: (one) => (one.project === noProject ? one.backend : `${one.project}/${one.backend}`) },
        { title: 'REMOVALS', cell: (one) => one.removals.length, align: 'right' },
        { title: 'DROPPED', cell: (one) => one.dropped.length, align: 'right' },
        { title: 'CREATED BY', cell: (one) => one.madeByName ?? one.madeBy },
        { title: 'SEEN', cell: (one) => relative(one.seenAt, now) },
        { title: 'APPROVED BY', cell: (one) => one.approvedBy ?? '' },
        { title: 'REASON', cell: (one) => one.why ?? 'requested' },
      ],
      await emptyText(flags, plans, filter, { none: 'no plans', one: 'plan' }, (limit) => read({ limit })),
    )
  })
}
