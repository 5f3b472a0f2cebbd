/** `leasehold swarm status` and `swarm list`: where applications stand. */
import type { Command } from 'commander'
import type { ApplicationView, PruneStatusView } from '../../swarm/wire.ts'
import { act, type Cli } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { applicationColumns, describeApplication, describeStatus, notWell } from './text.ts'

export const defineStatus = (command: Command, cli: Cli): void => {
  command
    .summary('Show the status of one or all applications')
    .description(
      'Shows the app set, the Swarms and their write access, resources that the app set does not account for, and four statuses per application: sync (git compared with the Swarm records), health, drift (the live state compared with the last deployment), and rollout (whether the commit has worked). The data is from each application\'s latest reconciliation (every 3 minutes by default); use "swarm plan --check" for a live check.',
    )
    .argument('[application]')
    .option('--check', 'exit with status 3 if the application, or any without a name, differs from its declaration or is unknown')
  withJson(withConnection(command))
  examples(command, 'swarm status', 'swarm status edge', 'swarm status --check edge', 'swarm status --json')
  act(command, async (flags, name) => {
    if (name === '') throw usageError('the application name is empty')
    const { client } = await cli.session(flags)
    const readStatus = async (): Promise<PruneStatusView> => (await client.get<{ status: PruneStatusView }>('/v1/prune/status')).status
    let status: PruneStatusView
    if (name === undefined) {
      status = await readStatus()
      cli.show(flags, status, () => describeStatus(cli, status))
    } else {
      const { application } = await client.get<{ application: ApplicationView }>(`/v1/prune/applications/${segment(name)}`)
      cli.show(flags, application, () => describeApplication(cli, application))
      if (!flags['check']) return
      // Its status is current only while the controller works.
      const all = await readStatus()
      status = { ...all, applications: [application], swarms: all.swarms.filter((one) => one.name === application.swarm), sweeps: [] }
    }
    const wrong = flags['check'] ? notWell(status) : []
    for (const one of wrong) cli.say(`check failed: ${one}`)
    if (wrong.length > 0) cli.exitCode = exitCodes.checkFailed
  })
}

const axes = {
  sync: ['synced', 'out-of-sync', 'unknown'],
  health: ['healthy', 'progressing', 'degraded', 'missing', 'unknown'],
  drift: ['none', 'detected', 'unknown'],
} as const

export const defineList = (command: Command, cli: Cli): void => {
  command
    .summary('List applications')
    .description('Lists applications, each with its most important status note.')
    .option('--swarm <swarm>', 'filter by destination Swarm: its configured name or cluster id')
    .option('--sync <sync>', `filter by sync status: ${axes.sync.join(', ')}`)
    .option('--health <health>', `filter by health: ${axes.health.join(', ')}`)
    .option('--drift <drift>', `filter by drift: ${axes.drift.join(', ')}`)
  withJson(withConnection(command))
  examples(command, 'swarm list', 'swarm list --sync out-of-sync', 'swarm list --swarm west --json')
  act(command, async (flags) => {
    const filters = Object.fromEntries(['swarm', ...Object.keys(axes)].map((name) => [name, flags[name] as string | undefined]))
    for (const [name, known] of Object.entries(axes)) {
      const value = filters[name]
      if (value !== undefined && !known.some((one) => one === value)) throw usageError(`--${name} must be one of ${known.join(', ')}`)
    }
    const { client } = await cli.session(flags)
    const { applications } = await client.get<{ applications: ApplicationView[] }>('/v1/prune/applications', { query: filters })
    const filtered = Object.values(filters).some((value) => value !== undefined)
    const empty = filtered ? 'no matching applications' : 'no applications; run "leasehold swarm status" to check the app set'
    cli.list(flags, applications, applicationColumns(cli.io.now()), empty)
  })
}
