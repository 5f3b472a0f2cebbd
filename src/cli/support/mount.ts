/** Adds commands to the parser by name, and loads their options and actions on demand. */
import type { Command } from 'commander'
import type { Cli, CommandModule } from './cli.ts'

export interface Entry {
  name: string
  aliases?: string[]
  summary: string
  /** Also works in direct mode, without a coordinator. */
  direct?: true
  children?: readonly Entry[]
  load: () => Promise<CommandModule>
}

const unloaded = new WeakMap<Command, Entry>()

export const mount = (parent: Command, entries: readonly Entry[], options: { hidden?: true } = {}): void => {
  for (const entry of entries) {
    const command = parent.command(entry.name, options).summary(entry.summary).description(`${entry.summary}.`).helpCommand(false)
    command.aliases(entry.aliases ?? [])
    unloaded.set(command, entry)
  }
}

/** Defines a mounted command. Does nothing if the command is already defined. */
export const load = async (command: Command, cli: Cli): Promise<void> => {
  const entry = unloaded.get(command)
  if (entry === undefined) return
  unloaded.delete(command)
  cli.worksDirect = entry.direct === true
  mount(command, entry.children ?? [])
  const { define } = await entry.load()
  define(command, cli)
}
