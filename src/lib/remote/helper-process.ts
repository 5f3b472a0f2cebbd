/**
 * Runs a remote command from a second Node.js process, the provider's `enter-main`. Only a provider package that gives `execDoor` no
 * `connect` function needs this.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { stagedPrefix, stagedVariables } from '../shell-variables.ts'
import { type CommandSpec, failedStatus, passedSignals, type StartedCommand, type TransportOptions } from './transport.ts'

/** The flags that an older Node needs to run TypeScript sources. */
const runtimeFlags = (): string[] =>
  process.execArgv.filter(
    (flag) => flag === '--experimental-strip-types' || flag === '--no-warnings' || flag.startsWith('--disable-warning='),
  )

/** Runs `enter-main` from the folder of the module `beside`. */
export const spawnHelper = (beside: string, command: string[], options: TransportOptions): ChildProcess => {
  if (command.length === 0) throw new TypeError('no command')
  const { env = process.env, variables = {}, stdio = 'inherit', privateFolder } = options
  const program = fileURLToPath(new URL(beside.endsWith('.ts') ? './enter-main.ts' : './enter-main.js', beside))
  const child = spawn(process.execPath, [...runtimeFlags(), '--', program, JSON.stringify({ privateFolder }), ...command], {
    env: { ...env, ...stagedVariables(variables) },
    stdio: [...(typeof stdio === 'string' ? [stdio, stdio, stdio] : stdio), 'ipc'],
  })
  child.channel?.unref()
  return child
}

/** Sends the signal as a message, because the helper ignores the copy that it gets as a member of the process group. */
export const signalHelper = (_access: unknown, child: ChildProcess, signal: NodeJS.Signals): boolean =>
  child.exitCode === null && child.signalCode === null && child.connected && child.send(signal, () => {})

const takeVariables = (): Record<string, string> => {
  const staged = Object.entries(process.env).filter(([name]) => name.startsWith(stagedPrefix))
  for (const [name] of staged) delete process.env[name]
  return Object.fromEntries(staged.map(([name, value = '']) => [name.slice(stagedPrefix.length), value]))
}

const lastSignalMs = 10_000

/** The helper's own program. It exits with the command's status, and reports in a message how the command ended. */
export const runHelper = async (
  start: (spec: Omit<CommandSpec, 'folder'>, options: TransportOptions) => StartedCommand,
): Promise<never> => {
  const [options = '', ...words] = process.argv.slice(2)
  const command = start({ words, variables: takeVariables(), stdio: 'inherit' }, JSON.parse(options) as TransportOptions)
  let passing: Promise<unknown> = Promise.resolve()
  process.on('message', (signal: NodeJS.Signals) => void (passing = command.signal(signal).catch(() => {})))
  for (const signal of passedSignals) process.on(signal, () => {})
  // Once its parent has exited, this process must not keep its terminal or pipes.
  process.once('disconnect', () => void Promise.race([passing, sleep(lastSignalMs)]).then(() => process.exit(failedStatus)))
  const { status, problem, ...report } = await command.ended
  if (problem !== null) await new Promise((resolve) => process.stderr.on('error', () => {}).write(`leasehold: ${problem}\n`, resolve))
  if (process.connected) await new Promise((resolve) => process.send?.(report, resolve))
  process.exit(status)
}
