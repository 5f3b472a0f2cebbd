/** Finds the files that only a box has. Ignore rules decide only how a file is recognized as such, and never whether it may be lost. */
import { compareFile } from '../../model/repo/compare.ts'
import { boxTimeMs, cacheAbove, isAsSaved, type Save, stampOf } from '../../model/repo/job-files.ts'
import { foldersOf, isFolder, isLink, isRegular, modifiedMsOf, type Sent, type Signature, sizeOf } from '../../model/repo/sync.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { possibleEquals } from './box-edits.ts'
import { isMovedPath } from './box-list.ts'
import { localHash } from './changes.ts'
import { readHead, relationTo } from './head.ts'
import { findHiddenEdits } from './hidden-edits.ts'
import { ignoreRulesOf, isIgnorePath, type RuleChange } from './ignore.ts'
import { findIgnoredResults, type IgnoredFiles } from './ignored-files.ts'
import { batchBytes, type BoxTree, listFolders, listTree, readChangeTimes, readFiles } from './read-box.ts'
import type { SyncSession } from './session.ts'
import { hashInBox } from './stream-files.ts'
import type { Turn } from './turn.ts'
import { readList } from './update.ts'

export interface Work {
  /** The unignored files that differ from both the last sync and the checkout. */
  edited: Map<string, Signature>
  deleted: string[]
  /** Its `problem` covers the whole listing. */
  ignored: IgnoredFiles
  /** The paths at which the search for ignored files began. */
  tops: Set<string>
  repositories: string[]
}

type LastSync = Map<string, Sent>

/** In a box that branches share, another branch's ignore rules must not hide the files of the one that synced last. */
const rulesOfLastBranch = async ({ session, record }: Turn, tree: WorkTree, sent: LastSync): Promise<RuleChange | undefined> => {
  if (!record.head || (await relationTo(tree, record.head, await readHead(tree))) !== 'other') return undefined
  const found = new Map<string, Signature>()
  await session.list([...sent.keys()].filter(isIgnorePath), new Map(), found)
  const files: [string, string][] = []
  await readFiles(session, found, (path, content) => files.push([path, content.toString()]))
  return { current: ignoreRulesOf(tree), earlier: [{ excludes: tree.excludes, files }] }
}

/** A listing does not enter a sent path, so one that has become a folder is listed again as a new one. */
const listWholeTree = async (turn: Turn, tree: WorkTree, sent: LastSync): Promise<BoxTree> => {
  const options = { rules: await rulesOfLastBranch(turn, tree, sent) }
  const box = await listTree(turn.session, tree, sent, options)
  if (![...box.files.values()].some(isFolder)) return box
  return listTree(turn.session, tree, new Map([...sent].filter(([path]) => !isFolder(box.files.get(path)))), options)
}

const hashFiles = async ({ shell, session }: Turn, files: readonly [string, Signature][]): Promise<Map<string, string | undefined>> => {
  const { small = [], large = [] } = Object.groupBy(files, ([, signature]) => (sizeOf(signature) > batchBytes ? 'large' : 'small'))
  const hashes = new Map<string, string | undefined>((await readFiles(session, small)).hashes)
  for (const [path, signature] of large) hashes.set(path, await hashInBox(shell, path, signature))
  return hashes
}

/** Leaves out the files that are as the install left them. */
const findEdited = async (turn: Turn, tree: WorkTree, sent: LastSync, box: BoxTree): Promise<Map<string, Signature>> => {
  const { session, record } = turn
  const hidden = await findHiddenEdits(session, sent, await session.list([], sent, new Map()))
  const installed = new Map(record.installedFiles)
  const isChanged = ([path, signature]: [string, Signature]): boolean =>
    hidden.edited.has(path) || (signature !== sent.get(path)?.signature && signature !== installed.get(path))
  const suspects = [...box.files, ...box.unreturnable].filter(([, one]) => isRegular(one) || isLink(one)).filter(isChanged)
  const hashes = await hashFiles(turn, possibleEquals(tree, sent, suspects))
  const differsFromBoth = ([path]: [string, Signature]): boolean => {
    const box = hashes.get(path)
    return !box || ['box', 'both'].includes(compareFile({ sent: sent.get(path)?.hash ?? null, box, local: localHash(tree.root, path) }))
  }
  return new Map(suspects.filter(differsFromBoth))
}

/** A sync may have moved a job's files aside, so those count as ignored. */
const findIgnored = async (turn: Turn, sent: LastSync, box: BoxTree): Promise<Pick<Work, 'ignored' | 'tops'>> => {
  const syncedFolders = foldersOf(sent.keys())
  const byCache = Map.groupBy(box.ignored, (path) => cacheAbove(path, box.ignored, syncedFolders))
  const paths = (byCache.get(undefined) ?? []).concat([...box.folders].filter(isMovedPath))
  const tops = new Map<string, Signature>()
  if (paths.length > 0) await turn.session.list(paths, new Map(), tops)
  const ignored = await findIgnoredResults(turn, tops)
  const caches = [...byCache.keys()].filter((cache) => cache !== undefined).concat(ignored.caches)
  const misnamed = paths.find((path) => path.includes('\uFFFD') && !tops.has(path))
  const problem = box.problem ?? ignored.problem ?? (misnamed === undefined ? null : `the name of ${misnamed} is not UTF-8`)
  return { ignored: { ...ignored, caches, problem }, tops: new Set(paths) }
}

export const findSyncedWork = async (turn: Turn, tree: WorkTree): Promise<Work> => {
  const sent = (await readList(turn.session, turn.record)) ?? turn.record.sent
  const box = await listWholeTree(turn, tree, sent)
  const edited = await findEdited(turn, tree, sent, box)
  const isDeleted = (path: string): boolean =>
    !box.files.has(path) && !isInGitFolder(path) && tree.files.has(path) && Boolean(sent.get(path)?.signature)
  const deleted = box.hasKnownFolders ? [...sent.keys()].filter(isDeleted) : []
  return { edited, deleted, repositories: box.repositories, ...(await findIgnored(turn, sent, box)) }
}

/** Without a sync there is nothing to compare a file with, so each counts as ignored. */
export const findUnsyncedWork = async (turn: Turn): Promise<Work> => {
  const { found, problem } = await listFolders(turn.session, [''])
  const ignored = await findIgnoredResults(turn, found)
  return {
    edited: new Map(),
    deleted: [],
    repositories: [],
    ignored: { ...ignored, problem: problem ?? ignored.problem },
    tops: new Set(found.keys()),
  }
}

/** Leaves out the files whose present version is on this computer. @param commandID of the box's last detached command */
export const withoutSaved = async (
  session: SyncSession,
  files: ReadonlyMap<string, Signature>,
  { saves, commandID }: { saves: readonly Save[]; commandID: string },
): Promise<Map<string, Signature>> => {
  const hasStamp = (signature: Signature | undefined, stamp: string): boolean =>
    signature !== undefined && stamp === stampOf(sizeOf(signature), modifiedMsOf(signature))
  const matches = saves.flatMap((save) =>
    save.stamps.filter(([path, stamp]) => hasStamp(files.get(path), stamp)).map(([path]) => ({ path, save })),
  )
  const changeTimes = await readChangeTimes(session, [...new Set(matches.map(({ path }) => path))])
  const unsaved = new Map(files)
  for (const { path, save } of matches)
    if (isAsSaved(save, { changedMs: boxTimeMs(changeTimes.get(path)), commandID })) unsaved.delete(path)
  return unsaved
}
