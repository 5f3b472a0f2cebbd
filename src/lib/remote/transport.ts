/** What a provider supplies so that its boxes can be entered. `src/box` builds everything else on it. */
import type { Duplex, Readable, Writable } from 'node:stream'

type Descriptor = 'inherit' | 'pipe' | 'ignore'

export interface TransportOptions {
  /** The caller's environment. It configures the connection, and reaches only a process box. */
  env?: Record<string, string | undefined>
  /** Set for the command. They never appear in an argument list. */
  variables?: Record<string, string>
  /** Set inside as `LEASEHOLD_LEASE_ID`, with the token in `env`, if the box was not created with them. */
  lease?: string
  /** The lease's own folder on this machine, for its key and its shared connection. */
  privateFolder?: string | undefined
  /** A file in the box, whose last word a transport may report with a command's end. That saves a round trip. */
  endFile?: string
  /** For descriptors 0, 1 and 2 of a local process; default: inherited. */
  stdio?: Descriptor | [Descriptor, Descriptor, Descriptor]
}

export interface LoginProblem {
  why: string
  /** Waiting may help. */
  retry: boolean
  /** How long to wait before the retry, in ms. Default: a short pause that grows. */
  pauseMs?: number
  /** The next step, if waiting does not help. */
  advice?: string
  /** A new token may help. */
  tokenRefused?: boolean
}

export type Output = 'stdout' | 'stderr'

/** The streams of one program in a box. */
export interface Channel {
  stdin: Writable | null
  stdout: Readable
  /** Null with a terminal, if the connection then has only one output. */
  stderr: Readable | null
  /** Resolves after both outputs have ended, with the exit status; null if the connection did not report one. */
  closed: Promise<number | null>
  /** Destroying `stdout` does not close the command's output, so it is sent SIGPIPE instead. */
  keepsOutputOpen?: true
  /** After `close`, a write in the box blocks instead of failing, as under containerd. */
  blocksAfterClose?: true
  /** Drops the connection. */
  close(): void
}

/** Starts a program in a box, without a terminal. */
export type Open = (words: string[]) => Promise<Channel>

/** The outputs are written to, but never ended. */
export interface Stdio {
  stdin: Readable | null
  stdout: Writable
  stderr: Writable
}

export interface CommandSpec {
  words: string[]
  variables: Record<string, string>
  /** In the box. */
  folder: string
  /** `inherit`: the streams of this process, and its terminal if it has one. */
  stdio: Stdio | 'inherit'
  /** The command starts with these ignored, as under `nohup`. */
  ignoredSignals?: readonly NodeJS.Signals[]
  /** A file in the box, which gets the command's pid and its line of /proc/PID/stat before it starts. */
  processFile?: string | undefined
}

/** `unknown`: the command may still be running. */
export type CommandState = 'ended' | 'not-started' | 'unknown'

/** What the box itself reported about a command. */
export type Evidence =
  /** It started and exited, and all its output arrived. */
  | 'exit'
  /** The same, but the process that watched it was signalled too, as happens when a box ends. */
  | 'signalled'
  /** It exited while the box was shutting down. */
  | 'box-ending'
  /** Its program is missing or not executable. */
  | 'no-program'
  /** The box answered, but could not start it. */
  | 'start-failed'
  /** It was not sent to the box. */
  | 'unreachable'
  /** The report of its end did not arrive. */
  | 'lost'

export interface CommandEnd {
  state: CommandState
  /** Default: what `state` suggests. */
  evidence?: Evidence
  /** Changes when the box restarts. */
  boot?: string | undefined
  /** The last word of `endFile` after the command. Set only if the command's process group has no process left. */
  endWord?: string
  /** The command's exit status; 128 + n after a signal; `failedStatus` if there is none. */
  status: number
  /** What went wrong outside the command, such as a lost connection. */
  problem: string | null
}

/** How much unread output of a terminated command is kept. */
export const mostUnreadBytes = 10e6
export const droppedOutput = `dropped the rest of a terminated command's output, because ${mostUnreadBytes / 1e6} MB of it were unread`

export interface StartedCommand {
  /** Never rejects. */
  ended: Promise<CommandEnd>
  /** Resolves if the command is seen to exit. `ended` also waits for the output of its background jobs. */
  exited?: Promise<void>
  /** The command's process, or the leader of its group. Null if it is unknown. */
  leader?: Promise<number | null>
  /**
   * Signals the command's process group, once the command has started. 0 sends nothing.
   * @returns whether the group has a process. @throws if the box cannot be asked
   */
  signal(signal: NodeJS.Signals | 0): Promise<boolean>
  /**
   * Stops a slow reader from blocking the command's output. Docker finishes no other command in a container with blocked output, including
   * the one that sends a signal.
   */
  unblock?(): void
  /** How much output has arrived, including any that was dropped. */
  receivedBytes?(): number
  /** Stops waiting and lets go of the streams. The command may keep running. */
  abandon(): void
}

export interface Commands {
  start(spec: CommandSpec): StartedCommand
  /** Opens the session of the next command ahead, which saves it a round trip. @param need whether that command is sure to come */
  prepare?(need?: 'certain'): void
  /** Closes a prepared session. */
  close?(): void
}

/** `prohibited`: the box forwards no ports. `closed`: the connection to the box was lost first. */
export type DialFailure = 'refused' | 'prohibited' | 'closed'

/** Opens TCP connections to a box's loopback interface. */
export interface Dialer {
  dial(port: number): Promise<Duplex | DialFailure>
  /** Resolves when the connection to the box is lost or closed. */
  closed: Promise<void>
  close(): void
}

export const failedStatus = 125
export const killedStatus = 137

/** A shell command that ignores these signals. */
export const ignoreSignals = (signals: readonly NodeJS.Signals[]): string =>
  signals.length === 0 ? ':' : `trap '' ${signals.map((signal) => signal.slice(3)).join(' ')}`

/** The signals that are passed on to a command. */
export const passedSignals = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const

/** `variables`, with the terminal's type and the lease's id and token. */
export const holderVariables = ({ lease, variables, env = process.env }: TransportOptions): Record<string, string> => {
  const { LEASEHOLD_LEASE_TOKEN: token, TERM: terminal } = env
  const holder = lease ? { LEASEHOLD_LEASE_ID: lease, ...(token ? { LEASEHOLD_LEASE_TOKEN: token } : {}) } : {}
  return { ...(terminal ? { TERM: terminal } : {}), ...variables, ...holder }
}
