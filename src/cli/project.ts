/** `leasehold admin project create|list|delete`. */
import type { Command } from 'commander'
import type { ProjectView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { segment } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { relative } from './support/text.ts'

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
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'DELETED', cell: (one) => relative(one.deletedAt, now) },
      ],
      'no projects',
    )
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
