/** Reads the names that programs depend on from a build: commands, flags, settings, codes and exit statuses. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Command } from 'commander'
import { parseSync } from 'rolldown/utils'
import { sourcesOf, type Build } from './build.ts'
import { jsonOf, runCommand } from './cli.ts'

export interface CommandSurface {
  accepts: string[]
  requires: string[]
}

/** The command that `line` selects, hidden or not. The CLI builds its parser on each run, so parsing is intercepted to get at it. */
const findCommand = async (build: Build, line: string): Promise<Command | undefined> => {
  const original = Object.getOwnPropertyDescriptors(Command.prototype).parseAsync
  let found: Command | undefined
  Command.prototype.parseAsync = async function (words = []) {
    const child = (parent: Command | undefined, word: string) => parent?.commands.find((one) => namesOf(one).includes(word))
    found = words.reduce(child, this)
    return this
  }
  try {
    await runCommand(build, line, {})
    return found
  } finally {
    Object.defineProperty(Command.prototype, 'parseAsync', original)
  }
}

const namesOf = (command: Command): string[] => [command.name(), ...command.aliases()]

export const describeCommand = ({ options, registeredArguments }: Command): CommandSurface => ({
  accepts: [
    ...options.flatMap(({ short, long, required }) => [short, long].flatMap((flag) => (flag ? `${flag}${required ? '=' : ''}` : []))),
    ...registeredArguments.flatMap(({ variadic }, index) => [`argument ${index + 1}`, ...(variadic ? ['more arguments'] : [])]),
  ],
  requires: [
    ...options.filter((one) => one.mandatory).map((one) => `--${one.name()}`),
    ...registeredArguments.flatMap(({ required }, index) => (required ? `argument ${index + 1}` : [])),
  ],
})

/** Describes the given commands and all their subcommands, under every alias. The empty line is the program itself. */
export const commandsOf = async (build: Build, lines = ['']): Promise<Record<string, CommandSurface>> => {
  const commands: Record<string, CommandSurface> = {}
  const pending = new Set(lines)
  for (const line of pending) {
    const command = await findCommand(build, line)
    if (command === undefined) continue
    commands[line] = describeCommand(command)
    for (const name of command.commands.flatMap(namesOf)) pending.add(`${line} ${name}`.trim())
  }
  return commands
}

/** The values and types that a module exports. */
const exportedNames = (file: string): string[] =>
  parseSync(file, readFileSync(file, 'utf8'))
    .module.staticExports.flatMap(({ entries }) => entries)
    .flatMap(({ exportName, moduleRequest }) => exportName.name ?? exportedNames(join(dirname(file), moduleRequest.value)))

export const namesIn = async (build: Build) => {
  const environment = { LEASEHOLD_URL: 'none' }
  const settings = await jsonOf<{ name: string; environment: string }[]>(runCommand(build, 'admin config --json', environment))
  const texts = [readFileSync(join(build.root, 'bin/leasehold'), 'utf8'), ...sourcesOf(build.root).map(({ text }) => text)]
  const mentioned = new Set(texts.flatMap((text) => text.match(/\bLEASEHOLD_[A-Z_]*[A-Z]\b/g) ?? []))
  const manifest = JSON.parse(readFileSync(join(build.root, 'package.json'), 'utf8')) as { bin: object; exports?: string | object }
  return {
    settings: Object.fromEntries(settings.map((one) => [one.name, one.environment])),
    variables: [...mentioned].filter((name) => build.unknownVariables({ [name]: '1' }, build.providerNames).length === 0).toSorted(),
    providers: build.providerNames,
    exitStatuses: build.exitCodes,
    errors: Object.fromEntries(Object.entries(build.errorCodes).map(([code, { status }]) => [code, status])),
    events: Object.keys(build.eventCodes),
    findings: Object.keys(build.findingCodes),
    verdicts: Object.keys(build.verdictReasons),
    directVerdicts: [...Object.keys(build.directReasons), ...Object.keys(build.cleanupReasons)],
    bin: Object.keys(manifest.bin),
    exports: typeof manifest.exports === 'string' ? ['.'] : Object.keys(manifest.exports ?? {}),
    exportedNames: Object.fromEntries(
      Object.entries(manifest.exports)
        .filter(([, { types }]) => types !== undefined)
        .map(([entry, { types }]) => [entry, exportedNames(join(build.root, types.replace(/dist(.*)\.d\.ts$/, 'src$1.ts'))).toSorted()]),
    ),
  }
}
