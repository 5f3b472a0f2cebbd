/** Options that several commands share. */
import { Option, type Command } from 'commander'
import { usageError } from './errors.ts'

export { duration, keyValue, positiveDuration, wholeNumber, wholeSeconds } from '../../leasing/settings/values.ts'

/** Those that every command takes, wherever on its line. */
export const withConnection = (command: Command): Command =>
  command
    .optionsGroup('Coordinator:')
    .addOption(new Option('--url <url>', 'coordinator URL, or "none" for direct mode'))
    .addOption(new Option('--direct', 'work without a coordinator, even if one is configured'))
    .addOption(new Option('--data <folder>', 'data folder'))
    .addOption(new Option('--config <file>', 'configuration file'))
    .optionsGroup('Options:')

/** Where the app set is and what it may reach: settings, for commands that follow it. */
export const withAppSet = (command: Command): Command =>
  command
    .optionsGroup('Applications:')
    .addOption(new Option('--appset-file <file>', 'read the app set from this file'))
    .addOption(new Option('--appset-dir <folder>', 'read the app set from this folder'))
    .addOption(new Option('--appset-repo <url>', 'read the app set from this git repository (HTTPS URL, SSH remote or absolute path)'))
    .addOption(new Option('--appset-revision <revision>', 'branch, tag or full commit ID of the repository'))
    .addOption(new Option('--appset-path <path>', 'path of the app set in the folder or repository (default applications.yaml)'))
    .addOption(new Option('--appset-interval <duration>', 'poll interval (default 3m for a repository, otherwise 10s)'))
    .addOption(new Option('--controller-id <id>', 'controller ID, unique per Swarm (default "default")'))
    .addOption(
      new Option(
        '--swarms <list>',
        'comma-separated Swarm Engines, as address or name=address (default $LEASEHOLD_DOCKER_HOST, or the local Engine)',
      ),
    )
    .addOption(
      new Option('--abandon <swarms>', 'comma-separated IDs or names of Swarms to stop managing although they still have releases'),
    )
    .addOption(new Option('--volume-job-image <image>', 'Node.js image for the job that deletes volumes on other nodes'))
    .addOption(new Option('--node-engines <list>', 'comma-separated name=address Engines of nodes that the volume job cannot reach'))
    .addOption(new Option('--git-credentials <file>', 'file of "https://user:password@host" and "ssh://user@host KEY_FILE" lines'))
    .addOption(new Option('--git-known-hosts <file>', 'known_hosts file with the host keys of SSH remotes'))
    .addOption(new Option('--sops-age-key-file <file>', 'age key that decrypts SOPS files'))
    .addOption(new Option('--webhook-secret-file <file>', 'enable the push webhook with the secret in this file'))
    .addOption(new Option('--prune', 'delete the releases of applications that left the app set or moved (default: only report them)'))
    .addOption(new Option('--prune-volumes', 'also delete their volumes; requires --prune'))
    .addOption(new Option('--prune-grace <duration>', 'grace period before scaling to zero, and again before deleting (default 15m)'))
    .addOption(new Option('--prune-volume-grace <duration>', 'how long volumes outlive their pruned release; may be 0 (default 7d)'))
    .optionsGroup('Options:')

/** `--json`, and `-o json` as in kubectl. The later one wins. */
export const withJson = (command: Command): Command =>
  command
    .option('--json', 'print JSON; same as -o json')
    .addOption(new Option('-o, --output <format>', 'output format').choices(['text', 'json']))
    .on('option:output', (format: string) => command.setOptionValue('json', format === 'json'))

/** `--delete` and `--no-delete`. Both at once are refused: by itself the later one would win. */
export const withDelete = (command: Command): Command => {
  const given = new Set<string>()
  command.option('--delete', 'delete the box, even with --keep').option('--no-delete', 'retain the box, even without --keep')
  for (const name of ['delete', 'no-delete'])
    command.on(`option:${name}`, () => {
      if (given.add(name).size > 1) throw usageError('--delete and --no-delete cannot be combined')
    })
  return command
}

/** Text behind the options of a help page. */
export const examples = (command: Command, ...lines: string[]): Command =>
  command.addHelpText('after', `\nExamples:\n${lines.map((line) => `  $ leasehold ${line}`).join('\n')}`)
