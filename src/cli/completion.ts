/** `leasehold completion SHELL`: collects what can be typed after each visible command. */
import { Argument, Option, type Command } from 'commander'
import { act, type Cli, type Flags } from './support/cli.ts'
import { completionScripts, type Grammar } from './support/completion-scripts.ts'
import { load } from './support/mount.ts'
import { examples } from './support/options.ts'

/** The kind of name that an argument or option takes, by its syntax in the help. */
const kindOf = (syntax: string): string | undefined =>
  syntax.includes('id|slug') ? 'leases' : /<backend>|^leasehold backend \w+ name$/.test(syntax) ? 'backends' : undefined

const readNames = async (cli: Cli, flags: Flags, kind: string): Promise<string[]> => {
  // Pressing Tab must not prompt.
  const { client } = await cli.session({ ...flags, unapproved: 'ignore' })
  const query = kind === 'leases' ? { state: 'active', fields: 'slug' } : {}
  const answer = await client.get<Record<string, { slug?: string; name?: string }[]>>(`/v1/${kind}`, { query, deadlineMs: 2000 })
  // A shell expands its candidates.
  return (answer[kind] ?? []).map(({ slug, name }) => slug ?? name ?? '').filter((name) => /^\w[\w.-]*$/.test(name))
}

const collect = async (command: Command, path: string, cli: Cli, grammar: Grammar): Promise<Grammar> => {
  await load(command, cli)
  const help = command.createHelp()
  const [commands, options] = [help.visibleCommands(command), help.visibleOptions(command)]
  const words = new Map(commands.map((one) => [one.name(), one.summary()]))
  for (const choice of command.registeredArguments[0]?.argChoices ?? []) words.set(choice, '')
  const offerNames = (position: string, syntax: string): void => {
    const kind = kindOf(syntax)
    if (kind !== undefined) grammar.names.set(position, kind)
  }
  if (command.name() !== 'add') offerNames(path, `${path} ${command.registeredArguments[0]?.name()}`)
  for (const { short, long, description, required, argChoices, flags } of options) {
    if (long !== undefined) words.set(long, description)
    for (const flag of [short, long]) {
      if (flag === undefined || !required) continue
      grammar.valueOptions.push(`${path} ${flag}`)
      offerNames(`${path} ${flag}`, flags)
      if (argChoices) grammar.candidates.set(`${path} ${flag}`, new Map(argChoices.map((choice) => [choice, ''])))
    }
  }
  grammar.commands.push(path)
  grammar.candidates.set(path, words)
  for (const one of commands) for (const name of [one.name(), ...one.aliases()]) await collect(one, `${path} ${name}`, cli, grammar)
  return grammar
}

export const define = (command: Command, cli: Cli): void => {
  command.addArgument(new Argument('<shell>', 'target shell').choices(Object.keys(completionScripts)))
  command.addOption(new Option('--names <kind>').choices(['leases', 'backends']).hideHelp())
  examples(
    command,
    'completion bash > ~/.local/share/bash-completion/completions/leasehold',
    'completion zsh > "${fpath[1]}/_leasehold"',
    'completion fish > ~/.config/fish/completions/leasehold.fish',
  )
  command.addHelpText('after', '\nFor the current shell only: source <(leasehold completion bash), or zsh after compinit.')
  act(command, async (flags, shell) => {
    if (typeof flags['names'] === 'string') {
      for (const name of new Set(await readNames(cli, flags, flags['names']))) cli.io.out(`${name}\n`)
      return
    }
    const empty: Grammar = { commands: [], valueOptions: [], candidates: new Map(), names: new Map() }
    const grammar = await collect(command.parent as Command, 'leasehold', cli, empty)
    cli.io.out(completionScripts[shell as keyof typeof completionScripts](grammar))
  })
}
