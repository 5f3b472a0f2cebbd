/** `leasehold admin installation`: shows the database's identity, and adopts or forks a copy. */
import type { Command } from 'commander'
import type { InstallationView } from '../model/wire/installation.ts'
import { ApiError } from '../client/errors.ts'
import type { AdoptionPreview } from '../model/sweep/newer.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { printable, relative } from './output/text.ts'

interface Answer {
  installation: InstallationView
}

const describe = (cli: Cli, view: InstallationView): string => {
  const now = cli.io.now()
  const keys = view.keys.filter((key) => key.retiredAt === null)
  const head = cli.fields([
    ['installation', view.installation],
    ['epoch', String(view.epoch)],
    ['created', relative(view.createdAt, now)],
    ['adopted', view.adoptedAt === null ? null : relative(view.adoptedAt, now)],
    ['forked from', view.former.join(', ') || null],
    ['recorded location', view.place === null ? 'not checked yet' : printable(view.place)],
    ['current location', view.place === view.found ? null : printable(view.found)],
    ['key', `${keys.map((key) => key.id).join(', ') || 'none'}, ${view.keys.length - keys.length} retired`],
    ['removals', view.stops.length === 0 ? 'enabled' : 'stopped'],
  ])
  if (view.stops.length === 0) return head
  const stops = cli.table(
    [
      { title: 'STOPPED', cell: (one) => (one.scope === '*' ? 'all scopes' : one.scope) },
      { title: 'SINCE', cell: (one) => relative(one.since, now) },
      { title: 'REASON', cell: (one) => one.why },
    ],
    view.stops,
  )
  return `${head}\n${stops}\nIf this database is the primary: leasehold admin installation adopt --original-is-stopped --reason TEXT\nIf another database is:          leasehold admin installation fork --reason TEXT\n`
}

const previewText = (cli: Cli, { effects, newer }: AdoptionPreview): string => {
  const lines = effects.map((effect) => `${printable(effect)}\n`).join('')
  if (newer.length === 0) return lines || 'Adoption deletes and holds nothing.\n'
  const table = cli.table(
    [
      { title: 'SLUG', cell: (one) => one.slug },
      { title: 'PROJECT', cell: (one) => one.project },
      { title: 'MACHINE', cell: (one) => one.target },
      { title: 'OWNER AND DEADLINE', cell: (one) => one.details },
    ],
    newer,
  )
  return `${lines}Newer than the backup, and not deleted without "leasehold discard". Their backstops keep running unless they are held:\n${table}`
}

/** Prints an adoption's preview, which arrives with the error that asks for confirmation. */
const withoutPreview = (cli: Cli, flags: Flags, error: unknown): unknown => {
  const preview = error instanceof ApiError ? (error.answer['preview'] as AdoptionPreview | undefined) : undefined
  if (preview === undefined || flags.json) return error
  cli.io.out(previewText(cli, preview))
  return usageError(
    'nothing was changed, because confirmation is required: two coordinators with the same identity can delete each other’s resources. ' +
      'Make sure that no coordinator uses the other database, then add --original-is-stopped. To keep using the other database, fork this one instead',
  )
}

const defineShow = (command: Command, cli: Cli): void => {
  withJson(withConnection(command))
  examples(command, 'admin installation', 'admin installation --json')
  act(command, async (flags) => {
    const { client } = await cli.session(flags)
    const { installation } = await client.get<Answer>('/v1/installation')
    cli.show(flags, installation, (view) => describe(cli, view))
  })
}

const defineAct = (
  parent: Command,
  cli: Cli,
  given: { name: string; path: string; description: string; example: string; told: (view: InstallationView) => string },
): Command => {
  const command = parent.command(given.name).description(given.description).option('--reason <text>', 'reason for the audit log (required)')
  withJson(withConnection(command))
  examples(command, given.example)
  return act(command, async (flags) => {
    if (typeof flags['reason'] !== 'string') throw usageError('--reason TEXT is required')
    const { client } = await cli.session(flags)
    const body = {
      reason: flags['reason'],
      ...(flags['always'] ? { when: 'always' } : {}),
      ...(flags['originalIsStopped'] ? { original: 'stopped' } : {}),
    }
    const answer = await client.call<Answer>('POST', given.path, { body }).catch((error: unknown) => {
      throw withoutPreview(cli, flags, error)
    })
    const { installation } = answer.body
    if (installation.warning !== undefined) cli.warn(installation.warning)
    cli.show(flags, installation, given.told)
  })
}

export const define = (command: Command, cli: Cli): void => {
  defineShow(command, cli)
  defineAct(command, cli, {
    name: 'adopt',
    path: '/v1/installation/adopt',
    description:
      "Make this database the primary and resume deletions. First stop the coordinator of the other database permanently: two coordinators with the same identity can delete each other's resources.",
    example: 'admin installation adopt --original-is-stopped --reason "restored after the disk of the old machine failed"',
    told: (view) => `Adopted this database as installation ${view.installation}, epoch ${view.epoch}. Deletions resumed.\n`,
  }).option('--original-is-stopped', 'confirm that no coordinator uses the other database (required)')
  defineAct(command, cli, {
    name: 'fork',
    path: '/v1/installation/fork',
    description:
      'Turn this copy of a database into a new, empty installation. Existing resources stay with the original installation and are never deleted from here. Their records remain as history, and live leases end in this database.',
    example: 'admin installation fork --reason "a copy for trying the new version"',
    told: (view) =>
      `Forked this database into the new, empty installation ${view.installation}. Its coordinator is restarting. Resources of ${view.former.at(-1) ?? 'the original installation'} will not be deleted.\n`,
  }).option('--always', 'fork even if deletions are not stopped')
  defineAct(command, cli, {
    name: 'rotate-key',
    path: '/v1/installation/keys',
    description: 'Rotate the tag signing key. Existing signatures stay valid.',
    example: 'admin installation rotate-key --reason "scheduled rotation"',
    told: (view) =>
      `Rotated the signing key. New tags are signed with key ${view.keys.find((key) => key.retiredAt === null)?.id ?? 'none'}.\n`,
  })
}
