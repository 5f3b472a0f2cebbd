/** `leasehold plans approve HASH`: begins exactly one plan. */
import type { Command } from 'commander'
import { counted } from '../lib/counted.ts'
import { act, type Cli } from './support/cli.ts'
import type { Client } from './support/http.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { shortPlanId } from '../model/sweep/limits.ts'
import type { PlanView } from '../model/wire/index.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { describePlan } from './output/plan-text.ts'
import { noProject } from '../model/sweep/plans.ts'
import { isDeletedByPlan } from '../model/status/plan.ts'

/** @throws CliError exit 2 without a reason, which later audits of the deletions need */
export const approvalReason = (value: unknown): string => {
  if (typeof value !== 'string' || value.trim() === '') throw usageError('--reason TEXT is required')
  return value
}

export const approve = async (client: Client, hash: string, reason: string, only?: readonly string[]): Promise<PlanView> =>
  (await client.call<{ plan: PlanView }>('POST', `/v1/plans/${segment(hash)}/approve`, { body: { reason, only } })).body.plan

export const approvedText = (plan: PlanView): string => {
  const count = plan.removals.filter(isDeletedByPlan).length
  const approved = `Approved ${counted(count, 'removal')}`
  if (plan.project === noProject)
    return `${approved}. Deletion starts after the grace period; resources that change before then are skipped.\nFollow progress: leasehold swarm status\n`
  const others = plan.removals.length - count
  const skipped =
    others === 0 ? '' : ` Not deleted by this plan: ${counted(others, 'entry that is', 'entries that are')} held, changed or gone.`
  return `${approved} on backend ${plan.project}/${plan.backend} and requested a sweep.${skipped} Resources that change before that sweep are skipped.\nFollow progress: leasehold plans ${shortPlanId(plan.id)}\n`
}

/**
 * Shows the pending plans, and requires typing the hash, because people answer "y" without reading. @throws CliError exit 2 without a
 * terminal or input; exit 4 if no plan is pending
 */
const askWhich = async (cli: Cli, client: Client, reason: unknown): Promise<{ hash: string; reason: unknown }> => {
  const { ask } = cli.io
  if (ask === undefined) throw usageError('no terminal to prompt on: pass the plan ID, which "leasehold plans" lists')
  const { plans } = await client.get<{ plans: PlanView[] }>('/v1/plans', { query: { state: 'waiting' } })
  if (plans.length === 0)
    throw new CliError('no plan is waiting for approval; create one with "leasehold sweep --plan"', exitCodes.notFound)
  cli.io.err(plans.map((plan) => `${describePlan(cli, plan)}\n`).join(''))
  const hash = (await ask('Hash of the plan to approve (at least 12 characters): ')).trim()
  if (hash === '') throw usageError('no hash entered; nothing was approved')
  return { hash, reason: reason ?? (await ask('Reason for the audit log: ')) }
}

export const define = (command: Command, cli: Cli): void => {
  command
    .argument('[hash]', 'plan ID, or at least 12 characters of its hash; if omitted, list waiting plans and prompt')
    .option('--only <target...>', 'approve only these entries; the others then need approval in every mode')
    .option('--reason <text>', 'reason for the audit log (required)')
  withJson(withConnection(command))
  examples(
    command,
    'plans approve',
    'plans approve pl_3f9a1c0b7d22 --reason "the test cluster of May"',
    'plans approve pl_3f9a1c0b7d22 --only aws/eu-west-1/i-0123456789abcdef0 --reason unused',
  )
  act(command, async (flags, given) => {
    const { client } = await cli.session(flags)
    const { hash, reason } = given === undefined ? await askWhich(cli, client, flags['reason']) : { hash: given, reason: flags['reason'] }
    const plan = await approve(client, hash, approvalReason(reason), flags['only'] as string[] | undefined)
    cli.show(flags, plan, () => approvedText(plan))
    if (plan.warning !== undefined) cli.warn(plan.warning)
  })
}
