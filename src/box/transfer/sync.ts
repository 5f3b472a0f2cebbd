/** `--sync`: makes the box's working folder match the work tree. */
import { existsSync, readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { join, relative } from 'node:path'
import { counted } from '../../lib/counted.ts'
import { foldersOf, isFolder, parentOf, planSync, type Sent, type Signature } from '../../model/sync.ts'
import { replaceFile } from '../../store/claims.ts'
import { fileEntry, folderEntry, hashOf, isLfsPointer } from './archive.ts'
import type { Box } from '../script.ts'
import { someOf, type Transferred } from './report.ts'
import { type Listing, listOnBox, removeOnBox, startUpload } from './sync-steps.ts'
import { byteSize, type WorkTree } from './work-tree.ts'

/** Earlier versions wrote only the first two fields, so their files are sent once more. */
type Row = [path: string, version: string, hash?: string, signature?: string]

const readRecord = (file: string): Map<string, Sent> => {
  const sent = new Map<string, Sent>()
  const rows = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Row[]) : []
  rows.forEach((row) => sent.set(row[0], { version: row[1], hash: row[2] ?? '', signature: row[3] ?? '' }))
  return sent
}

const writeRecord = (file: string, sent: ReadonlyMap<string, Sent>): void =>
  replaceFile(file, JSON.stringify(Array.from(sent, ([path, { version, hash, signature }]): Row => [path, version, hash, signature])))

const sourceOf = ({ root, files }: WorkTree, path: string): string => files.get(path)?.source ?? `${root}/${path}`

/** The sent paths are listed while the work tree is still being read. New paths need a second listing only if their folder exists. */
const survey = async (box: Box, sent: ReadonlyMap<string, Sent>, reading: Promise<WorkTree>) => {
  const onBox = new Map<string, Signature | null>()
  const topLevel = async (): Promise<Set<string>> => new Set([...(await reading).files.keys()].map((path) => path.split('/', 1)[0] ?? ''))
  const asked = sent.size > 0 ? foldersOf(sent.keys()) : await topLevel()
  const comparing = reading.then((tree) => ({ tree, ...compare(tree, sent) }))
  const [listing, local] = await Promise.all([listOnBox(box, [...asked], sent, onBox), comparing])
  const mayExist = (path: string): boolean => {
    const parent = parentOf(path)
    return parent === '' || (asked.has(parent) || sent.has(parent) ? isFolder(onBox.get(parent)) : mayExist(parent))
  }
  const isUnknown = (path: string): boolean => !sent.has(path) && !asked.has(path) && mayExist(path)
  const unknown = [...local.changed, ...foldersOf(local.changed)].filter(isUnknown)
  const latest: Listing = unknown.length > 0 ? await listOnBox(box, unknown, new Map(), onBox) : listing
  return { ...local, onBox, listing: latest }
}

/** A file whose times changed but not its content, as after switching to a branch and back, has not changed. */
const compare = (tree: WorkTree, sent: ReadonlyMap<string, Sent>): { changed: Set<string>; isRecordOld: boolean } => {
  const changed = new Set<string>()
  let isRecordOld = false
  tree.files.forEach(({ version }, path) => {
    const known = sent.get(path)
    if (known?.hash && known.version === version && version !== '') return
    if (known?.hash && known.hash === hashOf(sourceOf(tree, path))) {
      isRecordOld ||= known.version !== version
      known.version = version
    } else changed.add(path)
  })
  if (sent.size > 0) for (const path of behindLinks(tree, changed)) changed.add(path)
  return { changed, isRecordOld }
}

/** Build tools compare the time of a link's target, so the files behind a new or changed link must look new too. */
const behindLinks = (tree: WorkTree, changed: ReadonlySet<string>): string[] => {
  const targets = new Set<string>()
  for (const path of changed)
    try {
      readlinkSync(sourceOf(tree, path))
      targets.add(relative(realpathSync(tree.root), realpathSync(join(tree.root, path))))
    } catch {
      // It is not a link, or it has no target.
    }
  const isBehind = (path: string): boolean => path !== '' && (targets.has(path) || isBehind(parentOf(path)))
  return targets.size === 0 ? [] : [...tree.files.keys()].filter(isBehind)
}

const incompleteWarning = ({ absent }: WorkTree, sent: ReadonlyMap<string, Sent>): string[] => {
  const pointers: string[] = []
  sent.forEach(({ hash }, path) => isLfsPointer(hash) && pointers.push(path))
  const parts = (
    [
      [absent.sparse, 'outside the sparse checkout', 'git sparse-checkout add'],
      [absent.submodules, 'submodule not checked out', 'git submodule update --init --recursive'],
      [pointers, 'only a Git LFS pointer', 'git lfs pull'],
    ] as const
  ).flatMap(([paths, why, fix]) => (paths.length === 0 ? [] : [`${someOf(paths)} (${why}; run "${fix}")`]))
  return parts.length === 0 ? [] : [`the box lacks tracked content that is missing here too: ${parts.join('; ')}`]
}

/** @param record the file that remembers what was sent. It stays on this machine, so the box cannot add to what a sync deletes. */
export const syncTree = async (box: Box, reading: Promise<WorkTree>, record: string): Promise<Transferred> => {
  const upload = startUpload(box)
  try {
    const sent = readRecord(record)
    const { tree, changed, isRecordOld, onBox, listing } = await survey(box, sent, reading)
    const { files, prefix } = tree
    const plan = planSync({ local: files, changed, sent, onBox, boxTime: listing.time })
    if (plan.kind === 'blocked') {
      const [here, there] = plan.here === 'folder' ? ['a folder', 'a link or a file'] : ['a link or a file', 'a folder']
      throw new Error(`${plan.by} is ${here} here, but ${there} on the box; move or delete it there. Nothing was changed`)
    }
    const { send, left, remove } = plan
    const { moved, to } = await removeOnBox(box, plan)
    for (const path of left) sent.delete(path)
    const added = send.filter((path) => !sent.has(path))
    for (const path of send) sent.set(path, { version: '', hash: '', signature: '' })
    // If the upload is interrupted, a later sync must still know which files it may delete.
    if (added.length > 0) writeRecord(record, sent)

    const needsPrefix = prefix !== '' && !foldersOf(files.keys()).has(prefix)
    const folders = [...(needsPrefix ? [prefix] : []), ...tree.absent.submodules]
    if (send.length > 0 || folders.length > 0) {
      const hashes = new Map<string, string | null>()
      function* entries(): Generator<Buffer> {
        yield* folders.map((path) => folderEntry(path))
        for (const path of send) hashes.set(path, yield* fileEntry(path, sourceOf(tree, path)))
      }
      const signatures = await upload.send(send, entries(), listing, plan.waitsForNextSecond)
      for (const [path, hash] of hashes)
        if (hash !== null) sent.set(path, { version: files.get(path)?.version ?? '', hash, signature: signatures.get(path) ?? '' })
    }
    if (send.length > 0 || left.length > 0 || isRecordOld) writeRecord(record, sent)
    const bytes = send.reduce((sum, path) => sum + (files.get(path)?.size ?? 0), 0)
    const movedText = `${someOf(moved)} is no longer a folder here, so the files that were made in it on the box were moved to ${to}`
    return {
      summary: `synced ${counted(send.length, 'file')} (${byteSize(bytes)}), ${files.size - send.length} unchanged, ${remove.length} deleted`,
      warnings: [...incompleteWarning(tree, sent), ...(moved.length > 0 ? [movedText] : [])],
    }
  } finally {
    upload.cancel()
  }
}
