/** `leasehold admin token create|list|revoke`. A token's secret is shown once, when it is made. */
import type { Command } from 'commander'
import { counted } from '../lib/counted.ts'
import { roles, type LeaseView, type TokenView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, wholeSeconds, withConnection, withJson } from './support/options.ts'
import { relative } from './output/text.ts'

export const define = (command: Command, cli: Cli): void => {
  defineCreate(command.command('create'), cli)
  const list = command.command('list').summary('List tokens').description('List tokens. Secrets are never shown.')
  withJson(withConnection(list))
  examples(list, 'admin token list')
  act(list, async (flags) => {
    const { client } = await cli.session(flags)
    const { tokens } = await client.get<{ tokens: TokenView[] }>('/v1/tokens')
    const now = cli.io.now()
    cli.list(
      flags,
      tokens,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'NAME', cell: (one) => one.name },
        { title: 'ROLE', cell: (one) => one.role },
        { title: 'PROJECT', cell: (one) => one.project ?? 'all' },
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'EXPIRES', cell: (one) => (one.expiresAt === null ? 'never' : relative(one.expiresAt, now)) },
        { title: 'REVOKED', cell: (one) => relative(one.revokedAt, now) },
      ],
      'no tokens',
    )
  })
  const revoke = command
    .command('revoke')
    .summary('Revoke a token')
    .description("Revoke a token immediately and permanently, and list its owner's live leases, which keep running.")
    .argument('<id>')
  withJson(withConnection(revoke))
  examples(revoke, 'admin token revoke tk_0190f3c2a1b47d4c')
  act(revoke, async (flags, id = '') => {
    const { client } = await cli.session(flags)
    const { token, liveLeases } = (await client.call<Revoked>('DELETE', `/v1/tokens/${segment(id)}`)).body
    cli.show(flags, token, () => `Revoked token ${token.name} (${token.id}).\n${liveLeasesText(cli, token.name, liveLeases)}`)
  })
}

interface Revoked {
  token: TokenView
  liveLeases: LiveLease[]
}
type LiveLease = Pick<LeaseView, 'id' | 'slug' | 'project' | 'expiresAt'>

const liveLeasesText = (cli: Cli, owner: string, leases: LiveLease[]): string => {
  if (leases.length === 0) return ''
  const table = cli.table(
    [
      { title: 'ID', cell: (one) => one.id },
      { title: 'SLUG', cell: (one) => one.slug },
      { title: 'PROJECT', cell: (one) => one.project },
      { title: 'EXPIRES', cell: (one) => relative(one.expiresAt, cli.io.now()) },
    ],
    leases,
  )
  return `Owner ${owner} still has ${counted(leases.length, 'live lease')}. End one before it expires with "leasehold stop ID".\n${table}`
}

const defineCreate = (command: Command, cli: Cli): void => {
  command
    .summary('Create a token')
    .description('Create a token and print its secret to stdout. The secret is shown only once.')
    .argument('<name>')
    .option('--role <role>', roles.join(', '), 'user')
    .option(
      '--project <project>',
      "the token's project, or '*' for all (default: your token's; for a global admin, default for a user and all for other roles)",
    )
    .option('--expires <duration>', 'lifetime (default: until revoked)', wholeSeconds)
  withJson(withConnection(command))
  examples(command, 'admin token create ci --project default --expires 30d', 'admin token create ops --role operator --json')
  act(command, async (flags, name = '') => {
    if (!roles.some((role) => role === flags['role'])) throw usageError(`--role must be one of ${roles.join(', ')}`)
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    const body = {
      name,
      role: flags['role'],
      ...(project === undefined ? {} : { project }),
      ...(flags['expires'] === undefined ? {} : { expiresInSeconds: flags['expires'] }),
    }
    const made = await client.call<{ token: TokenView; secret: string; warnings?: string[] }>('POST', '/v1/tokens', { body })
    const { token, secret, warnings } = made.body
    for (const warning of warnings ?? []) cli.warn(warning)
    cli.show(flags, { ...token, secret }, () => `${secret}\n`)
    if (!flags.json)
      cli.say(
        `created token ${token.name} (${token.id}), role ${token.role}, ${token.project ?? 'all projects'}; the secret will not be shown again`,
      )
  })
}
