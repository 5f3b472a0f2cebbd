/** `leasehold swarm plan`, `swarm diff` and `swarm history`: what would be done, what differs, and what was done. */
import type { Command } from 'commander'
import type { ApplicationPlanView, DiffView, HistoryView, PlanAnswerView } from '../../swarm/wire.ts'
import { act, type Cli } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { faultsText, printableLines, swarmText } from './text.ts'
import { printable, relative } from '../output/text.ts'
import { pruneSweepText } from './sweep-text.ts'

/** Repositories and Swarms are asked meanwhile. */
const planDeadlineMs = 290_000

const planText = (plan: ApplicationPlanView): string => {
  const head = `${plan.application} at ${plan.commit.slice(0, 12)} on Swarm ${swarmText(plan.swarm)} (${plan.clusterId})\n`
  const next =
    plan.refused.length > 0
      ? 'a sync would be refused and would change nothing\n'
      : plan.changes
        ? `To apply exactly this plan:\nleasehold swarm apply ${plan.application} --approve ${plan.hash}\n`
        : 'no changes\n'
  return `${printable(head.trimEnd())}\n${printableLines(plan.text)}${next}`
}

const answerText = (answer: PlanAnswerView, nowMs: number): string => {
  if (answer.kind === 'prune') return pruneSweepText(answer.sweep, nowMs)
  if (answer.kind === 'plan') return planText(answer.plan)
  return `${answer.application}: planning failed, so the changes are unknown: ${printable(answer.error)}\n${faultsText(answer.faults)}`
}

export const definePlan = (command: Command, cli: Cli): void => {
  command
    .summary('Preview the changes of a sync')
    .description(
      'Fetches, renders and compares one or all applications without writing anything. The plan hash identifies the exact changes: "swarm apply --approve HASH" applies that plan or nothing. Also shows what prune would delete according to its latest sweep, even if prune is disabled.',
    )
    .argument('[application]')
    .option('--check', 'exit with status 3 if there are changes or a sync would be refused')
  withJson(withConnection(command))
  examples(command, 'swarm plan', 'swarm plan edge', 'swarm plan edge --check --json')
  act(command, async (flags, application) => {
    if (application === '') throw usageError('the application name is empty')
    const { client } = await cli.session(flags)
    const body = application === undefined ? {} : { application }
    const { plans } = (await client.call<{ plans: PlanAnswerView[] }>('POST', '/v1/prune/plans', { body, deadlineMs: planDeadlineMs })).body
    cli.show(flags, plans, () => plans.map((one) => answerText(one, cli.io.now())).join('\n'))
    if (plans.length === 0) cli.say('no applications; run "leasehold swarm status" to check the app set')
    const differs = plans.some((one) => one.kind === 'plan' && (one.plan.changes || one.plan.refused.length > 0))
    if (plans.some((one) => one.kind === 'failed')) cli.exitCode = exitCodes.failure
    else if (flags['check'] && differs) cli.exitCode = exitCodes.checkFailed
  })
}

export const defineDiff = (command: Command, cli: Cli): void => {
  command
    .summary('Show the diff from the latest reconciliation')
    .description('Shows the stored plan from the latest reconciliation, without contacting the repository or the Swarm.')
    .argument('<application>')
  withJson(withConnection(command))
  examples(command, 'swarm diff edge', 'swarm diff edge --json')
  act(command, async (flags, name = '') => {
    if (name === '') throw usageError('the application name is empty')
    const { client } = await cli.session(flags)
    const { diff } = await client.get<{ diff: DiffView }>(`/v1/prune/applications/${segment(name)}/diff`)
    cli.show(flags, diff, () => {
      if (!diff.planned) return `${name}: not planned yet; run "leasehold swarm status ${name}" to see why\n`
      return `planned ${relative(diff.plannedAt, cli.io.now())} at ${diff.commit?.slice(0, 12) ?? 'an unknown commit'}\n${printableLines(diff.text ?? '')}`
    })
  })
}

export const defineHistory = (command: Command, cli: Cli): void => {
  command
    .summary('List the release revisions of an application')
    .description(
      'Lists the revisions of an application from its Swarm records, newest first, with the owner of each and which one is current.',
    )
    .argument('<application>')
  withJson(withConnection(command))
  examples(command, 'swarm history edge', 'swarm history edge --json')
  act(command, async (flags, name = '') => {
    if (name === '') throw usageError('the application name is empty')
    const { client } = await cli.session(flags)
    const { history } = await client.get<{ history: HistoryView }>(`/v1/prune/applications/${segment(name)}/history`, {
      deadlineMs: 90_000,
    })
    const now = cli.io.now()
    cli.show(flags, history, () =>
      history.revisions.length === 0
        ? `${name}: no revisions recorded on Swarm ${history.clusterId}\n`
        : cli.table(
            [
              { title: 'RELEASE', cell: (one) => one.release },
              { title: 'REVISION', cell: (one) => one.number, align: 'right' },
              { title: 'STATE', cell: (one) => (one.current ? `${one.state}, current` : one.state) },
              { title: 'OWNER', cell: (one) => one.owner },
              { title: 'COMMIT', cell: (one) => one.commit?.slice(0, 12) },
              { title: 'STARTED', cell: (one) => relative(one.createdAt, now) },
            ],
            history.revisions,
          ),
    )
    if (flags.json !== true) for (const doubt of history.doubts) cli.warn(`the history may be incomplete: ${doubt}`)
  })
}
