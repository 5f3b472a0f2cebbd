/**
 * `leasehold swarm controller` runs the controller alone in the foreground. `swarm controller reclaim` and `swarm adopt` take over
 * controller ids.
 */
import type { Command } from 'commander'
import { counted } from '../../lib/counted.ts'
import { approvalReason } from '../approve.ts'
import { act, type Cli } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { swarmText } from './text.ts'
import { printable } from '../output/text.ts'
import { serveOptions, withServe } from '../settings/start-serve.ts'

export const defineController = (command: Command, cli: Cli): void => {
  command
    .summary('Run only the GitOps controller, or reclaim a controller id')
    .description(
      'Reconciles applications in the foreground, with the same API as "leasehold serve". Leases and backend sweeps are disabled.',
    )
  withServe(command)
  examples(
    command,
    'swarm controller --appset-file applications.yaml',
    'swarm controller --appset-repo https://git.example.org/ops/apps.git --appset-revision main --controller-id prod',
    'swarm controller reclaim --instance k3f9a1bc --reason "its key is lost"',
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
    .summary('Reassign the controller id to this installation')
    .description(
      'Reassigns the controller id on one Swarm when the instance that owns it has lost its key. Specify that instance as shown by "swarm status". It must no longer be running, or both controllers will write to the Swarm.',
    )
    .option('--instance <instance>', 'instance that currently owns the id (required)')
    .option('--swarm <swarm>', 'configured Swarm name (default: the default Swarm)')
    .option('--reason <text>', 'reason, for the audit log (required)')
  withJson(withConnection(command))
  examples(
    command,
    'swarm controller reclaim --instance k3f9a1bc --reason "its key is lost"',
    'swarm controller reclaim --instance k3f9a1bc --swarm west --reason "its key is lost"',
  )
  act(command, async (flags) => {
    if (!flags['instance']) throw usageError('pass --instance INSTANCE with the current owner of the id, from "leasehold swarm status"')
    const reason = approvalReason(flags['reason'])
    const { client } = await cli.session(flags)
    const body = { instance: flags['instance'], reason, ...(flags['swarm'] === undefined ? {} : { swarm: flags['swarm'] }) }
    const { body: taken } = await client.call<Reclaimed>('POST', '/v1/prune/controller/reclaim', { body, deadlineMs: 90_000 })
    cli.show(
      flags,
      taken,
      () =>
        `Reclaimed the controller id on Swarm ${swarmText(taken.swarm)} (${taken.clusterId}) from epoch ${taken.epoch}. This installation can write there within a minute.\n`,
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
    .summary('Adopt the releases of another controller id')
    .description(
      "Moves the releases of another controller id on one Swarm to this controller, after the id was changed or the other controller was retired. No deployed object is modified. The other controller must no longer be running, or the two will overwrite each other's deployments.",
    )
    .option('--from-controller <id>', 'controller id to adopt from (required)')
    .option('--original-is-stopped', 'confirm that the other controller is permanently stopped (required)')
    .option('--swarm <swarm>', 'configured Swarm name (default: the default Swarm)')
    .option('--reason <text>', 'reason, for the audit log (required)')
  withJson(withConnection(command))
  examples(command, 'swarm adopt --from-controller old --original-is-stopped --reason "the id was changed"')
  act(command, async (flags) => {
    if (!flags['fromController']) throw usageError('pass --from-controller ID with the controller to adopt from')
    if (!flags['originalIsStopped'])
      throw usageError(
        "two controllers would overwrite each other's deployments: stop the other one permanently, then confirm with --original-is-stopped",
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
        `Adopted ${counted(adopted.moved.length, 'release')}${adopted.moved.length === 0 ? '' : `: ${adopted.moved.join(', ')}`}`,
        ...adopted.left.map(({ release, why }) => `not adopted: ${release}: ${why}`),
      ]
        .map((line) => `${printable(line)}\n`)
        .join(''),
    )
  })
}
