/** `leasehold prune apply`: asks for a sync of one application, and waits for its end. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { ApplicationView, ApplyAnswerView } from '../../prune/wire.ts'
import { act, type Cli, type Flags } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { NoAnswer, segment, type Client } from '../support/http.ts'
import { examples, positiveDuration, withConnection, withJson } from '../support/options.ts'
import { printable } from '../support/text.ts'
import { noProject } from '../../model/sweep/plans.ts'
import type { PlanView } from '../../model/wire/index.ts'
import { approvalReason, approve as approvePlan, approvedText } from '../approve.ts'

const defaultWaitMs = 600_000
const pollMs = 500

type End = { kind: 'ended'; application: ApplicationView } | { kind: 'overtaken'; application: ApplicationView } | { kind: 'timeout' }

/** A coordinator that is away for a moment loses no request: it is asked again. */
const waitForEnd = async (client: Client, name: string, id: string, waitMs: number): Promise<End> => {
  const until = performance.now() + waitMs
  for (;;) {
    const application = await client
      .get<{ application: ApplicationView }>(`/v1/prune/applications/${segment(name)}`)
      .then((answer) => answer.application)
      .catch((error: unknown) => {
        if (error instanceof NoAnswer) return null
        throw error
      })
    if (application?.ended?.id === id) return { kind: 'ended', application }
    if (application !== null && application.request?.id !== id) return { kind: 'overtaken', application }
    if (performance.now() >= until) return { kind: 'timeout' }
    await sleep(pollMs)
  }
}

const remedies: Readonly<Record<string, string>> = {
  changed: '; "leasehold prune plan" shows what would be done now',
  refused: '; "leasehold prune status" shows what stands in the way',
}

const approvePrune = async (cli: Cli, flags: Flags): Promise<void> => {
  const hash = flags['approve'] as string | undefined
  if (!hash) throw usageError('name the application to sync, or give --approve with a plan that "leasehold prune plan" shows')
  const reason = approvalReason(flags['reason'] ?? 'approved with "leasehold prune apply"')
  const { client } = await cli.session(flags)
  const shown = await client.get<{ plan: PlanView }>(`/v1/plans/${segment(hash)}`)
  if (shown.plan.project !== noProject) throw usageError(`${hash} is no plan of prune: "leasehold approve" begins it`)
  const plan = await approvePlan(client, shown.plan.id, reason)
  cli.show(flags, plan, () => approvedText(plan))
  if (plan.warning !== undefined) cli.warn(plan.warning)
}

export const defineApply = (command: Command, cli: Cli): void => {
  command
    .summary('bring one application to what git says, or approve a plan of prune')
    .description(
      'Asks for a sync, which the process that works carries out, and waits for its end. With --approve exactly the plan of that hash is carried out, or nothing. A sync creates and changes, and deletes nothing. Without an application, --approve begins a plan of prune that waits for a person.',
    )
    .argument('[application]')
    .option('--approve <hash>', 'exactly this plan, as "prune plan" shows its hash')
    .option('--reason <text>', 'why a plan of prune is approved; kept in the audit')
    .option('--no-wait', "don't wait for its end")
    .option('--wait-timeout <duration>', 'wait at most so long (default 10m); exit code 5 then, and the sync goes on', positiveDuration)
  withJson(withConnection(command))
  examples(
    command,
    'prune apply edge',
    'prune apply edge --approve HASH',
    'prune apply --approve pl_3f9a1c0b7d22 --reason "the shop has closed"',
    'prune apply edge --no-wait --json',
    'prune apply edge --wait-timeout 30m',
  )
  act(command, async (flags, name?: string) => {
    if (name === undefined) return approvePrune(cli, flags)
    if (flags['reason'] !== undefined) throw usageError('--reason goes with a plan of prune: leave out the application, or the reason')
    if (name === '') throw usageError('the name of the application is empty')
    const approve = flags['approve'] as string | undefined
    if (approve !== undefined && !/^[0-9a-f]{64}$/.test(approve))
      throw usageError(
        `--approve: "${approve.slice(0, 100)}" is no hash of a plan: give the 64 hex digits that "leasehold prune plan ${name}" shows`,
      )
    const wait = flags['wait'] !== false
    if (!wait && flags['waitTimeout'] !== undefined) throw usageError('--no-wait and --wait-timeout contradict each other')
    const { client } = await cli.session(flags)
    const body = approve === undefined ? {} : { approve }
    const asked = (await client.call<ApplyAnswerView>('POST', `/v1/prune/applications/${segment(name)}/apply`, { body })).body
    const { id } = asked.request
    if (!wait)
      return cli.show(flags, asked, () => `asked for${asked.coalesced ? ` already, by ${printable(asked.request.by)}` : ''}: ${id}\n`)
    const waitMs = (flags['waitTimeout'] as number | undefined) ?? defaultWaitMs
    const end = await waitForEnd(client, name, id, waitMs)
    if (end.kind === 'timeout') {
      cli.exitCode = exitCodes.waitTimeout
      cli.show(flags, asked, () => '')
      return cli.say(
        `${name}: ${id} has not ended within ${waitMs / 1000} s, and goes on; "leasehold prune status ${name}" shows how far it is`,
      )
    }
    const { application } = end
    if (end.kind === 'overtaken') {
      cli.exitCode = exitCodes.failure
      cli.show(flags, application, () => '')
      return cli.say(`${name}: another request took the place of ${id}; "leasehold prune status ${name}" shows it`)
    }
    const { outcome, text } = application.ended as NonNullable<ApplicationView['ended']>
    if (outcome !== 'applied' && outcome !== 'unchanged') cli.exitCode = exitCodes.failure
    cli.show(flags, application, () => `${name}: ${outcome}: ${printable(text)}${remedies[outcome] ?? ''}\n`)
  })
}
