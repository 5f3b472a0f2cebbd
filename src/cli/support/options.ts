/** Options that several commands share, and readers of their values. A reader that refuses ends the program with exit 2. */
import { InvalidArgumentError, Option, type Command } from 'commander'
import { parseDuration } from '../../lib/duration.ts'
import { usageError } from './errors.ts'

const refuse = (problem: string): never => {
  throw new InvalidArgumentError(problem)
}

/** Milliseconds, above zero. */
export const positiveDuration = (text: string): number => {
  if (text.trim() === '') return refuse('It is empty: write a number and a unit, such as 90s, 30m or 2h.')
  const result = parseDuration(text)
  if (!result.ok) return refuse(result.problem)
  return result.milliseconds > 0 ? result.milliseconds : refuse('It must be longer than zero.')
}

/** Whole seconds, one at least: what the API counts in. */
export const wholeSeconds = (text: string): number => {
  const milliseconds = positiveDuration(text)
  return milliseconds % 1000 === 0 ? milliseconds / 1000 : refuse('It must be whole seconds.')
}

/** Milliseconds, zero included. */
export const duration = (text: string): number => {
  const result = parseDuration(text)
  if (!result.ok) return refuse(result.problem)
  return result.milliseconds >= 0 ? result.milliseconds : refuse('It must not be negative.')
}

export const wholeNumber =
  (minimum: number, maximum = Number.MAX_SAFE_INTEGER) =>
  (text: string): number => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN
    if (value >= minimum && value <= maximum) return value
    return refuse(
      maximum === Number.MAX_SAFE_INTEGER
        ? `It must be a whole number, at least ${minimum}.`
        : `It must be a whole number from ${minimum} to ${maximum}.`,
    )
  }

/** Collects `key=value` of a repeatable option. */
export const keyValue = (text: string, before: Record<string, string> = {}): Record<string, string> => {
  const at = text.indexOf('=')
  if (at < 1) return refuse('Write it as key=value.')
  if (Object.hasOwn(before, text.slice(0, at))) return refuse(`The key "${text.slice(0, at)}" is given twice.`)
  return { ...before, [text.slice(0, at)]: text.slice(at + 1) }
}

/** Those that every command takes, wherever on its line. */
export const withConnection = (command: Command): Command =>
  command
    .optionsGroup('Coordinator:')
    .addOption(new Option('--url <url>', 'address of the coordinator, or none'))
    .addOption(new Option('--direct', 'work without a coordinator, even if one is configured'))
    .addOption(new Option('--data <folder>', 'data folder'))
    .addOption(new Option('--config <file>', 'configuration file'))
    .optionsGroup('Options:')

/** Where the app set is and what it may reach: settings, for commands that follow it. */
export const withAppSet = (command: Command): Command =>
  command
    .optionsGroup('Applications:')
    .addOption(new Option('--appset-file <file>', 'the app set is this file'))
    .addOption(new Option('--appset-dir <folder>', 'or it is published to this folder'))
    .addOption(new Option('--appset-repo <url>', 'or it is in this repository: https://… or an absolute path'))
    .addOption(new Option('--appset-revision <revision>', "the repository's branch, tag or whole commit id"))
    .addOption(new Option('--appset-path <path>', 'its path in the folder or repository (default applications.yaml)'))
    .addOption(new Option('--appset-interval <duration>', 'how often it is read (default 3m from a repository, else 10s)'))
    .addOption(new Option('--controller-id <id>', 'names this controller on a Swarm (default "default"); two on one Swarm must differ'))
    .addOption(
      new Option(
        '--swarms <list>',
        'Engines of Swarms, as address or name=address, with commas between (default $LEASEHOLD_DOCKER_HOST, else this machine)',
      ),
    )
    .addOption(
      new Option('--abandon <swarms>', 'start without these Swarms, although releases are left on them: ids or names, with commas'),
    )
    .addOption(new Option('--volume-job-image <image>', 'an image with Node.js, for the job that deletes volumes on other nodes'))
    .addOption(new Option('--node-engines <list>', 'Engines of nodes that the job does not reach, as name=address, with commas between'))
    .addOption(new Option('--git-credentials <file>', 'lines of https://user:password@host for repositories'))
    .addOption(new Option('--prune', 'take away the releases of applications that left the app set or moved (default: only show them)'))
    .addOption(new Option('--prune-volumes', 'and their volumes; needs --prune'))
    .addOption(new Option('--prune-grace <duration>', 'how long prune watches first, and then waits at zero replicas (default 15m)'))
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
  command.option('--delete', 'remove the box, kept or not').option('--no-delete', 'leave the box, kept or not')
  for (const name of ['delete', 'no-delete'])
    command.on(`option:${name}`, () => {
      if (given.add(name).size > 1) throw usageError('--delete and --no-delete contradict each other: give one of them')
    })
  return command
}

/** Text behind the options of a help page. */
export const examples = (command: Command, ...lines: string[]): Command =>
  command.addHelpText('after', `\nExamples:\n${lines.map((line) => `  $ leasehold ${line}`).join('\n')}`)

/** Two spellings of one option; the second is not shown. */
export const alsoKnownAs = (command: Command, flags: string, read: (text: string) => unknown): Command =>
  command.addOption(new Option(flags).argParser(read).hideHelp())
