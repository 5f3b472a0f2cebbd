/** `leasehold admin project create|list|update|delete`. */
import type { Command } from 'commander'
import type { ProjectView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { relative } from './output/text.ts'

const capText = ({ monthlyCap: cap }: ProjectView): string | null =>
  cap ? `${cap.amount} ${cap.currency} (${cap.spent.toFixed(2)} spent)` : null

export const define = (command: Command, cli: Cli): void => {
  const create = command.command('create').summary('Create a project').description('Create a project.').argument('<name>')
  withJson(withConnection(create))
  examples(create, 'admin project create web')
  act(create, async (flags, name = '') => {
    const { client } = await cli.session(flags)
    const { project } = (await client.call<{ project: ProjectView }>('POST', '/v1/projects', { body: { name } })).body
    cli.show(flags, project, () => `Created project ${project.name}.\n`)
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
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'DELETED', cell: (one) => relative(one.deletedAt, now) },
      ],
      'no projects',
    )
  })

  const update = command
    .command('update')
    .summary("Set or remove a project's monthly cap")
    .description('Set or remove the monthly cap. At its cap a project cannot create leases; existing leases keep running.')
    .argument('<name>')
    .option('--monthly-cap <amount>', 'the most to spend in a UTC month, or "none"')
    .option('--currency <code>', 'currency of the cap, such as USD; costs in other currencies are not counted')
  withJson(withConnection(update))
  examples(update, 'admin project update web --monthly-cap 500 --currency USD', 'admin project update web --monthly-cap none')
  act(update, async (flags, name = '') => {
    const { monthlyCap: amount = '', currency } = flags as { monthlyCap?: string; currency?: string }
    if (amount !== 'none' && (!/^\d+(?:\.\d+)?$/.test(amount) || currency === undefined))
      throw usageError('specify an amount and its currency, such as --monthly-cap 500 --currency USD, or --monthly-cap none')
    const body = { monthlyCap: amount === 'none' ? null : { amount: Number(amount), currency: currency?.toUpperCase() } }
    const { client } = await cli.session(flags)
    const { project } = (await client.call<{ project: ProjectView }>('PATCH', `/v1/projects/${segment(name)}`, { body })).body
    cli.show(flags, project, () => `Updated project ${name}. Monthly cap: ${capText(project) ?? 'none'}.\n`)
  })

  const remove = command
    .command('delete')
    .summary('Delete a project')
    .description('Delete a project. It must have no live resources.')
    .argument('<name>')
  withJson(withConnection(remove))
  examples(remove, 'admin project delete web')
  act(remove, async (flags, name = '') => {
    const { client } = await cli.session(flags)
    const { body } = await client.call<{ project?: ProjectView }>('DELETE', `/v1/projects/${segment(name)}`)
    cli.show(flags, body.project ?? body, () => `Deleted project ${name}.\n`)
  })
}
