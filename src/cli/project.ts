/** `leasehold admin project create|list|update|delete`. */
import { InvalidArgumentError, Option, type Command } from 'commander'
import { formatDuration } from '../lib/duration.ts'
import { roundedText } from '../model/cost.ts'
import { capSeconds } from '../model/lease/clocks.ts'
import type { ProjectView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, wholeSeconds, withConnection, withJson } from './support/options.ts'
import { relative } from './output/text.ts'

const capText = ({ monthlyCap: cap }: ProjectView): string | null =>
  cap ? `${cap.amount} ${cap.currency} (${roundedText(cap.spent, 'total', String)} spent)` : null

const maxTtlText = ({ maxTtlSeconds: max }: ProjectView): string | null => (max ? formatDuration(max * 1000) : null)
const retainText = ({ allowRetain }: ProjectView): string => (allowRetain === false ? 'off' : 'on')

const maxTtl = (text: string): number | 'none' => {
  if (text === 'none') return text
  const seconds = wholeSeconds(text)
  if (seconds > capSeconds) throw new InvalidArgumentError('It must be at most 24h, or "none".')
  return seconds
}

export const define = (command: Command, cli: Cli): void => {
  const create = command.command('create').summary('Create a project').description('Create a project.').argument('<name>')
  withJson(withConnection(create))
  examples(create, 'admin project create web')
  act(create, async (flags, name = '') => {
    const { client } = await cli.session(flags)
    const { project } = (await client.call<{ project: ProjectView }>('POST', '/v1/projects', { body: { name } })).body
    cli.show(flags, project, () => `Created project ${project.name}.\n`)
    if (!flags.json) cli.say(`its leases need a backend: leasehold backend add NAME --project ${project.name} --provider PROVIDER`)
  })

  const list = command.command('list').summary('List projects').description('List projects.')
  withJson(withConnection(list))
  examples(list, 'admin project list --json')
  act(list, async (flags) => {
    const { client } = await cli.session(flags)
    const { projects } = await client.get<{ projects: ProjectView[] }>('/v1/projects')
    const now = cli.io.now()
    cli.list(
      flags,
      projects,
      [
        { title: 'NAME', cell: (one) => one.name },
        { title: 'DEFAULT BACKEND', cell: (one) => one.defaultBackend },
        { title: 'MONTHLY CAP', cell: capText },
        { title: 'MAX TTL', cell: maxTtlText },
        { title: 'RETAIN', cell: retainText },
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'DELETED', cell: (one) => relative(one.deletedAt, now) },
      ],
      'no projects',
    )
  })

  const update = command
    .command('update')
    .summary("Change a project's monthly cap or its limits on leases")
    .description(
      'Change a project. A new lease that could exceed its monthly cap is refused. Live leases keep their TTL, and retained boxes stay.',
    )
    .argument('<name>')
    .option('--monthly-cap <amount>', 'the most to spend in a UTC month, or "none"')
    .option('--currency <code>', 'currency of the cap, such as USD; costs in other currencies are not counted')
    .option('--max-ttl <duration>', 'the longest TTL, including extensions: at most 24h, or "none"', maxTtl)
    .addOption(new Option('--allow-retain <on|off>', 'whether --keep and "stop --retain" are allowed').choices(['on', 'off']))
  withJson(withConnection(update))
  examples(
    update,
    'admin project update web --monthly-cap 500 --currency USD',
    'admin project update web --monthly-cap none',
    'admin project update web --max-ttl 4h --allow-retain off',
  )
  act(update, async (flags, name = '') => {
    const { monthlyCap: amount, currency, maxTtl, allowRetain } = flags as Partial<Record<string, string>>
    const setsCap = amount !== undefined || currency !== undefined || (maxTtl === undefined && allowRetain === undefined)
    if (setsCap && amount !== 'none' && (!/^\d+(?:\.\d+)?$/.test(amount ?? '') || currency === undefined))
      throw usageError(
        'specify an amount and its currency, such as --monthly-cap 500 --currency USD, or --monthly-cap none, --max-ttl or --allow-retain',
      )
    const body = {
      ...(setsCap ? { monthlyCap: amount === 'none' ? null : { amount: Number(amount), currency: currency?.toUpperCase() } } : {}),
      ...(maxTtl === undefined ? {} : { maxTtlSeconds: maxTtl === 'none' ? null : maxTtl }),
      ...(allowRetain === undefined ? {} : { allowRetain: allowRetain === 'on' }),
    }
    const { client } = await cli.session(flags)
    const updated = await client.call<{ project: ProjectView; warnings?: string[] }>('PATCH', `/v1/projects/${segment(name)}`, { body })
    const { project, warnings = [] } = updated.body
    for (const warning of warnings) cli.warn(warning)
    cli.show(
      flags,
      project,
      () =>
        `Updated project ${name}. Monthly cap: ${capText(project) ?? 'none'}. Maximum TTL: ${maxTtlText(project) ?? '1d'}. Retain: ${retainText(project)}.\n`,
    )
  })

  const remove = command
    .command('delete')
    .summary('Delete a project')
    .description('Delete a project. It must have no live leases, fleets or dedicated hosts.')
    .argument('<name>')
  withJson(withConnection(remove))
  examples(remove, 'admin project delete web')
  act(remove, async (flags, name = '') => {
    const { client } = await cli.session(flags)
    const { body } = await client.call<{ project?: ProjectView }>('DELETE', `/v1/projects/${segment(name)}`)
    cli.show(flags, body.project ?? body, () => `Deleted project ${name}.\n`)
  })
}
