/** Compares the work tree and the box with what was sent. */
import { readlinkSync, realpathSync } from 'node:fs'
import { join, relative } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { type ChangeTimes, foldersOf, isFolder, parentOf, type Sent, type Signature } from '../../model/repo/sync.ts'
import { hashOf, isLfsPointer } from '../transfer/archive.ts'
import { sourceOf, type WorkTree } from '../transfer/work-tree.ts'
import type { SyncSession } from './session.ts'

export interface Survey extends ReturnType<typeof compare> {
  tree: WorkTree
  /** The rows that were compared. */
  sent: ReadonlyMap<string, Sent>
  onBox: Map<string, Signature | null>
  changeTimes: ChangeTimes
}

/** The sent paths are listed while the work tree is still being read. New paths need a second listing only if their folder exists. */
export const survey = async (session: SyncSession, sent: ReadonlyMap<string, Sent>, reading: Promise<WorkTree>): Promise<Survey> => {
  const onBox = new Map<string, Signature | null>()
  const topLevel = async (): Promise<Set<string>> => new Set([...(await reading).files.keys()].map((path) => path.split('/', 1)[0] ?? ''))
  const asked = sent.size > 0 ? foldersOf(sent.keys()) : await topLevel()
  const comparing = reading.then((tree) => ({ tree, ...compare(tree, sent) }))
  const [changeTimes, local] = await Promise.all([session.list([...asked], sent, onBox), comparing])
  const mayExist = (path: string): boolean => {
    const parent = parentOf(path)
    return parent === '' || (asked.has(parent) || sent.has(parent) ? isFolder(onBox.get(parent)) : mayExist(parent))
  }
  const isUnknown = (path: string): boolean => !sent.has(path) && !asked.has(path) && mayExist(path)
  const unknown = [...local.changed, ...foldersOf(local.changed)].filter(isUnknown)
  if (unknown.length > 0) await session.list(unknown, new Map(), onBox)
  return { ...local, sent, onBox, changeTimes }
}

/** A file whose times changed but not its content, as after switching to a branch and back, is only `touched`. */
const compare = (tree: WorkTree, sent: ReadonlyMap<string, Sent>): { changed: Set<string>; touched: string[]; isRecordOld: boolean } => {
  const touched: string[] = []
  const changed = new Set<string>()
  let isRecordOld = false
  tree.files.forEach(({ version, modifiedMs, source }, path) => {
    const known = sent.get(path)
    if (known?.hash && known.version === version && version !== '') return
    if (known?.hash && known.hash === hashOf(sourceOf(tree, path))) {
      // The files of the box's .git are built anew for each sync.
      if (source === undefined && known.modifiedMs != null && known.modifiedMs !== modifiedMs) return void touched.push(path)
      isRecordOld ||= known.version !== version
      known.version = version
      known.modifiedMs = modifiedMs
    } else changed.add(path)
  })
  if (sent.size > 0) for (const path of behindLinks(tree, changed)) changed.add(path)
  return { changed, touched, isRecordOld }
}

/** The paths that a sync would send, touch or delete because of changes at home. @param covers which paths the tree was read for */
export const changedAtHome = (tree: WorkTree, sent: ReadonlyMap<string, Sent>, covers: (path: string) => boolean): string[] => {
  const { changed, touched } = compare(tree, sent)
  const left: string[] = []
  sent.forEach((_file, path) => {
    if (!tree.files.has(path) && covers(path)) left.push(path)
  })
  return [...changed, ...touched, ...left]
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

export const incompleteWarning = ({ absent }: WorkTree, sent: ReadonlyMap<string, Sent>): string[] => {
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
