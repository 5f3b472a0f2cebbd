import { constants } from 'node:fs'
import { open, readdir, realpath, stat } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { joinPath } from './model/repository-path.ts'
import { mostFileBytes, type FileResult, type FileTree, type ListResult } from './file-tree.ts'

/** The files of a folder. Symlinks are followed within it, and rejected if they lead outside. */
export const folderTree = (folder: string, name: string = folder): FileTree => ({
  name,
  read: (path, within = '') => readWithin(folder, path, within),
  list: (path) => listWithin(folder, path),
})

const refuse = (message: string): { ok: false; message: string } => ({ ok: false, message })

const listWithin = async (folder: string, path: string): Promise<ListResult> => {
  try {
    const root = await realpath(folder)
    const real = await realpath(join(root, path))
    if (!join(real, sep).startsWith(join(root, sep))) return refuse('the path points outside the directory')
    const entries = await readdir(real, { withFileTypes: true })
    return { ok: true, names: entries.map((one) => (one.isDirectory() ? `${one.name}/` : one.name)) }
  } catch (error) {
    return refuse(reason(error))
  }
}

const readWithin = async (folder: string, path: string, within: string): Promise<FileResult> => {
  const inside = joinPath('', path)
  if (inside === null || inside === '') return refuse('the path points outside the directory')
  try {
    const root = await realpath(folder)
    const real = await realpath(join(root, inside))
    if (!real.startsWith(root === sep ? sep : root + sep)) return refuse('a symlink points outside the directory')
    if (!real.startsWith(join(await realpath(join(root, within)), sep))) return refuse(`a symlink points outside ${within}`)
    // Do not follow symlinks or block here: the path may have been replaced since it was checked.
    const file = await open(real, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
    try {
      const found = await file.stat()
      if (!found.isFile()) return refuse('not a regular file')
      if (found.size > mostFileBytes) return refuse(`the file is larger than ${mostFileBytes / 1024 / 1024} MiB`)
      const again = await stat(await realpath(join(root, inside)))
      if (again.ino !== found.ino || again.dev !== found.dev) return refuse('the file was replaced while being read')
      const { bytesRead, buffer } = await file.read(Buffer.alloc(mostFileBytes + 1), 0, mostFileBytes + 1, 0)
      return bytesRead > mostFileBytes
        ? refuse(`the file is larger than ${mostFileBytes / 1024 / 1024} MiB`)
        : { ok: true, bytes: buffer.subarray(0, bytesRead) }
    } finally {
      await file.close()
    }
  } catch (error) {
    return refuse(reason(error))
  }
}

const reason = (error: unknown): string => {
  const code = (error as NodeJS.ErrnoException).code
  if (code === 'ENOENT' || code === 'ENOTDIR') return 'file not found'
  if (code === 'EACCES' || code === 'EPERM') return 'permission denied'
  if (code === 'ELOOP') return 'symlink loop'
  return `cannot read the file (${code ?? 'unknown'})`
}
