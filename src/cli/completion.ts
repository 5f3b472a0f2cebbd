/** `leasehold completion SHELL`: collects what can be typed after each visible command. */
import { Argument, type Command } from 'commander'
import { act, type Cli } from './support/cli.ts'
import { completionScripts, type Grammar } from './support/completion-scripts.ts'
import { load } from './support/mount.ts'
import { examples } from './support/options.ts'

const collect = async (command: Command, path: string, cli: Cli, grammar: Grammar): Promise<Grammar> => {
  await load(command, cli)
  const help = command.createHelp()
  const [commands, options] = [help.visibleCommands(command), help.visibleOptions(command)]
  const words = new Map(commands.map((one) => [one.name(), one.summary()]))
  for (const choice of command.registeredArguments[0]?.argChoices ?? []) words.set(choice, '')
  for (const { short, long, description, required, argChoices } of options) {
    if (long !== undefined) words.set(long, description)
    for (const flag of [short, long]) {
      if (flag === undefined || !required) continue
      grammar.valueOptions.push(`${path} ${flag}`)
      if (argChoices) grammar.candidates.set(`${path} ${flag}`, new Map(argChoices.map((choice) => [choice, ''])))
    }
  }
  grammar.commands.push(path)
  grammar.candidates.set(path, words)
  for (const one of commands) await collect(one, `${path} ${one.name()}`, cli, grammar)
  return grammar
}

export const define = (command: Command, cli: Cli): void => {
  command.addArgument(new Argument('<shell>', 'target shell').choices(Object.keys(completionScripts)))
  examples(
    command,
    'completion bash > ~/.local/share/bash-completion/completions/leasehold',
    'completion zsh > "${fpath[1]}/_leasehold"',
    'completion fish > ~/.config/fish/completions/leasehold.fish',
  )
  command.addHelpText('after', '\nFor the current shell only: source <(leasehold completion bash), or zsh after compinit.')
  act(command, async (_flags, shell) => {
    const grammar = await collect(command.parent as Command, 'leasehold', cli, { commands: [], valueOptions: [], candidates: new Map() })
    cli.io.out(completionScripts[shell as keyof typeof completionScripts](grammar))
  })
}
