/** Pointers for command lines that come from habits with docker, kubectl or gh. They only add to an error of the parser. */

const commands: readonly (readonly [typed: string[], advice: string])[] = [
  [['exec'], 'to run a command in a lease, use "leasehold run --id LEASE -- COMMAND"'],
  [['create', 'new', 'start', 'up', 'launch'], 'to create a lease, use "leasehold warmup --slug NAME"'],
  [['delete', 'remove', 'destroy', 'down', 'terminate'], 'to delete a lease and its box, use "leasehold stop LEASE"'],
  [['ps', 'get'], 'to list leases, use "leasehold list"'],
  [['describe', 'inspect', 'view', 'show', 'info'], 'to show a lease, use "leasehold status LEASE"'],
  [['attach', 'shell', 'connect'], 'to open a shell, use "leasehold ssh LEASE"'],
  [['port-forward', 'port', 'ports'], 'to forward a port, use "leasehold tunnel"'],
  [['copy', 'scp'], 'to copy files, use "leasehold cp"'],
  [['unfreeze'], 'to resume deletions, use "leasehold freeze --lift"'],
  [['lease'], 'use "leasehold warmup", "leasehold list" or "leasehold stop LEASE", which deletes the box unless you add --retain'],
  [['token', 'project', 'audit', 'config', 'removals'], 'see "leasehold admin --help"'],
  [['auth', 'context'], 'use "leasehold login URL" or "leasehold whoami"'],
  [['apply', 'deploy', 'stack', 'diff', 'prune'], 'for Swarm applications, see "leasehold swarm --help"'],
]

/** @param path the parent command, such as `leasehold hold` */
export const commandHint = (path: string, word: string): string | undefined => {
  if (path === 'leasehold hold')
    return 'to protect a lease or resource, use "leasehold hold add NAME --reason TEXT"; to lift a hold, "leasehold hold remove NAME"'
  return path === 'leasehold' ? commands.find(([typed]) => typed.includes(word))?.[1] : undefined
}

const options: readonly (readonly [command: RegExp, option: RegExp, advice: string])[] = [
  [/^stop$/, /^(?:--all|-a)$/, 'to stop all your leases, use "leasehold stop --mine"'],
  [/^(?:run|warmup)$/, /^--name\b/, 'name a lease with --slug'],
  [/^(?:run|warmup|heartbeat)$/, /^--idle-timeout\b/, 'set the idle timeout with --idle'],
  [/^run$/, /^--rm$/, 'run deletes its box by default, so omit --rm'],
  [/^run$/, /^-(?:it|ti|i)$/, 'run passes its input on; for a shell, use "leasehold ssh LEASE"'],
  [/^run$/, /^(?:-v|--volume)$/, 'copy the working directory into the box with --sync'],
  [/^(?:run|ssh)$/, /^--env-file\b/, 'read a .env file with --env-from FILE'],
  [/^list$/, /^-[aA]$/, 'include ended leases with --all'],
  [/./, /^(?:-n|--namespace)$/, 'leases are grouped by project, which --project selects'],
  [/^run$/, /^-/, 'put options for the command or job after "--", or see "leasehold run --help"'],
]

/** @param code of the parser's error */
export const usageHint = (command: string, code: string, words: readonly string[]): string | undefined => {
  if (code === 'commander.excessArguments' && command === 'warmup') return 'to name the lease, use "leasehold warmup --slug NAME"'
  if (code !== 'commander.unknownOption') return undefined
  const own = words.includes('--') ? words.slice(0, words.indexOf('--')) : words
  return options.find(([name, option]) => name.test(command) && own.some((word) => option.test(word)))?.[2]
}
