/** Names and saves what a command wrote in the tree, and `--sync-back` does not write to the checkout. */
import { posix } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { messageOf } from '../../client/errors.ts'
import { isSameFile } from '../../model/repo/compare.ts'
import { mayBeMoved, writerOf } from '../../model/repo/returning.ts'
import { isRegular, type Signature } from '../../model/repo/sync.ts'
import { newBackupFolder } from '../../store/rescued.ts'
import type { Keeping } from './backup.ts'
import { isOwnPath, isTreePath } from './box-list.ts'
import { localHash, type Sides, type Withheld } from './changes.ts'
import { listTree } from './read-box.ts'
import { saveFiles } from './save-files.ts'
import type { SyncSession } from './session.ts'

export interface NotReturned {
  path: string
  reason: string
  /** The folder that has a copy in `changed`. Null: the file exists only in the box. */
  savedTo: string | null
}

const byInstall = 'written by the install'
const wasIgnored = 'ignored before the command'

function* listedFiles({ tree, box, base, baseline }: Sides): Generator<Withheld> {
  for (const [path, signature] of box.files) {
    const sent = base.sent.get(path)
    const writer = sent ? null : writerOf(path, signature, baseline)
    const isPatched = sent?.installed !== undefined && sent.signature === signature
    if (writer === 'install' || (isPatched && !isSameFile(sent.installed ?? '', localHash(tree.root, path))))
      yield { path, signature, why: byInstall }
    if (writer === 'unignored') yield { path, signature, why: wasIgnored }
  }
  for (const [path, signature] of box.unreturnable)
    if (writerOf(path, signature, baseline) !== 'earlier')
      yield { path, signature, why: isRegular(signature) ? 'not checked out here' : 'a link or special file' }
}

/** Call it after the box's ignore files have returned. */
const unignoredFiles = async (session: SyncSession, { tree, box, base, baseline }: Sides): Promise<Withheld[]> => {
  const { files } = await listTree(session, tree, base.sent)
  const found = [...files].filter(([path, signature]) => !box.files.has(path) && writerOf(path, signature, baseline) !== 'earlier')
  return found.map(([path, signature]) => ({ path, signature, why: wasIgnored }))
}

const movedFiles = async (session: SyncSession, { box, base, baseline }: Sides, warn: (text: string) => void): Promise<Withheld[]> => {
  const deleted = [...base.sent].filter(([path, { signature }]) => signature && !box.files.has(path) && !path.startsWith('.git/'))
  if (deleted.length === 0) return []
  const byName = Map.groupBy(deleted, ([path]) => posix.basename(path))
  const { output, problem } = await session.query('paths', [])
  if (problem !== null) warn(`could not check every ignored folder for files that were moved there: ${problem}`)
  const paths = output
    .toString()
    .split('\0')
    .map((path) => path.slice(2))
  const namesakes = paths.filter((path) => byName.has(posix.basename(path)) && isTreePath(path) && !box.files.has(path) && !isOwnPath(path))
  const found = new Map<string, Signature | null>()
  await session.list(namesakes, new Map(), found)
  return [...found].flatMap(([path, signature]) => {
    if (signature === null) return []
    const source = byName.get(posix.basename(path))?.find(([, sent]) => mayBeMoved(signature, sent.signature ?? '', baseline))
    return source ? [{ path, signature, why: `ignored, but named like the deleted ${source[0]}` }] : []
  })
}

/** Never throws, because the edits have returned. */
export const saveLeftBehind = async (
  session: SyncSession,
  sides: Sides,
  { applied, withheld }: { applied: readonly string[]; withheld: readonly Withheld[] },
  { backups, limitBytes }: Keeping & { limitBytes: number },
): Promise<{ notReturned: NotReturned[]; warnings: string[] }> => {
  const left = new Map<string, Withheld>()
  const warnings: string[] = []
  const add = (files: Iterable<Withheld>): void => {
    for (const file of files) left.set(file.path, file)
  }
  const named = (): string => `--sync-back did not return ${someOf(Array.from(left.values(), ({ path, why }) => `${path} (${why})`))}`
  const listed = (folderOf: (path: string) => string | null): NotReturned[] =>
    Array.from(left.values(), ({ path, why }) => ({ path, reason: why, savedTo: folderOf(path) }))
  try {
    add([...withheld, ...listedFiles(sides)])
    add(await movedFiles(session, sides, (text) => warnings.push(text)))
    if (applied.some((path) => posix.basename(path) === '.gitignore')) add(await unignoredFiles(session, sides))
    if (left.size === 0) return { notReturned: [], warnings }
    const files = new Map(Array.from(left.values(), ({ path, signature }) => [path, signature]))
    const folder = newBackupFolder(backups)
    const { text, missing } = await saveFiles(session, files, folder, limitBytes)
    const unsaved = new Set(missing)
    if (missing.length > 0 || [...left.keys()].some((path) => !sides.named.has(path))) warnings.push(`${named()}. ${text}`)
    return { notReturned: listed((path) => (unsaved.has(path) ? null : folder)), warnings }
  } catch (error) {
    if (left.size > 0) warnings.push(named())
    warnings.push(`could not save the files that --sync-back does not return: ${messageOf(error)}`)
    return { notReturned: listed(() => null), warnings }
  }
}
