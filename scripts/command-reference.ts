/** Builds the command reference from the CLI's own help. */
import { runCli } from '../src/cli/main.ts'
import type { Io } from '../src/cli/support/io.ts'

/** The help of a command, as the program prints it. */
export const helpOf = async (words: readonly string[]): Promise<string> => {
  let text = ''
  const keep = (part: string): void => void (text += part)
  const door = (): Promise<never> => Promise.reject(new Error('help enters no box'))
  const io: Io = { out: keep, err: keep, environment: {}, folder: '/', home: '/', colours: false, now: () => 0, door }
  await runCli([...words, '--help'], io)
  return text
}

/** The subcommands that a help text lists, without aliases. */
export const subcommandsIn = (help: string): string[] =>
  help
    .split(/\n\n+/)
    .filter((section) => /^(?!Arguments|Examples)[A-Z][\w ]*:\n/.test(section))
    .flatMap((section) => [...section.matchAll(/^ {2}([a-z][a-z-]*)(?:\|\S+)?(?: [[<]\S+)* {2,}\S/gm)].map(([, name]) => name as string))
    .filter((name) => name !== 'help')

/** The help of every visible command, by its words joined with spaces. */
export const allHelp = async (words: readonly string[] = [], found = new Map<string, string>()): Promise<Map<string, string>> => {
  const help = await helpOf(words)
  // An unknown subcommand prints its parent's help, which would recurse forever.
  if (!help.includes(['Usage: leasehold', ...words].join(' '))) throw new Error(`"leasehold ${words.join(' ')}" has no help of its own`)
  found.set(words.join(' '), help)
  for (const name of subcommandsIn(help)) await allHelp([...words, name], found)
  return found
}

const withoutSharedOptions = (help: string): string =>
  help
    .replace(/^Coordinator:\n(?: .*\n)+\n?/m, '')
    .replace(/^ {2}(?:-h, --help|-o, --output <format>) .*\n(?: {4,}.*\n)*/gm, '')
    .replace(/^Options:\n(?:\n|$(?![^]))/m, '')

export const commandReference = async (): Promise<string> => {
  const sections = [...(await allHelp())].map(([command, help]) => {
    const text = `\`\`\`text\n${(command === '' ? help : withoutSharedOptions(help)).trim()}\n\`\`\`\n`
    return command === '' ? text : `${command.includes(' ') ? '###' : '##'} ${command}\n\n${text}`
  })
  return `# Commands

This is the output of \`--help\`. The \`Coordinator\` options are shown only once, and \`-o json\` works wherever \`--json\` does.
See also the [exit statuses](errors.md#exit-statuses).

${sections.join('\n')}`
}
