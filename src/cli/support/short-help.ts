/** `-h` shows only the ordinary options of a command that has many. */
import { EventEmitter } from 'node:events'
import type { Command } from 'commander'

const appSet = ['appset-file', 'appset-repo', 'appset-revision', 'controller-id', 'prune']

const ordinaryOptions: Readonly<Record<string, readonly string[]>> = {
  'leasehold run': ['job', 'detach', 'id', 'env', 'sync', 'sync-back', 'watch', 'port', 'download', 'ttl', 'reuse', 'provider'],
  'leasehold warmup': ['keep', 'json', 'ttl', 'idle', 'slug', 'reuse', 'provider', 'backend', 'type', 'image'],
  'leasehold serve': ['host', 'port', 'data', 'config', ...appSet],
  'leasehold swarm controller': ['host', 'port', 'data', 'config', ...appSet],
  'leasehold admin config': ['json', 'data', 'config'],
}

/** @param path the command as it is typed */
export const shortenHelp = (command: Command, path: string): void => {
  const names = ordinaryOptions[path]
  if (names === undefined) return
  const options = command.options.filter((option) => !option.negate && names.includes(option.name()))
  for (const option of options) option.helpGroup('Options:')
  command.configureHelp({ ...command.configureHelp(), visibleOptions: () => options, visibleArguments: () => [] })
  // Commander prints the examples and exit codes from this event.
  if (command instanceof EventEmitter) command.removeAllListeners('afterHelp')
  command.addHelpText('after', `\nRun "${path} --help" for all options and examples.`)
}
