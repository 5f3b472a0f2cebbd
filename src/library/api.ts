/// <reference types="node" preserve="true" />
/** The declarations of `leasehold/box`. They are apart from `index.ts`, so that the package needs none for the code behind them. */
import type { Readable, Writable } from 'node:stream'
import type { LeaseRequest } from '../client/create.ts'

export { BoxError, type BoxErrorCode } from '../box/errors.ts'
export { ApiError, ClientError, NoAnswer } from '../client/errors.ts'

/** Leases a box and connects to it. If that fails or is aborted, the box is released. */
export declare function openBox(options?: OpenOptions): Promise<Box>

/** Connects to the box of an active lease, by its id or slug. */
export declare function attachBox(id: string, options?: AttachOptions): Promise<Box>

export interface Abortable {
  signal?: AbortSignal | undefined
}

export interface AttachOptions extends Abortable {
  /** A `process` box is no sandbox, so it is refused unless this is `process`. */
  provider?: string
  /** The coordinator, or `none` for direct mode. Default: as for the command line. */
  url?: string | undefined
  token?: string | undefined
  /** Supplies the `LEASEHOLD_*` settings. Default: `process.env`. */
  environment?: Readonly<Record<string, string | undefined>>
  /** Variables for every command of this `Box`. They appear in no argument list. */
  env?: Readonly<Record<string, string>>
  /** The working folder, such as the `cwd` of an earlier `Box`. */
  cwd?: string
  /** Receives problems that fail no call, such as a missed heartbeat. Default: `process.emitWarning`. */
  onWarning?: (message: string) => void
}

export interface OpenOptions extends Omit<AttachOptions, 'cwd'>, Omit<LeaseRequest, 'keep' | 'sshPublicKey' | 'withholdToken'> {
  /** With `reuse: '.'`: `worktree` gives all branches one box. Default: `branch`. */
  reuseScope?: 'branch' | 'worktree'
}

export interface SpawnOptions extends Abortable {
  /** Absolute, or relative to the working folder. */
  cwd?: string
  /** They appear in no argument list, so pass secrets here. */
  env?: Readonly<Record<string, string>>
  /** Terminates the command's process group after this time. */
  timeoutMs?: number
}

export interface ExecOptions extends SpawnOptions {
  input?: string | Uint8Array
  /** How much of the end of each output is kept. Default: 10 MB. */
  maxOutputBytes?: number
}

export interface Exit {
  /** 124 after a timeout, 128 + n after signal n. */
  exitCode: number
  timedOut: boolean
  /** Another checkout or branch has synced other files to this shared box, so the result may not be that of yours. */
  filesReplaced?: true
}

export interface ExecResult extends Exit {
  stdout: string
  stderr: string
  /** The start of an output was dropped. */
  truncated: boolean
}

export interface BoxProcess {
  stdin: Writable
  /** Read or `resume()` both outputs, or the command blocks once their buffers are full. */
  stdout: Readable
  stderr: Readable
  /** The outputs also end when the connection is lost; only this promise reports that. */
  exited: Promise<Exit>
  /** Terminates the process group, and resolves like `exited`. */
  kill(options?: Abortable): Promise<Exit>
}

export interface DetachOptions extends Pick<SpawnOptions, 'env' | 'signal'> {
  /** Stops a detached command that is still running. A job's unread output is saved in the data folder. */
  replace?: boolean
  /** Declares a server, so a `sync` leaves only the files that are open for writing. Otherwise it is a job: until `syncBack` collects it, a `sync` throws if it would replace a file that changed in the box. */
  server?: boolean
}

export interface DetachedLog extends Pick<Exit, 'filesReplaced'> {
  /** `lost`: it no longer runs but left no status, as after a restart of the box. */
  state: 'running' | 'ended' | 'lost'
  /** Null unless it has ended. */
  exitCode: number | null
  /** Stdout and stderr together. The box keeps the last 12 to 20 MB. */
  output: string
}

export interface SyncOptions extends Abortable {
  /** Patterns as in .gitignore, in addition to those of `.leasehold.yml`. */
  exclude?: readonly string[]
  /** Also builds a `.git` in the box. */
  git?: boolean
  /** False skips the `install` command of `.leasehold.yml`. */
  install?: boolean
  /** Variables for that command. */
  env?: Readonly<Record<string, string>>
  /** Runs that command in a `process` box without a stored approval. */
  trust?: boolean
  /** Archives and replaces the files of a job that has ended, even if it was not collected. Fails while the job runs. */
  replace?: boolean
}

export interface SyncResult {
  /** The files that still differ in the box, because a running command may be writing them. Relative to the root of the work tree. */
  left: string[]
}

/** Paths are relative to the root of the work tree. */
export interface SyncBackResult {
  written: string[]
  deleted: string[]
  /**
   * Paths that changed on both sides or changed their type, or all edits after a switch of branch or a later sync that changed files. If
   * there are any, nothing was written or deleted.
   */
  conflicts: string[]
  /** After a conflict: a folder, kept for a week, with the box's files in `changed`, and its deletions in `deleted.txt`. */
  savedTo: string | null
  /** Unignored files that stayed in the box. `savedTo` has a copy in `changed` for a week, and is null if there is none. */
  notReturned: { path: string; reason: string; savedTo: string | null }[]
  /** Uncommitted files that were replaced or deleted. `savedTo` has their previous content under the same path, for a week. */
  backups: { path: string; savedTo: string }[]
  /** The result in words. After a conflict, it gives the cause and says where the edits are. */
  message: string
}

export interface BoxTunnel extends AsyncDisposable {
  /** On 127.0.0.1. */
  localPort: number
  close(): void
}

/** `await using` releases a box from `openBox`, and detaches from one from `attachBox`. */
export interface Box extends AsyncDisposable {
  /** The lease's id. */
  readonly id: string
  /** The working folder, as an absolute path in the box. */
  readonly cwd: string
  /** When the lease reaches its TTL. Without an open `Box`, its idle timeout can end it earlier. */
  readonly endsAt: Date
  /** Adds time to the TTL, and returns the new `endsAt`. */
  extend(seconds: number, options?: Abortable & { idleTimeoutSeconds?: number }): Promise<Date>
  /** Runs a program with its arguments, without a shell. A non-zero status is a result. */
  exec(command: readonly string[], options?: ExecOptions): Promise<ExecResult>
  /** Like `exec`, with streams. */
  spawn(command: readonly string[], options?: SpawnOptions): Promise<BoxProcess>
  /** Starts the lease's one detached command, which outlives `detach()`. The lease then lives until its TTL or its release. */
  startDetached(command: readonly string[], options?: DetachOptions): Promise<void>
  /** Null if no command was detached in this lease. */
  logs(options?: Abortable): Promise<DetachedLog | null>
  /** Terminates the detached command's process group, and returns whether it was running. */
  killDetached(options?: Abortable): Promise<boolean>
  /** `maxBytes` defaults to 100 MB. A larger file is an error. */
  readFile(path: string, options?: Abortable & { maxBytes?: number }): Promise<Buffer>
  /** Creates the file's folders, and replaces it atomically where that is possible. `inPlace` keeps its inode, for file watchers. */
  writeFile(path: string, content: string | Uint8Array, options?: Abortable & { inPlace?: boolean }): Promise<void>
  /** Sends the git work tree that contains `folder`, and installs its dependencies. The folder's copy becomes the working folder. */
  sync(folder?: string, options?: SyncOptions): Promise<SyncResult>
  /** Applies the box's edits to the work tree that contains `folder`: by default that of the last `sync`, or the current one. */
  syncBack(options?: Abortable & { folder?: string }): Promise<SyncBackResult>
  /** Copies a local file or folder into a folder of the box. */
  upload(source: string, folder?: string, options?: Abortable): Promise<void>
  /** Copies a file, a folder or the matches of a pattern into a local folder. */
  download(source: string, folder?: string, options?: Abortable): Promise<void>
  /** Forwards a local port, by default a free one, to the box's loopback interface. `signal` closes the tunnel. */
  tunnel(port: number, options?: Abortable & { localPort?: number }): Promise<BoxTunnel>
  /** Terminates running commands and deletes the box. `signal` only ends the wait for `deleted`, which means verified. */
  release(options?: Abortable): Promise<{ deleted: boolean }>
  /** Terminates running commands and stops the heartbeats. The lease stays active until it expires. */
  detach(options?: Abortable): Promise<void>
}
