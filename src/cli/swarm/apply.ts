/** `leasehold swarm apply`: asks for a sync of one application, and waits for its end. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { ApplicationView, ApplyAnswerView } from '../../swarm/wire.ts'
import { act, type Cli, type Flags } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { isTransient, segment, type Client } from '../support/http.ts'
import { examples, positiveDuration, withConnection, withJson } from '../support/options.ts'
import { printable } from '../output/text.ts'
import { noProject } from '../../model/sweep/plans.ts'
import type { PlanView } from '../../model/wire/index.ts'
import { approvalReason, approve as approvePlan, approvedText } from '../approve.ts'
import { faultsText } from './text.ts'

const defaultWaitMs = 600_000
const pollMs = 500

type End = { kind: 'ended'; application: ApplicationView } | { kind: 'overtaken'; application: ApplicationView } | { kind: 'timeout' }

/** Retries while the coordinator is briefly unavailable, since the request is not lost. */
const waitForEnd = async (client: Client, name: string, id: string, waitMs: number): Promise<End> => {
  const until = performance.now() + waitMs
  for (;;) {
    const application = await client
      .get<{ application: ApplicationView }>(`/v1/prune/applications/${segment(name)}`)
      .then((answer) => answer.application)
      .catch((error: unknown) => {
        if (isTransient(error)) return null
        throw error
      })
    if (application?.ended?.id === id) return { kind: 'ended', application }
    if (application !== null && application.request?.id !== id) return { kind: 'overtaken', application }
    if (performance.now() >= until) return { kind: 'timeout' }
    await sleep(pollMs)
  }
}

const remedies: Readonly<Record<string, string>> = {
  unchanged: '; a sync never deletes, so run "leasehold swarm status" to see any pending prune',
  changed: '; run "leasehold swarm plan" to see the current plan',
  refused: '; run "leasehold swarm status" to see what blocks the sync',
}

const approvePrune = async (cli: Cli, flags: Flags): Promise<void> => {
  const hash = flags['approve'] as string | undefined
  if (!hash) throw usageError('specify an application to sync, or pass --approve with a plan from "leasehold swarm plan"')
  const reason = approvalReason(flags['reason'] ?? 'approved with "leasehold swarm apply"')
  const { client } = await cli.session(flags)
  const shown = await client.get<{ plan: PlanView }>(`/v1/plans/${segment(hash)}`)
  if (shown.plan.project !== noProject) throw usageError(`${hash} is not a prune plan; approve it with "leasehold plans approve"`)
  const plan = await approvePlan(client, shown.plan.id, reason)
  cli.show(flags, plan, () => approvedText(plan))
  if (plan.warning !== undefined) cli.warn(plan.warning)
}

export const defineApply = (command: Command, cli: Cli): void => {
  command
    .summary('Sync an application from git, or approve a prune plan')
    .description(
      'Requests a sync from the active controller and waits for it to finish. With --approve, the sync applies exactly the plan with that hash, or nothing. A sync creates and updates resources but never deletes them. Without an application, --approve starts a prune plan that needs approval.',
    )
    .argument('[application]')
    .option('--approve <hash>', 'apply only the plan with this hash, from "swarm plan"')
    .option('--pull', 'also update the services whose tag resolves to another digest; a failed lookup applies nothing')
    .option('--reason <text>', 'reason for approving a prune plan, for the audit log')
    .option('--no-wait', 'do not wait for the sync to finish')
    .option(
      '--wait-timeout <duration>',
      'maximum wait (default 10m); on timeout, exit with status 5 while the sync continues',
      positiveDuration,
    )
  withJson(withConnection(command))
  examples(
    command,
    'swarm apply edge',
    'swarm apply edge --approve HASH',
    'swarm apply edge --pull',
    'swarm apply --approve pl_3f9a1c0b7d22 --reason "the shop has closed"',
    'swarm apply edge --no-wait --json',
    'swarm apply edge --wait-timeout 30m',
  )
  act(command, async (flags, name?: string) => {
    if (flags['pull'] && flags['approve'] !== undefined)
      throw usageError('--pull cannot be combined with --approve, because a plan does not show the digests of tags')
    if (name === undefined) return approvePrune(cli, flags)
    if (flags['reason'] !== undefined) throw usageError('--reason applies only to prune plans: omit the application or --reason')
    if (name === '') throw usageError('the application name is empty')
    const approve = flags['approve'] as string | undefined
    if (approve !== undefined && !/^[0-9a-f]{64}$/.test(approve))
      throw usageError(
        `--approve: "${approve.slice(0, 100)}" is not a plan hash; use the 64 hex digits from "leasehold swarm plan ${name}"`,
      )
    const wait = flags['wait'] !== false
    if (!wait && flags['waitTimeout'] !== undefined) throw usageError('--no-wait cannot be combined with --wait-timeout')
    const { client } = await cli.session(flags)
    const body = { ...(approve !== undefined && { approve }), ...(flags['pull'] === true && { pull: true }) }
    const asked = (await client.call<ApplyAnswerView>('POST', `/v1/prune/applications/${segment(name)}/apply`, { body })).body
    const { id } = asked.request
    if (!wait)
      return cli.show(flags, asked, () => `sync requested${asked.coalesced ? ` already, by ${printable(asked.request.by)}` : ''}: ${id}\n`)
    const waitMs = (flags['waitTimeout'] as number | undefined) ?? defaultWaitMs
    const end = await waitForEnd(client, name, id, waitMs)
    if (end.kind === 'timeout') {
      cli.exitCode = exitCodes.waitTimeout
      cli.show(flags, asked, () => '')
      return cli.say(
        `${name}: sync ${id} is still running after ${waitMs / 1000} s; check its progress with "leasehold swarm status ${name}"`,
      )
    }
    const { application } = end
    if (end.kind === 'overtaken') {
      cli.exitCode = exitCodes.failure
      cli.show(flags, application, () => '')
      return cli.say(`${name}: sync ${id} was superseded by another request; see "leasehold swarm status ${name}"`)
    }
    const { outcome, text } = application.ended as NonNullable<ApplicationView['ended']>
    if (outcome !== 'applied' && outcome !== 'unchanged') cli.exitCode = exitCodes.failure
    cli.show(
      flags,
      application,
      () => `${name}: ${outcome}: ${printable(text)}${remedies[outcome] ?? ''}\n${faultsText(application.faults)}`,
    )
  })
}
