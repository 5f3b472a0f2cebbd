/**
 * Copies out of a box that runs nothing. The wanted part of a container is mirrored in a temporary folder, where the usual copy reads it
 * through a local shell. A process box has this machine's files.
 */
import { spawn } from 'node:child_process'
import { existsSync, lstatSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, readdirSync, renameSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, posix } from 'node:path'
import type { ReadEntry } from 'tar'
import { messageOf } from '../client/errors.ts'
import type { Stamp } from '../model/repo/job-files.ts'
import type { Access } from '../model/wire/index.ts'
import type { BoxContext } from './context.ts'
import { BoxError, invalidInput } from './errors.ts'
import { channelOf } from './local-command.ts'
import type { Shell } from './script.ts'
import { type Copied, type Copy, copyOut } from './transfer/copy.ts'
import { isWithin } from './transfer/paths.ts'
import { nameChecker } from './transfer/stage.ts'

export interface StoppedCopy extends Pick<BoxContext, 'environment' | 'folder'>, Omit<Copy, 'box' | 'sharesFiles'> {
  access: Access
  signal: AbortSignal
}

type StoppedBox = Pick<StoppedCopy, 'access' | 'signal'>

const localShell = ({ environment, signal }: Pick<StoppedCopy, 'environment' | 'signal'>, cwd: string): Shell => ({
  open: ([program = '', ...words]) => Promise.resolve(channelOf(spawn(program, words, { cwd, env: environment }))),
  folder: null,
  isLocal: true,
  signal,
})

/** Fetches `tops` and what their links lead to. Links are created last and point into the mirror, so none reaches this machine's files. */
const mirror = async ({ access, signal }: StoppedBox, root: string, tops: readonly string[], workFolder: string): Promise<void> => {
  const [{ readArchive }, { extract }] = await Promise.all([import('../providers/docker/enter.ts'), import('tar')])
  const links = new Map<string, string>()
  const fetched: string[] = []
  const queue = tops.map((path) => ({ path, isRequested: true }))
  // On a disk that ignores case, one of two such names would replace the other in the mirror, before the copy could check them.
  const checkName = nameChecker(dirname(root))
  const addLink = (path: string, target: string, isRequested: boolean): void => {
    if (!links.has(path)) queue.push({ path: target, isRequested })
    links.set(path, target)
  }
  for (const { path, isRequested } of queue) {
    if (fetched.some((one) => isWithin(path, one))) continue
    checkName(path)
    const local = join(root, path)
    const filter = (name: string, entry: ReadEntry): boolean => {
      const own = posix.join(path, name)
      checkName(posix.resolve(own))
      entry.mode = ((entry.mode ?? 0) & 0o777) | (entry.type === 'Directory' ? 0o700 : 0o600)
      if (entry.type === 'SymbolicLink') addLink(own, posix.resolve(posix.dirname(own), entry.linkpath ?? ''), false)
      return ['File', 'Link', 'Directory'].includes(entry.type)
    }
    const unpack = async (input: AsyncIterable<Uint8Array>, cwd: string): Promise<void> => {
      await extract({ input, cwd, filter, strict: true, preserveOwner: false })
      fetched.push(path)
    }
    // Podman follows a link, and names the archive's top entry after its target, so that name is never used.
    await readArchive(access, path, signal, async (input, { isFolder, target }) => {
      const real = posix.resolve(posix.dirname(path), target)
      mkdirSync(isFolder && real === path ? local : dirname(local), { recursive: true })
      if (real !== path) return addLink(path, real, isRequested)
      if (isFolder) return
      const stage = mkdtempSync(join(root, '.file-'))
      await unpack(input, stage)
      for (const name of readdirSync(stage)) renameSync(join(stage, name), local)
      rmSync(stage, { recursive: true })
    })
    // The copy follows no other link to a folder.
    if (lstatSync(local, { throwIfNoEntry: false })?.isDirectory() && (isRequested || isWithin(path, workFolder)))
      await readArchive(access, `${path}/.`, signal, (input) => unpack(input, local))
  }
  for (const [path, target] of links) {
    const link = join(root, path)
    if (existsSync(dirname(link)) && !lstatSync(link, { throwIfNoEntry: false })) symlinkSync(join(root, target), link)
  }
}

const beforePattern = (path: string): string => path.replace(/\/[^/]*[*?[].*/s, '') || '/'

/**
 * Calls `read` with a local path that has the folder's files. That path does not exist if the box has none of them.
 * @param wanted paths or patterns below the folder
 */
export const withStoppedFolder = async <T>(
  box: StoppedBox,
  folder: string,
  read: (local: string) => T | Promise<T>,
  wanted: readonly string[] = ['.'],
): Promise<T> => {
  if (box.access.kind !== 'docker') return read(folder)
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'leasehold-copy-')))
  try {
    const tops = wanted.map((path) => beforePattern(posix.resolve(folder, path)))
    await mirror(box, root, tops, folder)
    return await read(join(root, folder))
  } catch (error) {
    throw new BoxError('transfer_failed', messageOf(error).replaceAll(root, ''))
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
}

/** Like `withStoppedFolder`, with a shell in that folder. */
export const withStoppedShell = <T>(
  box: StoppedBox & Pick<StoppedCopy, 'environment'>,
  { folder, paths }: { folder: string; paths: readonly string[] },
  read: (shell: Shell) => Promise<T>,
): Promise<T> => withStoppedFolder(box, folder, (local) => read({ ...localShell(box, tmpdir()), folder: local }), paths)

/** As `copyOut`. */
export const copyOutOfStopped = async (copy: StoppedCopy, source: string, destination: string): Promise<Copied> => {
  const { access } = copy
  if (access.kind !== 'docker') return copyOut({ ...copy, box: localShell(copy, copy.folder), sharesFiles: true }, source, destination)
  if (/^~(\/|$)/.test(source)) throw invalidInput('a stopped box cannot expand ~; write the absolute path')
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'leasehold-copy-')))
  const asInBox = (text: string): string => text.replaceAll(root, '')
  try {
    const path = posix.resolve(access.folder, source)
    mkdirSync(join(root, posix.dirname(beforePattern(path))), { recursive: true })
    await mirror(copy, root, [beforePattern(path)], access.folder)
    const contents = ['', '.', '..'].includes(posix.basename(source)) ? '/.' : ''
    const copied = await copyOut({ ...copy, box: localShell(copy, root), sharesFiles: false }, `${root}${path}${contents}`, destination)
    const stamps = copied.stamps?.map(([name, stamp]): [string, Stamp] => [asInBox(name), stamp]) ?? []
    return { ...copied, warnings: copied.warnings.map(asInBox), stamps }
  } catch (error) {
    throw new BoxError('transfer_failed', asInBox(messageOf(error)))
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
}
