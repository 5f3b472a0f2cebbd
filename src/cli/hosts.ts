/** `leasehold admin hosts allocate|list|release`: Mac dedicated hosts. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { HostView } from '../model/wire/hosts.ts'
import { act, type Cli } from './support/cli.ts'
import { confirmCost } from './support/confirm.ts'
import { CliError, usageError } from './support/errors.ts'
import { segment, type Client } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { relative } from './output/text.ts'

const path = '/v1/admin/mac-hosts'
const polls = 300

export const define = (command: Command, cli: Cli): void => {
  defineAllocate(command.command('allocate'), cli)
  defineList(command.command('list'), cli)
  defineRelease(command.command('release'), cli)
}

const settled = async (client: Client, asked: HostView): Promise<HostView> => {
  let host = asked
  for (let poll = 0; poll < polls && host.state === 'allocating'; poll++) {
    await sleep(1000)
    host = (await client.get<{ hosts: HostView[] }>(path, { query: { all: 'true' } })).hosts.find(({ id }) => id === asked.id) ?? host
  }
  return host
}

const defineAllocate = (command: Command, cli: Cli): void => {
  command
    .summary('Allocate a Mac dedicated host')
    .description('Allocate a Mac dedicated host. It is billed for at least 24 hours. Leases with its --type then run on it, one at a time.')
    .option('--type <type>', 'Mac instance type (required)')
    .option('--zone <zone>', 'availability zone (required)')
    .option('--backend <backend>', "backend (default: the project's default backend)")
    .option('--project <project>', 'project name')
    .option('--yes', 'accept the cost without asking')
  withJson(withConnection(command))
  examples(command, 'admin hosts allocate --backend ec2 --type mac2.metal --zone us-east-1a')
  act(command, async (flags) => {
    const { type, zone, backend } = flags as Record<string, string | undefined>
    if (!type || !zone) throw usageError('--type TYPE and --zone ZONE are required')
    const { client, settings } = await cli.session(flags)
    await confirmCost(cli, flags, `a ${type} host costs money for at least 24 hours, and until it is released`)
    const body = { type, zone, backend, project: settings.project.value ?? undefined }
    const asked = (await client.call<{ host: HostView }>('POST', path, { body })).body.host
    const host = await cli.waiting(flags, 'Allocating the host', settled(client, asked))
    if (host.state === 'failed') throw new CliError(`no host was allocated: ${host.detail}`)
    if (host.state === 'allocating')
      throw new CliError(`host ${host.id} is still being allocated (${host.detail ?? 'no response yet'}); see "leasehold admin hosts list"`)
    cli.show(flags, host, () => `Allocated host ${host.cloudID}. Use it with "leasehold run --backend ${host.backend} --type ${type}".\n`)
  })
}

const defineList = (command: Command, cli: Cli): void => {
  command
    .summary('List Mac dedicated hosts')
    .description('List the Mac dedicated hosts that Leasehold allocated, and when each will be released or why it is kept.')
    .option('--project <project>', 'filter by project')
    .option('--all', 'include released and failed hosts')
  withJson(withConnection(command))
  examples(command, 'admin hosts list --all')
  act(command, async (flags) => {
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    const query = { project: project as string, all: flags['all'] ? 'true' : null }
    const { hosts } = await client.get<{ hosts: HostView[] }>(path, { query })
    const now = cli.io.now()
    cli.list(
      flags,
      hosts,
      [
        { title: 'HOST', cell: (one) => one.cloudID ?? one.id },
        { title: 'BACKEND', cell: (one) => one.backend },
        { title: 'TYPE', cell: (one) => one.type },
        { title: 'ZONE', cell: (one) => one.zone },
        { title: 'STATE', cell: (one) => one.state },
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'RELEASE', cell: (one) => one.detail ?? relative(one.releaseAt, now) },
      ],
      'no hosts',
    )
  })
}

const defineRelease = (command: Command, cli: Cli): void => {
  command
    .summary('Release a Mac dedicated host')
    .description('Release an empty host that Leasehold allocated. During its first 24 hours, the release is scheduled for their end.')
    .argument('<host>')
  withJson(withConnection(command))
  examples(command, 'admin hosts release h-0123456789abcdef0')
  act(command, async (flags, id = '') => {
    const { client } = await cli.session(flags)
    const { host } = (await client.call<{ host: HostView }>('DELETE', `${path}/${segment(id)}`)).body
    const when = Date.parse(host.releasableAt) > cli.io.now() ? ' after its first 24 hours; see "leasehold admin hosts list"' : ''
    cli.show(flags, host, () => (host.state === 'releasing' ? `Releasing host ${id}${when}.\n` : `Host ${id} is no longer allocated.\n`))
  })
}
