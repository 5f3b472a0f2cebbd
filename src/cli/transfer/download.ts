/** `--download`: copies paths out of a box. The box is not trusted: only regular files and folders below the requested paths are written. */
import { existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import type { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import type { ReadEntry } from 'tar'
import { counted } from '../../lib/counted.ts'
import { type Box, inBox } from './in-box.ts'

/** The normal form of a path below the working folder; null for any other path. */
export const relativePath = (path: string): string | null =>
  path === '' || path.startsWith('/') || path.split('/').includes('..') ? null : posix.normalize(path).replace(/\/$/, '')

const isWithin = (path: string, folder: string): boolean => folder === '.' || path === folder || path.startsWith(`${folder}/`)

/** Keeps a new download folder out of commits and of the next `--sync`. An empty one is deleted. */
export const hideFromGit = (folder: string): void => {
  if (!existsSync(folder)) return
  const names = readdirSync(folder)
  if (names.length === 0) rmdirSync(folder)
  else if (!names.includes('.gitignore')) writeFileSync(join(folder, '.gitignore'), '*\n')
}

/** GNU tar would otherwise interpret backslashes in names. */
const packScript = 'TAR_OPTIONS=--no-unquote exec tar -cf - "$@"'

/**
 * @param paths results of `relativePath`
 * @returns a summary
 */
export const download = async (box: Box, paths: readonly string[], folder: string): Promise<string> => {
  const { extract } = await import('tar')
  const wanted = [...new Set(paths)].filter((path) => !paths.some((other) => other !== path && isWithin(path, other)))
  const isWanted = (name: string): boolean => {
    const path = relativePath(name)
    return path !== null && wanted.some((one) => isWithin(path, one))
  }
  let [files, skipped] = [0, 0]
  const filter = (path: string, entry: ReadEntry): boolean => {
    if (!isWanted(path)) throw new Error(`the box sent ${path}, which was not requested`)
    if (entry.mode !== undefined) entry.mode &= 0o777
    if (entry.type === 'Directory') return true
    const regular = entry.type === 'File' || (entry.type === 'Link' && isWanted(entry.linkpath ?? ''))
    if (regular) files += 1
    else skipped += 1
    return regular
  }
  const read = async (stdout: Readable): Promise<string> => {
    const input = stdout.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>
    await extract({ input, cwd: folder, filter, strict: true, preserveOwner: false })
    await finished(stdout.resume())
    return ''
  }
  mkdirSync(folder, { recursive: true })
  await inBox(
    box,
    packScript,
    wanted.map((path) => `./${path}`),
    { read },
  )
  return `downloaded ${counted(files, 'file')} to ${folder}${skipped === 0 ? '' : `; skipped ${counted(skipped, 'link or special file', 'links or special files')}`}`
}
