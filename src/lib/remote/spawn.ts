/**
 * Starts the local process that stands for a command in a remote box. `run` waits for it and signals it like any other command.
 * `relay.ts` is the other side.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { stagedVariables } from '../shell-variables.ts'

type Stream = 'inherit' | 'pipe' | 'ignore'

export interface DoorOptions {
  /** The caller's environment. It configures the connection and does not reach the box. */
  env?: Record<string, string | undefined>
  /** Set for the command. They never appear in an argument list. */
  variables?: Record<string, string>
  /** Set inside as `LEASEHOLD_LEASE_ID`, with the token in `env`, if the box was not created with them. */
  lease?: string
  /** The lease's own folder on this machine, for its key and its shared connection. */
  privateFolder?: string | undefined
  /** The door only loads, and starts the command after `releaseDoor`. */
  held?: true
  /** For descriptors 0, 1 and 2; default: inherited. */
  stdio?: Stream | [Stream, Stream, Stream]
}

export interface LoginProblem {
  why: string
  /** Waiting may help. */
  retry: boolean
  /** The next step, if waiting does not help. */
  advice?: string
  /** A new token may help. */
  tokenRefused?: boolean
}

/** What is known of a command once its door has exited. `unknown`: it may still be running. */
export type Fate = 'ended' | 'not-started' | 'unknown'

/** The signals that are passed on to a command. */
export const passedSignals = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const

/** `variables`, with the lease's id and token. */
export const holderVariables = ({ lease, variables, env = process.env }: DoorOptions): Record<string, string> => {
  const token = env['LEASEHOLD_LEASE_TOKEN']
  return { ...variables, ...(lease ? { LEASEHOLD_LEASE_ID: lease, ...(token ? { LEASEHOLD_LEASE_TOKEN: token } : {}) } : {}) }
}

/** The flags that an older Node needs to run TypeScript sources. */
const runtimeFlags = (): string[] =>
  process.execArgv.filter(
    (flag) => flag === '--experimental-strip-types' || flag === '--no-warnings' || flag.startsWith('--disable-warning='),
  )

/** Runs `enter-main` from the folder of the module `beside`. */
export const spawnDoor = (beside: string, target: object, command: string[], options: DoorOptions): ChildProcess => {
  if (command.length === 0) throw new TypeError('no command')
  const { env = process.env, variables = {}, stdio = 'inherit' } = options
  const program = fileURLToPath(new URL(beside.endsWith('.ts') ? './enter-main.ts' : './enter-main.js', beside))
  const child = spawn(process.execPath, [...runtimeFlags(), program, JSON.stringify(target), ...command], {
    env: { ...env, ...stagedVariables(variables), _lh_held: options.held && 'true' },
    stdio: [...(typeof stdio === 'string' ? [stdio, stdio, stdio] : stdio), 'ipc'],
  })
  child.channel?.unref()
  return child
}

/** @returns false if the door has exited */
export const releaseDoor = (child: ChildProcess): boolean => child.connected && child.send('start', () => {})

/** Call this before the child exits. A door that reported nothing has crashed or was killed; any other child is the command itself. */
export const watchFate = (child: ChildProcess): (() => Promise<Fate>) => {
  let fate: Fate = child.connected ? 'unknown' : 'ended'
  child.on('message', (reported: Fate) => (fate = reported))
  return async () => {
    // The message can arrive after the exit.
    child.channel?.ref()
    if (child.connected) await once(child, 'disconnect')
    return fate
  }
}

/** Sends the signal as a message, because the door ignores the copy that it gets as a member of the process group. */
export const signalDoor = (_access: unknown, child: ChildProcess, signal: NodeJS.Signals): boolean =>
  child.exitCode === null && child.signalCode === null && child.connected && child.send(signal, () => {})
