/** What this machine can do for boxes, found by trying once. */
import { execFile } from 'node:child_process'
import { bootId, isLinux, procIsOwn } from '../../lib/host.ts'
import type { ProcessConfig } from './config.ts'
import type { BoxMode } from './words.ts'

export type Namespaces = { kind: 'possible'; userNamespace: boolean; noProc?: string } | { kind: 'impossible'; why: string }
export type ModeChoice = { kind: 'mode'; mode: BoxMode; userNamespace: boolean } | { kind: 'unsupported'; why: string }

/**
 * An ordinary user's PID namespace must belong to a user namespace. The user is root there, so that a command can be given its own `/proc`.
 * The command then runs in a nested user namespace, under the user's own id.
 */
const userNamespaceOptions = ['--user', '--map-root-user']

/** Unchanged propagation keeps every mount but `/proc` shared with the host. */
export const ownProcOptions = ['--mount-proc', '--propagation=unchanged']

/** A new PID namespace dies with its first process, and that with its supervisor. */
export const unshareOptions = (userNamespace: boolean): string[] => [
  ...(userNamespace ? userNamespaceOptions : []),
  '--pid',
  '--fork',
  '--kill-child',
]

/** A search path also where the coordinator was started without one. */
export const searchPath = (): string => process.env['PATH'] || '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

const run = (command: string, args: string[]): Promise<string | null> =>
  new Promise((resolve) => {
    execFile(command, args, { timeout: 10_000, cwd: '/', env: { PATH: searchPath(), LC_ALL: 'C' } }, (error, _stdout, stderr) => {
      resolve(error === null ? null : stderr.trim().split('\n')[0] || error.message.split('\n')[0] || 'the command failed')
    })
  })

const probe = async (): Promise<Namespaces> => {
  const door = await run('nsenter', ['--version'])
  if (door !== null) return { kind: 'impossible', why: `cannot run nsenter (util-linux): ${door}` }
  const reasons: string[] = []
  for (const userNamespace of process.getuid?.() === 0 ? [false, true] : [true]) {
    const nested = userNamespace ? ['unshare', '--map-user=1', '--map-group=1', 'true'] : ['true']
    const attempt = (more: string[]): Promise<string | null> => run('unshare', [...unshareOptions(userNamespace), ...more, '--', ...nested])
    const noProc = await attempt(ownProcOptions)
    if (noProc === null) return { kind: 'possible', userNamespace }
    const why = await attempt([])
    if (why === null) return { kind: 'possible', userNamespace, noProc }
    reasons.push(why)
  }
  return { kind: 'impossible', why: reasons.join('; ') }
}

const retryAfterMs = 60_000

/** Caches success forever and failure for a minute, so a temporary lack of memory does not cause a permanent fallback. */
export const createNamespaceProbe = (): (() => Promise<Namespaces>) => {
  let known: Promise<Namespaces> | null = null
  let failedAt = 0
  return async () => {
    if (known === null || (failedAt > 0 && performance.now() - failedAt > retryAfterMs)) {
      failedAt = 0
      known = probe()
    }
    const answer = await known
    if (answer.kind === 'impossible' && failedAt === 0) failedAt = performance.now()
    return answer
  }
}

/** Why boxes can't be made here at all; null where they can. */
export const unsupportedHere = (): string | null => {
  if (!isLinux) return `process boxes need Linux's /proc to be identified and deleted reliably; this platform is ${process.platform}`
  if (bootId() === null || !procIsOwn()) return '/proc is missing or belongs to another PID namespace; mount /proc for this namespace'
  return null
}

export const chooseMode = async (config: ProcessConfig, namespaces: () => Promise<Namespaces>): Promise<ModeChoice> => {
  const why = unsupportedHere()
  if (why !== null) return { kind: 'unsupported', why }
  const session: ModeChoice = { kind: 'mode', mode: 'session', userNamespace: false }
  if (config.mode === 'session') return session
  const answer = await namespaces()
  if (answer.kind === 'possible') return { kind: 'mode', mode: 'namespace', userNamespace: answer.userNamespace }
  return config.mode === 'auto' ? session : { kind: 'unsupported', why: `cannot create a PID namespace: ${answer.why}` }
}
