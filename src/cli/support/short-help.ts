/** `-h` shows only the ordinary options of a command that has many, and only the ordinary commands. */
import { EventEmitter } from 'node:events'
import type { Command } from 'commander'

const appSet = ['appset-file', 'appset-repo', 'appset-revision', 'controller-id', 'prune']

const ordinaryOptions: Readonly<Record<string, readonly string[]>> = {
  leasehold: [],
  'leasehold run': ['job', 'detach', 'id', 'env', 'sync', 'sync-back', 'watch', 'port', 'download', 'ttl', 'reuse', 'provider'],
  'leasehold warmup': ['keep', 'json', 'ttl', 'idle', 'slug', 'reuse', 'provider', 'backend', 'type', 'image'],
  'leasehold serve': ['host', 'port', 'data', 'config', ...appSet],
  'leasehold swarm controller': ['host', 'port', 'data', 'config', ...appSet],
  'leasehold admin config': ['json', 'data', 'config'],
}

const ordinaryCommands = [
  'run',
  'warmup',
  'ssh',
  'logs',
  'list',
  'stop',
  'dashboard',
  'explain',
  'findings',
  'hold',
  'swarm',
  'serve',
  'doctor',
]

/** These replace the longest descriptions, so that the help fits a terminal of 80 columns and 24 lines. */
const summaries: Readonly<Record<string, string>> = {
  job: 'run this job of .leasehold.yml',
  detach: 'start the command, print the lease and return',
  id: 'run in an existing lease, and keep it afterwards',
  env: 'set a variable for the command; repeatable',
  sync: 'copy tracked and unignored files to the box first',
  'sync-back': "like --sync, and apply the command's edits here",
  watch: 'like --sync, and keep sending your edits',
  download: 'copy these files out of the box afterwards',
  reuse: 'use or create your box of this name, or with "." this work tree\'s',
  'appset-repo': 'read the app set from this git repository',
  'appset-revision': 'branch, tag or full commit ID',
  prune: 'prune applications that left the set or moved',
}

/** @param path the command as it is typed */
export const shortenHelp = (command: Command, path: string): void => {
  const names = ordinaryOptions[path]
  if (names === undefined) return
  const options = command.options.filter((option) => !option.negate && names.includes(option.name()))
  for (const option of options) {
    option.helpGroup('Options:')
    option.description = summaries[option.name()] ?? option.description
  }
  const commands = command.commands.filter((one) => ordinaryCommands.includes(one.name()))
  for (const one of commands) one.helpGroup('Commands:')
  const visible = { visibleOptions: () => options, visibleCommands: () => commands, visibleArguments: () => [] }
  command.configureHelp({ ...command.configureHelp(), ...visible })
  // Commander prints the examples and exit codes from this event.
  if (command instanceof EventEmitter) command.removeAllListeners('afterHelp')
  command.addHelpText('after', `\nRun "${path} --help" for all ${commands.length > 0 ? 'commands' : 'options'} and examples.`)
}
