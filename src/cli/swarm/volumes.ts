/** `leasehold swarm volumes` and `swarm acknowledge`: what became of the volumes of pruned releases, node by node. */
import type { Command } from 'commander'
import { mayAcknowledge } from '../../swarm/model/sweep/coverage.ts'
import type { VolumeCoverageView } from '../../swarm/wire.ts'
import { approvalReason } from '../approve.ts'
import { act, type Cli } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { printableLines } from './text.ts'

const nodeLines = (release: string, node: VolumeCoverageView['nodes'][number]): string[] => {
  const { nodeId, hostname, coverage, deleted, left, why, acknowledged } = node
  const lines = [`  ${hostname ? `${hostname} (${nodeId})` : nodeId}: ${coverage}${why === null ? '' : `: ${why}`}`]
  if (deleted.length > 0) lines.push(`    deleted: ${deleted.join(', ')}`)
  if (left.length > 0) lines.push(`    not deleted: ${left.join(', ')}`)
  if (acknowledged !== null) lines.push(`    skipped by ${acknowledged.by}: ${acknowledged.reason}`)
  else if (mayAcknowledge(coverage))
    lines.push(`    to stop waiting for it: leasehold swarm acknowledge ${release} ${nodeId} --reason TEXT`)
  return lines
}

const describe = ({ release, clusterId, removalId, complete, nodes, reported }: VolumeCoverageView): string =>
  printableLines(
    [
      `${release} on Swarm ${clusterId} (${removalId}): ${complete ? 'no nodes pending' : 'volumes may remain'}`,
      ...nodes.flatMap((node) => nodeLines(release, node)),
      ...reported.map((line) => `  ${line}`),
      '',
    ].join('\n'),
  )

export const defineVolumes = (command: Command, cli: Cli): void => {
  command
    .summary('Show volume cleanup of pruned releases per node')
    .description(
      'Shows for each node which volumes of a release were deleted, and which may remain and why. Lists unfinished removals, or all removals of the given release.',
    )
    .argument('[release]')
  withJson(withConnection(command))
  examples(command, 'swarm volumes', 'swarm volumes web --json')
  act(command, async (flags, release) => {
    if (release === '') throw usageError('the release name is empty')
    const { client } = await cli.session(flags)
    const { coverage } = await client.get<{ coverage: VolumeCoverageView[] }>('/v1/prune/volumes', { query: { release } })
    const none = release === undefined ? 'no removal is waiting for volume cleanup\n' : 'no node was checked for volumes of that release\n'
    const hint = '"leasehold swarm status" lists the volumes whose grace period has not ended\n'
    cli.show(flags, coverage, () => coverage.map(describe).join('\n') || `${none}${hint}`)
  })
}

export const defineAcknowledge = (command: Command, cli: Cli): void => {
  command
    .summary('Skip volume cleanup on a node that cannot be checked')
    .description(
      'Lets the removal of a release finish although a node with its data has left the Swarm, or Leasehold has no access to it. No volume is deleted: if the machine still exists, the data is still on it.',
    )
    .argument('<release>')
    .argument('<node>', 'node id or host name, from "swarm volumes"')
    .option('--reason <text>', 'reason, for the audit log (required)')
  withJson(withConnection(command))
  examples(command, 'swarm acknowledge web worker-3 --reason "its disk was destroyed"')
  act(command, async (flags, release = '', node = '') => {
    if (release === '' || node === '') throw usageError('specify the release and the node: swarm acknowledge RELEASE NODE')
    const body = { release, node, reason: approvalReason(flags['reason']) }
    const { client } = await cli.session(flags)
    const { coverage } = (await client.call<{ coverage: VolumeCoverageView }>('POST', '/v1/prune/volumes/acknowledge', { body })).body
    cli.show(flags, coverage, () => describe(coverage))
  })
}
