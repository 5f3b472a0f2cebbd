/** The command line. A command's file is loaded only when it is called or its help is requested, so that `--help` is fast. */
import { Command, CommanderError } from 'commander'
import { windowsRefusal } from '../lib/host.ts'
import { nearest } from '../lib/nearest.ts'
import { hidden, visible } from './commands.ts'
import { createCli, type Cli } from './support/cli.ts'
import { asCliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { commandHint, usageHint } from './support/habits.ts'
import { processIo, type Io } from './support/io.ts'
import { load, mount } from './support/mount.ts'
import { examples, withConnection } from './support/options.ts'
import { shortenHelp } from './support/short-help.ts'
import { printable } from './output/text.ts'
import { packageVersion } from '../lib/package.ts'

const pathOf = (command: Command): string => (command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name())

const widestHelp = 110

const build = (cli: Cli): Command => {
  const helpWidth = Math.min(cli.io.columns ?? widestHelp, widestHelp)
  const program = new Command('leasehold')
    .description('Leases machines and containers, deletes expired and orphaned ones, and prunes Docker Swarm stacks.')
    .usage('[options] <command>')
    .exitOverride()
    .enablePositionalOptions()
    .showSuggestionAfterError()
    .configureOutput({
      writeOut: cli.io.out,
      writeErr: cli.io.err,
      outputError: (text, write) => write(text.replace(/^error: /, 'leasehold: ')),
    })
    // Aliases are left out of help.
    .configureHelp({
      helpWidth,
      minWidthToWrap: 10,
      subcommandTerm: (one) => one.name(),
      commandUsage: (one) => `${pathOf(one)} ${one.usage()}`,
    })
    .version(packageVersion(), '-V, --version', 'print the version')
    .helpCommand(false)
    .hook('preAction', () => {
      if (process.platform === 'win32') throw usageError(windowsRefusal)
    })
  withConnection(program)
  mount(program, hidden, { hidden: true })
  for (const [heading, entries] of Object.entries(visible)) mount(program.commandsGroup(heading), entries)
  examples(program, 'run -- uname -a', 'init --repo', 'run --job hello --trust', 'warmup --slug demo', 'explain demo', 'stop demo')
  return program.addHelpText('after', '\nRun "leasehold <command> -h" for the usual options of a command, or --help for all.')
}

/**
 * Loads the commands that the line names. Rejects an unknown command here, because commander would answer `--help` with the parent's help,
 * or report a surplus argument.
 * @returns the innermost command
 */
const loadCalled = async (program: Command, argv: readonly string[], cli: Cli): Promise<Command> => {
  let command = program
  for (let at = 0; at < argv.length && command.commands.length > 0; at += 1) {
    const word = argv[at] as string
    if (word.startsWith('-')) {
      const option = command.options.find((one) => one.long === word.split('=')[0] || one.short === word)
      if (option === undefined && word !== '--') break
      if (option?.required && !word.includes('=')) at += 1
      continue
    }
    const next = command.commands.find((one) => one.name() === word || one.aliases().includes(word))
    if (next === undefined) {
      // "plans ID" takes one argument, so a word that another follows was meant as a subcommand.
      const isLastWord = argv[at + 1]?.startsWith('-') ?? true
      if (command.registeredArguments.length > 0 && isLastWord) break
      const shown = command.createHelp().visibleCommands(command)
      const near = nearest(
        word,
        shown.map((one) => one.name()),
      )
      const hint = command === program || near === null ? commandHint(pathOf(command), word) : undefined
      const guess = near === null ? `see "${pathOf(command)} --help"` : `did you mean ${near}?`
      throw usageError(`unknown command '${word}'; ${hint ?? guess}`)
    }
    await load(next, cli)
    command = next
  }
  return command
}

/**
 * Runs one command line (without node and the script) and answers the exit code: 0, 2 wrong usage or bad input, 3 a check says no,
 * 4 not found or not yours, 5 wait timed out, 7 removal failed, 1 anything else; `run` answers its command's own.
 */
export const runCli = async (words: readonly string[], io: Io = processIo()): Promise<number> => {
  const cli = createCli(io)
  const argv = words[0] === 'help' ? [...words.slice(1), '--help'] : words
  try {
    const program = build(cli)
    const called = await loadCalled(program, argv, cli)
    if (argv.find((word) => word === '-h' || word === '--help') === '-h') shortenHelp(called, pathOf(called))
    await program.parseAsync(argv, { from: 'user' }).catch((error: unknown) => {
      const hint = error instanceof CommanderError ? usageHint(called.name(), error.code, argv) : undefined
      if (hint !== undefined) cli.say(hint)
      throw error
    })
    return cli.exitCode
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage
    const expected = asCliError(error)
    if (expected === null) {
      const fromSystem = typeof (error as { code?: unknown }).code === 'string'
      // A bug gets a stack trace. A system error, such as no space or no permission, gets only its message.
      io.err(
        `leasehold: ${printable(messageOf(error))}\n${fromSystem || !(error instanceof Error) ? '' : `${error.stack?.split('\n').slice(1, 4).join('\n')}\n`}`,
      )
      return exitCodes.failure
    }
    cli.say(expected.message)
    return expected.exitCode
  } finally {
    for (const close of cli.atEnd.toReversed()) await close().catch((error: unknown) => cli.warn(messageOf(error)))
  }
}
