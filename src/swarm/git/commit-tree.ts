/**
 * The files of one commit, read from git's objects. Nothing is checked out, so the repository's symlinks, filters and attributes have no
 * effect on this machine.
 */
import { folderOf, joinPath } from '../model/repository-path.ts'
import { listAmong, mostFileBytes, type FileTree } from '../file-tree.ts'
import type { GitOutcome } from './run.ts'

export interface TreeEntry {
  mode: string
  object: string
  bytes: number
}

const mostLinks = 20
const link = '120000'
const submodule = '160000'

/** Parses the output of `git ls-tree -r -l -z`. Null if it is malformed. */
export const parseTree = (listing: string): Map<string, TreeEntry> | null => {
  const entries = new Map<string, TreeEntry>()
  for (const line of listing.split('\0')) {
    if (line === '') continue
    const found = /^(\d{6}) (?:blob|commit|tree) ([0-9a-f]{40,64}) +(\d+|-)\t([\s\S]+)$/.exec(line)
    if (!found) return null
    const [, mode, object, bytes, path] = found as unknown as [string, string, string, string, string]
    entries.set(path, { mode, object, bytes: bytes === '-' ? 0 : Number(bytes) })
  }
  return entries
}

type Refusal = { ok: false; message: string }
const refuse = (message: string): Refusal => ({ ok: false, message })

/** `blob` reads an object's content. Symlinks are followed within the commit, and rejected if they lead outside. */
export const commitTree = (
  name: string,
  entries: ReadonlyMap<string, TreeEntry>,
  blob: (object: string) => Promise<GitOutcome>,
): FileTree => {
  const resolve = async (path: string, links = 0): Promise<string | Refusal> => {
    const inside = joinPath('', path)
    if (inside === null) return refuse('the path points outside the repository')
    const parts = inside.split('/')
    for (let length = 1; length <= parts.length; length += 1) {
      const at = parts.slice(0, length).join('/')
      const entry = entries.get(at)
      if (entry?.mode === submodule) return refuse('the file is in a submodule, and submodules are not fetched')
      if (entry?.mode !== link) continue
      if (links >= mostLinks) return refuse('symlink loop')
      const found = entry.bytes > 4096 ? null : await blob(entry.object)
      if (!found?.ok) return refuse(found ? found.message : 'a symlink target is too long')
      const target = joinPath(folderOf(at), found.stdout.toString())
      if (target === null) return refuse('a symlink points outside the repository')
      return await resolve([target, ...parts.slice(length)].join('/'), links + 1)
    }
    return inside
  }
  return {
    name,
    async read(path, within = '') {
      const inside = await resolve(path)
      if (typeof inside !== 'string') return inside
      if (inside === '') return refuse('the path points outside the repository')
      const folder = await resolve(within)
      if (typeof folder !== 'string') return folder
      if (folder !== '' && !inside.startsWith(`${folder}/`)) return refuse(`a symlink points outside ${within}`)
      const entry = entries.get(inside)
      if (!entry) return refuse('file not found')
      if (entry.bytes > mostFileBytes) return refuse(`the file is larger than ${mostFileBytes / 1024 / 1024} MiB`)
      const found = await blob(entry.object)
      return found.ok ? { ok: true, bytes: found.stdout } : refuse(found.message)
    },
    async list(folder) {
      const inside = await resolve(folder)
      return typeof inside === 'string' ? listAmong(entries.keys(), inside) : inside
    },
  }
}
