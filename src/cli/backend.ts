/** `leasehold backend add|update|list|policy|remove`: a project's configuration of a provider. */
import type { Command } from 'commander'
import { noteDefaultChosen } from '../leasing/used-boxes.ts'
import { parseJson } from '../lib/mapping.ts'
import { backendConfig, normalised } from '../model/settings/shapes.ts'
import type { BackendView } from '../model/wire/index.ts'
import { descriptorOf, providerNames } from '../providers/registry.ts'
import { definePolicy } from './settings/backend-policy.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { defineTest } from './backend-test/command.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, keyValue, withConnection, withJson } from './support/options.ts'
import { readSetupFile, withSetupFile } from './settings/setup-file.ts'
import { relative, toneStyles } from './output/text.ts'

export const define = (command: Command, cli: Cli): void => {
  defineAdd(command.command('add'), cli)
  defineUpdate(command.command('update'), cli)
  definePolicy(command.command('policy'), cli, settingsOf)
  defineTest(command.command('test'), cli)

  const list = command
    .command('list')
    .summary('List backends')
    .description('List backends. Secrets in their configuration are redacted.')
    .option('--project <project>', 'filter by project')
  withJson(withConnection(list))
  examples(list, 'backend list --project web')
  act(list, async (flags) => {
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends', { query: { project: project as string } })
    const now = cli.io.now()
    cli.list(
      flags,
      backends,
      [
        { title: 'NAME', cell: (one) => one.name },
        { title: 'PROJECT', cell: (one) => one.project },
        { title: 'PROVIDER', cell: (one) => one.provider },
        { title: 'SCOPE', cell: (one) => one.scope },
        { title: 'DEFAULT', cell: (one) => (one.isDefault ? 'default' : '') },
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'DRAINING SINCE', cell: (one) => relative(one.deletedAt, now) },
        {
          title: 'STATE',
          cell: ({ status }) => [status?.text, status?.why].filter(Boolean).join(': '),
          style: ({ status }) => (status ? toneStyles[status.tone] : null),
        },
      ],
      'no backends',
    )
  })

  const remove = command
    .command('remove')
    .summary('Remove a backend')
    .description('Remove a backend and free its name. If it still has boxes or resources, it drains first, and the command lists them.')
  remove.argument('<name>').option('--project <project>', 'project name')
  withJson(withConnection(remove))
  examples(remove, 'backend remove lab --project web')
  act(remove, async (flags, name = '') => {
    const { client, settings } = await cli.session(flags)
    const { body } = await client.call<{ backend?: BackendView; draining?: boolean; warnings?: string[] }>(
      'DELETE',
      `/v1/backends/${segment(name)}`,
      {
        query: { project: settings.project.value },
      },
    )
    for (const warning of body.warnings ?? []) cli.warn(warning)
    const { backend, draining, warnings } = body
    const remark = draining === false ? '' : ' It stays listed as draining until its remaining resources are gone.'
    cli.show(flags, { ...backend, draining, warnings }, () => `Removed backend ${name}.${remark}\n`)
  })
}

/** Flags of `backend add` for settings of the docker provider, so that paths and addresses need no JSON quoting. */
const dockerFlags = [
  ['host', '--host <address>', 'docker: Engine address (unix:///PATH, tcp://HOST:PORT or ssh://USER@HOST)'],
  ['tlsCa', '--tls-ca <file>', 'docker over tcp://: CA certificate, a file on the coordinator host'],
  ['tlsCert', '--tls-cert <file>', 'docker over tcp://: client certificate'],
  ['tlsKey', '--tls-key <file>', 'docker over tcp://: client key'],
  ['image', '--image <image>', 'docker: default image for boxes'],
] as const

const isDockerFlag = (key: string): boolean => dockerFlags.some(([own]) => own === key)

/** @throws a usage error for a flag that does not belong to this provider, or a setting that is given twice */
const dockerSettings = (flags: Flags, set: readonly (readonly [string, unknown])[]): [string, unknown][] =>
  dockerFlags.flatMap(([key, usage]): [string, unknown][] => {
    const value = flags[key]
    if (value === undefined) return []
    const name = usage.split(' ')[0]
    if (flags['provider'] !== 'docker') throw usageError(`${name} requires --provider docker`)
    if (value === '') throw usageError(`${name} must not be empty`)
    if (set.some(([one]) => one === key)) throw usageError(`${name} and --set ${key} set the same value: use only one`)
    return [[key, value]]
  })

/** `true`, `3` and `"text"` are what they are in JSON; all else is text. */
const jsonOrText = (text: string): unknown => {
  const value = parseJson(text)
  return value === undefined ? text : value
}

/** Values have the same spellings as in `leasehold.yml`; the provider converts its own. Paths are sent as typed, because they name files on the coordinator's host. */
const settingsOf = (flags: Flags): (readonly [string, unknown])[] => {
  const given = Object.entries((flags['set'] ?? {}) as Record<string, string>).map(([key, value]) => [key, jsonOrText(value)] as const)
  return Object.entries(normalised(Object.fromEntries(given), backendConfig, (path) => path) as Record<string, unknown>)
}

const defineUpdate = (command: Command, cli: Cli): void => {
  command
    .summary("Change a backend's settings")
    .description(
      "Change a backend's settings or credentials. The account must stay the same unless you pass --new-account, and existing boxes are not changed.",
    )
    .argument('<name>')
    .option('--project <project>', 'project name')
    .option('--set <key=value>', 'provider setting; repeatable. The value null restores the default', keyValue)
    .option('--new-account', 'move the backend to the account that it reaches now, such as a recreated namespace')
    .option('--default', "make it the project's default")
  withJson(withConnection(withSetupFile(command)))
  examples(
    command,
    'backend update lab --set graceSeconds=15',
    'backend update ec2 --setup-file setup.sh',
    'backend update lab --set graceSeconds=null --default',
    'backend update k8s --new-account',
  )
  act(command, async (flags, name = '') => {
    if (!flags['set'] && !flags['default'] && !flags['newAccount'] && flags['setupFile'] === undefined)
      throw usageError('specify --set KEY=VALUE, --setup-file FILE, --default or --new-account')
    const { client, settings, direct } = await cli.session(flags)
    const body = {
      config: { ...Object.fromEntries(settingsOf(flags)), ...(await readSetupFile(flags, cli)) },
      ...(flags['default'] ? { isDefault: true } : {}),
      ...(flags['newAccount'] ? { newAccount: true } : {}),
    }
    const request = { body, query: { project: settings.project.value } }
    const path = `/v1/backends/${segment(name)}`
    const { backend, warnings } = (await client.call<{ backend: BackendView; warnings?: string[] }>('PATCH', path, request)).body
    for (const warning of warnings ?? []) cli.warn(warning)
    if (direct && flags['default'] && backend.name === 'local') noteDefaultChosen(settings.data.value)
    const account = flags['newAccount'] ? ` Its account is ${backend.scope}.` : ''
    cli.show(flags, { ...backend, warnings }, () => `Updated backend ${backend.name}.${account}\n`)
  })
}

const defineAdd = (command: Command, cli: Cli): void => {
  command
    .summary('Add a backend')
    .description('Add a backend to a project.')
    .argument('<name>')
    .option('--provider <provider>', `provider (required): ${providerNames.join(', ')}`, (name) => name.toLowerCase())
    .option('--project <project>', 'project name')
    .option('--set <key=value>', 'provider setting; repeatable. Do not pass secrets on the command line', keyValue)
    .option('--default', "make it the project's default")
  for (const [, usage, description] of dockerFlags) command.option(usage, description)
  withJson(withConnection(withSetupFile(command)))
  examples(
    command,
    'backend add lab --provider process --set graceSeconds=10 --default',
    'backend add boxes --provider docker --image debian:stable-slim',
    'backend add far --provider docker --host ssh://ci@build.example --image debian:stable-slim',
  )
  act(command, async (flags, name = '') => {
    if (!flags['provider']) throw usageError('--provider PROVIDER is required')
    // `--host` of other commands is where the coordinator listens.
    const { client, settings } = await cli.session(Object.fromEntries(Object.entries(flags).filter(([key]) => !isDockerFlag(key))))
    const given = settingsOf(flags)
    const set = [...given, ...dockerSettings(flags, given), ...Object.entries(await readSetupFile(flags, cli))]
    const body = {
      name,
      provider: flags['provider'],
      ...(settings.project.value === null ? {} : { project: settings.project.value }),
      ...(set.length === 0 ? {} : { config: Object.fromEntries(set) as Record<string, unknown> }),
      ...(flags['default'] ? { isDefault: true } : {}),
    }
    const { backend, warnings } = (await client.call<{ backend: BackendView; warnings?: string[] }>('POST', '/v1/backends', { body })).body
    for (const warning of warnings ?? []) cli.warn(warning)
    const added = `Added backend ${backend.name} to project ${backend.project}${backend.isDefault ? ' as its default' : ''}.\n`
    const test = `leasehold backend test ${backend.name}${backend.project === 'default' ? '' : ` --project ${backend.project}`} --full`
    const untried = `The ${backend.provider} provider has never run against a real account. Before you rely on it, run "${test}".\n`
    cli.show(flags, { ...backend, warnings }, () => (descriptorOf(backend.provider)?.untried ? added + untried : added))
  })
}
