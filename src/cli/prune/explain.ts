/** `leasehold prune explain` and `prune let-pass`: why something goes or stays, and the way past an application that holds every sweep. */
import type { Command } from 'commander'
import type { PruneItemView } from '../../prune/wire.ts'
import { approvalReason } from '../approve.ts'
import { act, type Cli } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { explainedText } from './sweep-text.ts'

export const defineExplain = (command: Command, cli: Cli): void => {
  command
    .summary('why something is pruned, or is not')
    .description('Says where something stands with prune, on what evidence, and what happens next; also after it is gone.')
    .argument('<name>', 'an application, a release, an object by name or id, a finding or a removal')
  withJson(withConnection(command))
  examples(command, 'prune explain edge', 'prune explain web_worker --json')
  act(command, async (flags, key = '') => {
    if (key === '') throw usageError('the name is empty')
    const { client } = await cli.session(flags)
    const { items } = await client.get<{ items: PruneItemView[] }>(`/v1/prune/explain/${segment(key)}`)
    cli.show(flags, items, () => items.map(explainedText).join('\n'))
  })
}

export const defineLetPass = (command: Command, cli: Cli): void => {
  command
    .summary("let prune go on although an application can't be planned")
    .description(
      "An application that can't be planned holds all pruning on its Swarm, because it may have taken over a release that looks abandoned. This says that it has not. It lasts a day, or until the application or its commit changes; what the application declared last stays spared.",
    )
    .argument('<application>')
    .option('--reason <text>', 'why (needed); kept in the audit')
  withJson(withConnection(command))
  examples(command, 'prune let-pass edge --reason "its repository is being moved"')
  act(command, async (flags, name = '') => {
    if (name === '') throw usageError('the name of the application is empty')
    const reason = approvalReason(flags['reason'])
    const { client } = await cli.session(flags)
    const { body } = await client.call<{ endsAt: string }>('POST', `/v1/prune/applications/${segment(name)}/let-pass`, { body: { reason } })
    cli.show(flags, body, () => `${name} holds no sweep until ${body.endsAt}, or until it changes\n`)
  })
}
