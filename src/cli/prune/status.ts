/** `leasehold prune status` and `prune list`: where applications stand. */
import type { Command } from 'commander'
import type { ApplicationView, PruneStatusView } from '../../prune/wire.ts'
import { act, type Cli } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { applicationColumns, describeApplication, describeStatus, notWell } from './text.ts'

export const defineStatus = (command: Command, cli: Cli): void => {
  command
    .summary('where applications stand, or one of them')
    .description(
      'Shows the app set, each application by three axes (sync: git beside the records on the Swarm; health; drift: the Swarm beside what was deployed), the Swarms and who may write there, and what stands beside what is declared. All of it as of the newest pass of each application (every 3 minutes by default); "prune plan --check" looks now.',
    )
    .argument('[application]')
    .option('--check', 'exit code 3 if anything is not as declared, or not known to be')
  withJson(withConnection(command))
  examples(command, 'prune status', 'prune status edge', 'prune status --check', 'prune status --json')
  act(command, async (flags, name) => {
    if (name === '') throw usageError('the name of the application is empty')
    if (name !== undefined && flags['check']) throw usageError('--check is about all applications: leave out the name')
    const { client } = await cli.session(flags)
    if (name !== undefined) {
      const { application } = await client.get<{ application: ApplicationView }>(`/v1/prune/applications/${segment(name)}`)
      return cli.show(flags, application, () => describeApplication(cli, application))
    }
    const { status } = await client.get<{ status: PruneStatusView }>('/v1/prune/status')
    cli.show(flags, status, () => describeStatus(cli, status))
    if (!flags['check']) return
    const wrong = notWell(status)
    for (const one of wrong) cli.say(`not well: ${one}`)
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
    .summary('list applications')
    .description('Lists applications, each with the one thing that a person should know first.')
    .option('--swarm <swarm>', 'only those that go to it: its name in the settings, or the id of the cluster')
    .option('--sync <sync>', `only ${axes.sync.join(', ')}`)
    .option('--health <health>', `only ${axes.health.join(', ')}`)
    .option('--drift <drift>', `only ${axes.drift.join(', ')}`)
  withJson(withConnection(command))
  examples(command, 'prune list', 'prune list --sync out-of-sync', 'prune list --swarm west --json')
  act(command, async (flags) => {
    const filters = Object.fromEntries(['swarm', ...Object.keys(axes)].map((name) => [name, flags[name] as string | undefined]))
    for (const [name, known] of Object.entries(axes)) {
      const value = filters[name]
      if (value !== undefined && !known.some((one) => one === value)) throw usageError(`--${name} must be one of ${known.join(', ')}`)
    }
    const { client } = await cli.session(flags)
    const { applications } = await client.get<{ applications: ApplicationView[] }>('/v1/prune/applications', { query: filters })
    const filtered = Object.values(filters).some((value) => value !== undefined)
    const empty = filtered ? 'no such applications' : 'no applications; "leasehold prune status" says what is known of the app set'
    cli.list(flags, applications, applicationColumns(cli.io.now()), empty)
  })
}
