/** Unpacks a tar stream into a new stage. It creates no symbolic link, so no path needs the check for one that makes `extract` slow. */
import { closeSync, futimesSync, linkSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs'
import type { EntryData } from 'tar'
import { parentOf } from '../../model/repo/sync.ts'

/** What to create for an entry. Paths are results of `relativePath`. */
export type Unpacked = { kind: 'folder' | 'file'; path: string } | { kind: 'hard-link'; path: string; target: string }

/**
 * Modes lose their special bits and gain the owner's access, because read-only outputs would block the next download and the deletion of
 * this one.
 * @param choose returns null to skip an entry. @throws if the archive is damaged or cut short
 */
export const unpackInto = async (
  stage: string,
  input: AsyncIterable<Uint8Array>,
  choose: (entry: EntryData) => Unpacked | null,
): Promise<void> => {
  const { Parser } = await import('tar')
  const parser = new Parser({ strict: true })
  const [folders, files] = [new Set(['', '.']), new Set<string>()]
  let open: { descriptor: number; mtime: Date | undefined } | null = null
  const makeFolder = (path: string, mode = 0o777): void => {
    if (!folders.has(path)) mkdirSync(`${stage}/${path}`, { recursive: true, mode: (mode & 0o777) | 0o700 })
    folders.add(path)
  }
  const create = (one: Unpacked, { mode, mtime }: EntryData): void => {
    makeFolder(parentOf(one.path))
    if (one.kind === 'folder') return makeFolder(one.path, mode)
    // A path that is packed twice comes as a hard link to itself.
    if (one.kind === 'hard-link' && one.target === one.path) return
    const to = `${stage}/${one.path}`
    if (files.has(one.path)) rmSync(to)
    files.add(one.path)
    if (one.kind === 'hard-link') linkSync(`${stage}/${one.target}`, to)
    else open = { descriptor: openSync(to, 'wx', ((mode ?? 0o666) & 0o777) | 0o600), mtime }
  }
  const close = (): void => {
    if (open) closeSync(open.descriptor)
    open = null
  }
  const drain = (): void => {
    for (let event = parser.next(); event !== undefined; event = parser.next()) {
      if (event.type === 'entry') {
        const one = choose(event.entry)
        if (one) create(one, event.entry)
      } else if (open && event.type === 'body') writeFileSync(open.descriptor, event.data)
      else if (open) {
        if (open.mtime) futimesSync(open.descriptor, new Date(), open.mtime)
        close()
      }
    }
  }
  try {
    for await (const chunk of input) {
      parser.push(chunk)
      drain()
    }
    parser.end()
    drain()
  } finally {
    close()
  }
}
