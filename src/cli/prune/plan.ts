/** `leasehold prune plan`, `prune diff` and `prune history`: what would be done, what differs, and what was done. */
import type { Command } from 'commander'
import { faultLine } from '../../model/prune/fault.ts'
import type { ApplicationPlanView, DiffView, HistoryView, PlanAnswerView } from '../../prune/wire.ts'
import { act, type Cli } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { printableLines, swarmText } from './text.ts'
import { printable, relative } from '../support/text.ts'
import { pruneSweepText } from './sweep-text.ts'

/** Repositories and Swarms are asked meanwhile. */
const planDeadlineMs = 290_000

const planText = (plan: ApplicationPlanView): string => {
  const head = `${plan.application} at ${plan.commit.slice(0, 12)} on Swarm ${swarmText(plan.swarm)} (${plan.clusterId})\n`
  const next =
    plan.refused.length > 0
      ? 'an apply would be refused, and nothing written\n'
      : plan.changes
        ? `leasehold prune apply ${plan.application} --approve ${plan.hash}   does exactly this, or nothing\n`
        : 'nothing to do\n'
  return `${printable(head.trimEnd())}\n${printableLines(plan.text)}${next}`
}

const answerText = (answer: PlanAnswerView, nowMs: number): string => {
  if (answer.kind === 'prune') return pruneSweepText(answer.sweep, nowMs)
  if (answer.kind === 'plan') return planText(answer.plan)
  const faults = answer.faults.map((one) => `  ${printable(faultLine(one))}\n`).join('')
  return `${answer.application}: no plan, so nothing is known of what would be done: ${printable(answer.error)}\n${faults}`
}

export const definePlan = (command: Command, cli: Cli): void => {
  command
    .summary('what an apply would do now, exactly; writes nothing')
    .description(
      'Fetches, renders and compares now, of one application or of all, and writes nothing anywhere. The hash of a plan names exactly what it would do: "prune apply --approve HASH" does that, or nothing. Then shows what prune would take away, as its newest sweep found it, also where prune is off.',
    )
    .argument('[application]')
    .option('--check', 'exit code 3 if anything would be written, or an apply would be refused')
  withJson(withConnection(command))
  examples(command, 'prune plan', 'prune plan edge', 'prune plan edge --check --json')
  act(command, async (flags, application) => {
    if (application === '') throw usageError('the name of the application is empty')
    const { client } = await cli.session(flags)
    const body = application === undefined ? {} : { application }
    const { plans } = (await client.call<{ plans: PlanAnswerView[] }>('POST', '/v1/prune/plans', { body, deadlineMs: planDeadlineMs })).body
    cli.show(flags, plans, () => plans.map((one) => answerText(one, cli.io.now())).join('\n'))
    if (plans.length === 0) cli.say('no applications; "leasehold prune status" says what is known of the app set')
    const differs = plans.some((one) => one.kind === 'plan' && (one.plan.changes || one.plan.refused.length > 0))
    if (plans.some((one) => one.kind === 'failed')) cli.exitCode = exitCodes.failure
    else if (flags['check'] && differs) cli.exitCode = exitCodes.checkFailed
  })
}

export const defineDiff = (command: Command, cli: Cli): void => {
  command
    .summary('what the newest pass found to differ')
    .description('Shows the plan of the newest pass, from the database: asks no repository and no Swarm.')
    .argument('<application>')
  withJson(withConnection(command))
  examples(command, 'prune diff edge', 'prune diff edge --json')
  act(command, async (flags, name = '') => {
    if (name === '') throw usageError('the name of the application is empty')
    const { client } = await cli.session(flags)
    const { diff } = await client.get<{ diff: DiffView }>(`/v1/prune/applications/${segment(name)}/diff`)
    cli.show(flags, diff, () => {
      if (!diff.planned) return `${name}: never planned, so nothing is known; "leasehold prune status ${name}" says why\n`
      return `planned ${relative(diff.plannedAt, cli.io.now())} at ${diff.commit?.slice(0, 12) ?? 'an unknown commit'}\n${printableLines(diff.text ?? '')}`
    })
  })
}

export const defineHistory = (command: Command, cli: Cli): void => {
  command
    .summary('the revisions of its releases')
    .description('Lists the revisions of an application, newest first, from the records on its Swarm: whose each was, and which one runs.')
    .argument('<application>')
  withJson(withConnection(command))
  examples(command, 'prune history edge', 'prune history edge --json')
  act(command, async (flags, name = '') => {
    if (name === '') throw usageError('the name of the application is empty')
    const { client } = await cli.session(flags)
    const { history } = await client.get<{ history: HistoryView }>(`/v1/prune/applications/${segment(name)}/history`, {
      deadlineMs: 90_000,
    })
    const now = cli.io.now()
    cli.show(flags, history, () =>
      history.revisions.length === 0
        ? `${name}: nothing of it is on record on the Swarm ${history.clusterId}\n`
        : cli.table(
            [
              { title: 'RELEASE', cell: (one) => one.release },
              { title: 'REVISION', cell: (one) => one.number, align: 'right' },
              { title: 'STATE', cell: (one) => (one.current ? `${one.state}, runs` : one.state) },
              { title: 'OWNER', cell: (one) => one.owner },
              { title: 'COMMIT', cell: (one) => one.commit?.slice(0, 12) },
              { title: 'BEGUN', cell: (one) => relative(one.createdAt, now) },
            ],
            history.revisions,
          ),
    )
    if (flags.json !== true) for (const doubt of history.doubts) cli.warn(`something of it may be missing: ${doubt}`)
  })
}
