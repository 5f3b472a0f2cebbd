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
import { describePlan } from './support/plan-text.ts'
import { noProject } from '../model/sweep/plans.ts'

/** @throws CliError exit 2 without a reason: what it deletes is asked about afterwards */
export const approvalReason = (value: unknown): string => {
  if (typeof value !== 'string' || value.trim() === '') throw usageError('say why: --reason TEXT')
  return value
}

export const approve = async (client: Client, hash: string, reason: string): Promise<PlanView> =>
  (await client.call<{ plan: PlanView }>('POST', `/v1/plans/${segment(hash)}/approve`, { body: { reason } })).body.plan

export const approvedText = (plan: PlanView): string =>
  plan.project === noProject
    ? `approved: ${counted(plan.removals.length, 'removal begins', 'removals begin')} once the quarantine has passed; what changes until then is dropped\nleasehold prune status   shows how far each is\n`
    : `approved: ${counted(plan.removals.length, 'removal begins', 'removals begin')} on backend ${plan.project}/${plan.backend} with the sweep that was asked for; what changed since is dropped\nleasehold plans ${shortPlanId(plan.id)}   shows what became of each\n`

/**
 * Shows what waits, and has the hash typed: a "y" is given without reading.
 * @throws CliError exit 2 where there is no terminal, or nothing is typed; exit 4 where nothing waits
 */
const askWhich = async (cli: Cli, client: Client, reason: unknown): Promise<{ hash: string; reason: unknown }> => {
  const { ask } = cli.io
  if (ask === undefined) throw usageError('there is no terminal to ask on: name the plan by its hash, which "leasehold plans" shows')
  const { plans } = await client.get<{ plans: PlanView[] }>('/v1/plans', { query: { state: 'waiting' } })
  if (plans.length === 0) throw new CliError('no plan waits; "leasehold sweep --plan" makes one', exitCodes.notFound)
  cli.io.err(plans.map((plan) => `${describePlan(cli, plan)}\n`).join(''))
  const hash = (await ask('Type the hash of the plan to approve, at least its first 12 characters: ')).trim()
  if (hash === '') throw usageError('no hash was typed: nothing is approved')
  return { hash, reason: reason ?? (await ask('Why? It is kept in the audit: ')) }
}

export const define = (command: Command, cli: Cli): void => {
  command
    .argument('[hash]', "the plan's id, or at least the first 12 characters of its hash; without it a terminal shows what waits, and asks")
    .option('--reason <text>', 'why (needed); kept in the audit')
  withJson(withConnection(command))
  examples(command, 'plans approve', 'plans approve pl_3f9a1c0b7d22 --reason "the test cluster of May"')
  act(command, async (flags, given) => {
    const { client } = await cli.session(flags)
    const { hash, reason } = given === undefined ? await askWhich(cli, client, flags['reason']) : { hash: given, reason: flags['reason'] }
    const plan = await approve(client, hash, approvalReason(reason))
    cli.show(flags, plan, () => approvedText(plan))
    if (plan.warning !== undefined) cli.warn(plan.warning)
  })
}
