/** `leasehold prune controller`, alone in the foreground; and a person's word on controller ids: `prune controller reclaim`, `prune adopt`. */
import type { Command } from 'commander'
import { counted } from '../../lib/counted.ts'
import { approvalReason } from '../approve.ts'
import { act, type Cli } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { swarmText } from './text.ts'
import { printable } from '../support/text.ts'
import { serveOptions, withServe } from '../support/start-serve.ts'

export const defineController = (command: Command, cli: Cli): void => {
  command
    .summary('follow an app set without leases; reclaim a controller id')
    .description('Runs applications alone in the foreground, with the same API as "leasehold serve": no lease is made, and no sweep runs.')
  withServe(command)
  examples(
    command,
    'prune controller --appset-file applications.yaml',
    'prune controller --appset-repo https://git.example.org/ops/apps.git --appset-revision main --controller-id prod',
    'prune controller reclaim --instance k3f9a1bc --reason "its key is lost"',
  )
  act(command, async (flags) => {
    const options = await serveOptions(cli, flags, 'applications')
    const { serve } = await import('../serve/index.ts')
    await serve(options)
  })
  defineReclaim(command.command('reclaim'), cli)
}

interface Reclaimed {
  swarm: string
  clusterId: string
  epoch: number
}

const defineReclaim = (command: Command, cli: Cli): void => {
  command
    .summary('give the controller id to this installation')
    .description(
      'Takes the controller id on one Swarm from the instance that holds it, because its key is lost. Name that instance as "prune status" shows it: it must run nowhere any more, or both write.',
    )
    .option('--instance <instance>', 'who holds the id now (needed)')
    .option('--swarm <swarm>', 'as the settings call it (default: the one that is meant where none is named)')
    .option('--reason <text>', 'why (needed); kept in the audit')
  withJson(withConnection(command))
  examples(
    command,
    'prune controller reclaim --instance k3f9a1bc --reason "its key is lost"',
    'prune controller reclaim --instance k3f9a1bc --swarm west --reason "its key is lost"',
  )
  act(command, async (flags) => {
    if (!flags['instance']) throw usageError('say who holds the id now: --instance INSTANCE; "leasehold prune status" shows it')
    const reason = approvalReason(flags['reason'])
    const { client } = await cli.session(flags)
    const body = { instance: flags['instance'], reason, ...(flags['swarm'] === undefined ? {} : { swarm: flags['swarm'] }) }
    const { body: taken } = await client.call<Reclaimed>('POST', '/v1/prune/controller/reclaim', { body, deadlineMs: 90_000 })
    cli.show(
      flags,
      taken,
      () =>
        `this installation has the id on Swarm ${swarmText(taken.swarm)} (${taken.clusterId}) from epoch ${taken.epoch} on, and writes there within a minute\n`,
    )
  })
}

interface Adopted {
  swarm: string
  clusterId: string
  moved: string[]
  left: { release: string; why: string }[]
}

export const defineAdopt = (command: Command, cli: Cli): void => {
  command
    .summary('take over the releases of another controller id')
    .description(
      'Moves the releases of another controller id on one Swarm to this one, after the id was changed or the other one was given up. No object is touched. The other controller must run nowhere any more: two would deploy one release in turn.',
    )
    .option('--from-controller <id>', 'the other id (needed)')
    .option('--original-is-stopped', 'that it runs nowhere any more (needed)')
    .option('--swarm <swarm>', 'as the settings call it (default: the one that is meant where none is named)')
    .option('--reason <text>', 'why (needed); kept in the audit')
  withJson(withConnection(command))
  examples(command, 'prune adopt --from-controller old --original-is-stopped --reason "the id was changed"')
  act(command, async (flags) => {
    if (!flags['fromController']) throw usageError('say whose releases: --from-controller ID')
    if (!flags['originalIsStopped'])
      throw usageError(
        'two controllers would deploy one release in turn: stop the other one for good, and say so with --original-is-stopped',
      )
    const reason = approvalReason(flags['reason'])
    const { client } = await cli.session(flags)
    const body = {
      from: flags['fromController'],
      original: 'stopped',
      reason,
      ...(flags['swarm'] === undefined ? {} : { swarm: flags['swarm'] }),
    }
    const { body: adopted } = await client.call<Adopted>('POST', '/v1/prune/controller/adopt', { body, deadlineMs: 290_000 })
    if (adopted.left.length > 0) cli.exitCode = exitCodes.failure
    cli.show(flags, adopted, () =>
      [
        `${counted(adopted.moved.length, 'release is', 'releases are')} this controller's now${adopted.moved.length === 0 ? '' : `: ${adopted.moved.join(', ')}`}`,
        ...adopted.left.map(({ release, why }) => `left: ${release}: ${why}`),
      ]
        .map((line) => `${printable(line)}\n`)
        .join(''),
    )
  })
}
