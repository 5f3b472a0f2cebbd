/**
 * `leasehold swarm explain` and `swarm override`: why an object is deleted or kept, and how to override an application that blocks every
 * sweep.
 */
import type { Command } from 'commander'
import type { PruneItemView } from '../../swarm/wire.ts'
import { approvalReason } from '../approve.ts'
import { act, type Cli, type Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { segment, type Client } from '../support/http.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { explainedText } from './sweep-text.ts'

export const showExplained = async (cli: Cli, client: Client, flags: Flags, key: string): Promise<void> => {
  const { items } = await client.get<{ items: PruneItemView[] }>(`/v1/prune/explain/${segment(key)}`)
  cli.show(flags, items, () => items.map(explainedText).join('\n'))
}

export const defineExplain = (command: Command, cli: Cli): void => {
  command
    .summary('Explain why a resource is or is not pruned')
    .description('Shows the prune status of a resource, the evidence and the next step. Also works after the resource was deleted.')
    .argument('<name>', 'an application, a release, an object by name or id, a finding or a removal')
  withJson(withConnection(command))
  examples(command, 'swarm explain edge', 'swarm explain web_worker --json')
  act(command, async (flags, key = '') => {
    if (key === '') throw usageError('the name is empty')
    const { client } = await cli.session(flags)
    await showExplained(cli, client, flags, key)
  })
}

export const defineLetPass = (command: Command, cli: Cli): void => {
  command
    .summary('Unblock prune when an application cannot be planned or has not worked')
    .description(
      'An application that cannot be planned blocks all pruning on its Swarm, because it may have taken over a release that looks abandoned. This command confirms that it has not. It also ends the wait for the services that are failing now, or that prune is waiting for; a failure of any other service still stops prune. The override lasts one day, or until the application or its commit changes. A removal that has started by then keeps the override of those services until it ends. The resources that the application last declared stay protected.',
    )
    .argument('<application>')
    .option('--reason <text>', 'reason, for the audit log (required)')
  withJson(withConnection(command))
  examples(command, 'swarm override edge --reason "its repository is being moved"')
  act(command, async (flags, name = '') => {
    if (name === '') throw usageError('the application name is empty')
    const reason = approvalReason(flags['reason'])
    const { client } = await cli.session(flags)
    const { body } = await client.call<{ endsAt: string; services?: string[] }>(
      'POST',
      `/v1/prune/applications/${segment(name)}/let-pass`,
      { body: { reason } },
    )
    const subject = body.services === undefined ? name : `service ${body.services.join(', ')}`
    cli.show(
      flags,
      body,
      () =>
        `Override added: ${subject} does not block prune until ${body.endsAt}, or until ${body.services === undefined ? 'it' : name} changes.\n`,
    )
  })
}
