/** Runs a command in a process box. The CLI enters it by itself, so no byte of a command passes through the coordinator. */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { closeSync, existsSync, fstatSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import type { Evidence } from '../../lib/remote/transport.ts'
import { bootId, pidNamespaceInode, procIsOwn } from '../../lib/host.ts'
import { lookUpCommand } from '../../lib/shell-lookup.ts'
import { shellScript } from '../../lib/shell-script.ts'
import { stagedVariables } from '../../lib/shell-variables.ts'
import type { Access } from '../../model/wire/index.ts'
import { ownProcOptions } from './capability.ts'
import { knownMachineId } from './machine.ts'

export interface EnterOptions {
  /** Default: the box's own folder, `home/`. */
  cwd?: string
  /** The command's environment; default: this process's own. The box's tags and secrets are added inside. */
  env?: Record<string, string | undefined>
  /** Added to `env`. */
  variables?: Record<string, string>
  /** For descriptors 0, 1 and 2; default: inherited. */
  stdio?: StdioOptions
  /** The lease that has a box which was made before it: set inside as `LEASEHOLD_LEASE_ID`. */
  lease?: string
  /** Starts a new session, so that the command and its children have a process group to themselves. */
  detached?: boolean
  /** Opens descriptor 6 as a pipe for reports about the command. */
  reports?: true
}

/** The box is not there any more, is another one, or is on another machine. */
export class BoxUnreachableError extends Error {
  readonly code = 'box_unreachable'
}

/** Only processes inside get the tags: the door process must not look like part of the box. */
const tags = ['LEASEHOLD_REF', 'LEASEHOLD_INSTALLATION', 'LEASEHOLD_ATTEMPT', 'LEASEHOLD_LEASE_ID']

const outside = ({ env = process.env, variables, lease }: EnterOptions): Record<string, string | undefined> => ({
  ...Object.fromEntries(Object.entries(env).filter(([name]) => !tags.includes(name))),
  ...variables,
  // Under a private name, which the enter script renames.
  _lh_lease: lease,
})

type Descriptors = Exclude<StdioOptions, string>

const descriptorsOf = ({ stdio = 'inherit', reports }: EnterOptions, namespaces: number[] = []): Descriptors => {
  const list: Descriptors = typeof stdio === 'string' ? [stdio, stdio, stdio] : stdio
  const more: Descriptors = reports ? [namespaces[0] ?? 'ignore', namespaces[1] ?? 'ignore', 'ignore', 'pipe'] : namespaces
  return [list[0] ?? 'inherit', list[1] ?? 'inherit', list[2] ?? 'inherit', ...more]
}

/** The start time that the box recorded of its first process; null when the folder is gone. */
const recordedInit = (folder: string): string[] | null => {
  try {
    return readFileSync(join(folder, 'init'), 'utf8').trim().split(' ')
  } catch {
    return null
  }
}

const check = (access: Access & { kind: 'namespace' | 'session' }): void => {
  if (knownMachineId(join(access.folder, '..', '..')) !== access.machineID) throw new BoxUnreachableError('the box is on another machine')
  if (bootId() !== access.bootID) throw new BoxUnreachableError('the box no longer exists because the machine was restarted')
  if (!procIsOwn()) throw new BoxUnreachableError('cannot enter a box from here: /proc belongs to another PID namespace')
  const [boot, inode, pid] = recordedInit(access.folder) ?? []
  const same = access.kind === 'session' ? inode === 'session' : inode === access.pidNamespaceInode && pid === String(access.pid)
  if (boot !== access.bootID || !same) throw new BoxUnreachableError('the box no longer exists')
}

/** Opens a namespace and verifies the descriptor itself, so a reused pid cannot slip in between. */
const openDoor = (access: Access & { kind: 'namespace' }): number[] => {
  const descriptors: number[] = []
  try {
    descriptors.push(openSync(`/proc/${access.pid}/ns/pid`, 'r'))
    if (access.userNamespace) descriptors.push(openSync(`/proc/${access.pid}/ns/user`, 'r'))
    const inode = String(fstatSync(descriptors[0] as number, { bigint: true }).ino)
    if (inode !== access.pidNamespaceInode || inode === pidNamespaceInode('self')) throw new BoxUnreachableError('the box no longer exists')
    // Both were opened by pid; the second is of the same process only if the pid still shows the same namespace.
    if (pidNamespaceInode(access.pid) !== inode) throw new BoxUnreachableError('the box no longer exists')
    return descriptors
  } catch (error) {
    for (const descriptor of descriptors) closeSync(descriptor)
    if (error instanceof BoxUnreachableError) throw error
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') throw new BoxUnreachableError('its init process has exited')
    throw new BoxUnreachableError(`cannot enter the box: ${(error as Error).message}`)
  }
}

const nsenter = (access: Access & { kind: 'namespace' }, words: string[], options: EnterOptions): ChildProcess => {
  const door = openDoor(access)
  const user = access.userNamespace ? ['--user=/proc/self/fd/4', '--preserve-credentials'] : []
  try {
    return spawn('nsenter', [...user, '--pid=/proc/self/fd/3', ...words], {
      cwd: options.cwd ?? join(access.folder, 'home'),
      env: outside(options),
      stdio: descriptorsOf(options, door),
      detached: options.detached === true,
    })
  } finally {
    for (const descriptor of door) closeSync(descriptor)
  }
}

/** Runs any program in a box's namespace, without its tags and secrets. For the provider itself. */
export const spawnInNamespace = (access: Access & { kind: 'namespace' }, command: string[], options: EnterOptions): ChildProcess =>
  nsenter(access, ['--', ...command], options)

const superviseScript = shellScript('./supervise.sh', import.meta.url)

/**
 * Runs a command in a box. The exit status is the command's, 126 if it is not executable, or 127 if it is not found. In a session box the
 * command leads a session of its own, so it has no controlling terminal.
 * Throws `BoxUnreachableError` when the box is not there; a later failure to start is the child's `error` event.
 */
export const spawnInBox = (access: Access, command: string[], options: EnterOptions = {}): ChildProcess => {
  if (command.length === 0) throw new TypeError('no command')
  if (access.kind === 'none') throw new BoxUnreachableError(access.why)
  if (access.kind === 'docker' || access.kind === 'ssh' || access.kind === 'exec')
    throw new BoxUnreachableError('the box is not a local process')
  check(access)
  const enter = [join(access.folder, 'enter.sh'), ...command]
  if (access.kind === 'namespace') {
    const ids = [process.geteuid?.(), process.getegid?.()].map(String)
    // Set last, so that a variable such as PATH does not affect the way in.
    const variables = stagedVariables(options.variables ?? {})
    return nsenter(access, ['--no-fork', '--', '/bin/sh', '-c', superviseScript, 'leasehold', ...ids, ownProcOptions.join(' '), ...enter], {
      ...options,
      variables,
    })
  }
  return spawn('/bin/sh', enter, {
    cwd: options.cwd ?? join(access.folder, 'home'),
    env: outside(options),
    stdio: descriptorsOf(options),
    detached: true,
  })
}

/** Like `spawnInBox`. Call `evidence` as soon as the child has exited. */
export const spawnWatched = (
  access: Access,
  command: string[],
  options: EnterOptions,
): { child: ChildProcess; evidence: () => Promise<Evidence> } => {
  const script = `echo started >&6\n${lookUpCommand}exec "$@" 6>&-`
  const child = spawnInBox(access, ['/bin/sh', '-c', script, 'leasehold', ...command], { ...options, reports: true })
  const reading = (child.stdio.at(6) as Readable).toArray().catch(() => [])
  const evidence = async (): Promise<Evidence> => {
    // A session box has no process outside it that could report.
    const isOpen = access.kind === 'session' && !existsSync(join(access.folder, 'closing')) && recordedInit(access.folder) !== null
    const reports = (await reading).join('')
    const wasSignalled = child.exitCode === null || child.exitCode > 128
    if (!reports.includes('started') && !wasSignalled) return 'start-failed'
    return isOpen || reports.includes('alive') ? 'exit' : 'signalled'
  }
  return { child, evidence }
}

const groupOf = (pid: number): string | undefined => /\) \S+ \d+ (\d+) [^)]*$/.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1]

/**
 * Passes a signal on to the command that `spawnInBox` started. In a namespace the command is the child's only child, and has already
 * received a signal that was sent to the process group, unless it has left that group. False when it has ended.
 */
export const signalInBox = (access: Access, child: ChildProcess, signal: NodeJS.Signals, sentTo: 'run' | 'group' = 'run'): boolean => {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return false
  if (access.kind === 'session') return child.kill(signal)
  try {
    const inside = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ').filter(Boolean).map(Number)
    for (const pid of inside) if (sentTo === 'run' || groupOf(pid) !== groupOf(child.pid)) process.kill(pid, signal)
    return inside.length > 0 || child.kill(signal)
  } catch {
    return false
  }
}
