/**
 * Resets a box for its next holder: kills every process except the backstop, and restores the folder to its state at creation. A complete
 * read of the process table and of the folder verifies that.
 *
 * A box runs as the coordinator's user and knows its folder, so no file there is trusted. The entry files are rewritten, and the running
 * script must be unchanged. A session box is never wiped, because processes that left its sessions cannot be seen.
 */
import { randomBytes } from 'node:crypto'
import { constants } from 'node:fs'
import { lstat, mkdir, open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { processEnvironment } from '../../lib/host.ts'
import { exportLines } from '../../lib/shell-variables.ts'
import type { LeftoverOutcome, WipeContext, WipeOutcome } from '../contract.ts'
import { orderFile } from './clock.ts'
import { type Box, deleteTree, replaceFile } from './folder.ts'
import { inspect } from './inspect.ts'
import { announceEnd, grace, signalNamespace } from './remove.ts'
import { enterScript, initScript } from './scripts.ts'
import { readWholeTable } from './table.ts'
import { errorCode, tag } from './words.ts'

const killMs = 8000
const pollMs = 20
const largestFile = 1_000_000

/** The tags that the first process was started with. They come from the kernel, not from a file that the box can write. */
const tagsOf = (box: Box): Record<string, string> => {
  const environment = processEnvironment(box.init?.pid ?? 0)
  if (environment.kind !== 'read') throw new Error(`cannot read the tags of ${box.nativeId} from its init process`)
  return Object.fromEntries(
    [tag.ref, tag.installation, tag.attempt, tag.mac].flatMap((name) => {
      const value = environment.values.get(name)
      return value === undefined ? [] : [[name, value]]
    }),
  )
}

/** The box's own files, each with its required content. Null allows any content: the file changes, or is checked elsewhere. */
const belongings = (box: Box): ReadonlyMap<string, string | null> =>
  new Map<string, string | null>([
    ['box.json', null],
    ['init', null],
    ['deadline', null],
    ['claim', ''],
    ['init.log', ''],
    ['init.sh', initScript],
    ['enter.sh', enterScript],
    // The tags alone: no token, and no lease.
    ['env', exportLines(tagsOf(box))],
  ])

/** Null: it is no plain file, or not readable as one; a link is never followed. */
const plainText = async (path: string): Promise<string | null> => {
  try {
    const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
    try {
      const stat = await file.stat()
      if (!stat.isFile() || stat.nlink !== 1 || stat.size > largestFile) return null
      return await file.readFile('utf8')
    } finally {
      await file.close()
    }
  } catch (error) {
    if (['ENOENT', 'ELOOP', 'ENXIO', 'EISDIR'].includes(errorCode(error) ?? '')) return null
    throw error
  }
}

const isFolder = async (path: string): Promise<boolean> => {
  try {
    return (await lstat(path)).isDirectory()
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false
    throw error
  }
}

const tenantsOf = async (box: Box, signal: AbortSignal): Promise<{ state: string; tenants: number[] }> => {
  const { state, tenants } = await inspect(box, await readWholeTable(signal))
  return { state, tenants }
}

/** Kills every process except the backstop. Returns the reason for a failure, or null. */
const endTenants = async (box: Box, graceSeconds: number, { signal, stands }: WipeContext): Promise<string | null> => {
  const lost = 'the caller may no longer own the box'
  if ((await tenantsOf(box, signal)).tenants.length > 0) {
    if (!stands()) return lost
    await announceEnd(box)
    await signalNamespace(box, 'kill -TERM -1; kill -CONT -1', signal)
    await grace(box, graceSeconds * 1000, signal)
  }
  const end = performance.now() + killMs
  for (;;) {
    const { tenants } = await tenantsOf(box, signal)
    if (tenants.length === 0) return null
    if (performance.now() > end) return `process ${tenants[0]} did not exit`
    if (!stands()) return lost
    await signalNamespace(box, 'kill -KILL -1', signal)
    await pause(pollMs, undefined, { signal })
  }
}

const emptyFolder = async (box: Box, { signal, stands }: WipeContext): Promise<string | null> => {
  const own = belongings(box)
  for (const name of await readdir(box.folder)) {
    if (own.has(name)) continue
    if (!stands()) return 'the caller may no longer own the box'
    await deleteTree(join(box.folder, name), signal)
  }
  await mkdir(join(box.folder, 'home'), { mode: 0o700 })
  for (const name of ['env', 'enter.sh', 'init.log', 'claim'])
    await replaceFile(join(box.folder, name), own.get(name) ?? '', randomBytes(4).toString('hex'))
  return null
}

/** `box` must have just been located by its identity. */
export const clearBox = async (box: Box, graceSeconds: number, context: WipeContext): Promise<WipeOutcome> => {
  if (box.init?.inode == null)
    return { kind: 'failed', why: "without a PID namespace, processes that left the box's sessions cannot be detected" }
  const why = (await endTenants(box, graceSeconds, context)) ?? (await emptyFolder(box, context))
  return why === null ? { kind: 'wiped' } : { kind: 'failed', why }
}

/** The file that a backstop update writes may contain only its sequence number. */
const isOrder = async (box: Box, name: string): Promise<boolean> =>
  name === orderFile && /^\d{1,16}$/.test((await plainText(join(box.folder, name))) ?? '')

/** Everything in the box that its create did not put there. */
export const leftoversOf = async (box: Box, signal: AbortSignal): Promise<LeftoverOutcome> => {
  if (box.init?.inode == null) return { kind: 'incomplete', why: 'a box without a PID namespace cannot be inspected completely' }
  const left: string[] = []
  const own = belongings(box)
  for (const name of await readdir(box.folder)) if (!own.has(name) && name !== 'home' && !(await isOrder(box, name))) left.push(name)
  for (const [name, text] of own) {
    const stored = await plainText(join(box.folder, name))
    if (stored === null || (text !== null && stored !== text)) left.push(`${name}, which was modified`)
  }
  const home = join(box.folder, 'home')
  if (await isFolder(home)) for (const name of await readdir(home)) left.push(`home/${name}`)
  else left.push('home, which is not a directory')
  // Checked last, because a running process could have written meanwhile.
  const { state, tenants } = await tenantsOf(box, signal)
  if (state !== 'running') return { kind: 'incomplete', why: `the box is ${state}` }
  for (const pid of tenants) left.push(`process ${pid}`)
  return { kind: 'complete', left, looked: 'only the watchdog process is running, and the directory is in its initial state' }
}
