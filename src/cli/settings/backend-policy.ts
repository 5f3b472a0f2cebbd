/** `leasehold backend policy`: the cloud permissions that a backend needs. */
import { Option, type Command } from 'commander'
import { errorText } from '../../lib/redact.ts'
import type { InstallationId } from '../../model/ids.ts'
import type { AccessPolicy, Config } from '../../providers/contract.ts'
import { loadProviders } from '../../providers/registry.ts'
import { act, type Cli, type Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { examples, keyValue, withConnection, withJson } from '../support/options.ts'

/** Needs neither a coordinator nor credentials, so that the policy can be created first. */
const ofProvider = async (name: unknown, config: Config): Promise<AccessPolicy[]> => {
  const providers = await loadProviders(
    { dataFolder: '', boxesFolder: '', installation: '' as InstallationId },
    ({ cloud }) => cloud === true,
  )
  const provider = providers.find((one) => one.name === name)
  const others = providers.flatMap((one) => (one.policy ? one.name : []))
  if (!provider?.policy) throw usageError(`provider ${String(name)} has no access policy; these have one: ${others.join(', ')}`)
  try {
    return provider.policy(config)
  } catch (error) {
    throw usageError(`--set: ${errorText(error)}`)
  }
}

export const definePolicy = (command: Command, cli: Cli, settingsOf: (flags: Flags) => (readonly [string, unknown])[]): void => {
  command
    .summary('Print the cloud permissions that a backend needs')
    .description(
      'Print least-privilege policies for a backend: "report" can only list resources, and "full" can also create and delete them.',
    )
    .argument('[name]')
    .addOption(new Option('--mode <mode>', 'print only this policy document').choices(['report', 'full']))
    .option('--provider <provider>', 'instead of a name: for a backend that does not exist yet')
    .option('--set <key=value>', 'with --provider: a setting of that backend; repeatable', keyValue)
    .option('--project <project>', 'project name')
  withJson(withConnection(command))
  examples(
    command,
    'backend policy ec2',
    'backend policy --provider aws --set region="$(aws configure get region)" --mode full > policy.json',
  )
  const ofBackend = async (flags: Flags, name: string): Promise<AccessPolicy[]> => {
    if (flags['set']) throw usageError('--set requires --provider')
    const { client, settings } = await cli.session(flags)
    const query = { project: settings.project.value }
    return (await client.get<{ policies: AccessPolicy[] }>(`/v1/backends/${segment(name)}/policy`, { query })).policies
  }
  act(command, async (flags, name) => {
    if ((name === undefined) === (flags['provider'] === undefined)) throw usageError('specify either a backend name or --provider')
    // Reading the settings loads provider packages.
    if (name === undefined) await cli.settings(flags)
    const policies = await (name === undefined
      ? ofProvider(flags['provider'], Object.fromEntries(settingsOf(flags)))
      : ofBackend(flags, name))
    const json = (document: unknown): string => `${JSON.stringify(document, null, 2)}\n`
    const chosen = policies.find((one) => one.name === flags['mode'])
    if (chosen) return cli.show(flags, chosen.document, json)
    cli.show(flags, policies, () => policies.map((one) => `# ${one.name}. ${one.description}\n${json(one.document)}`).join('\n'))
  })
}
