/** Before a box is deleted, copies its unignored files that differ from both the last sync and the checkout. */
import { someOf } from '../../lib/counted.ts'
import { compareFile } from '../../model/repo/compare.ts'
import { isLink, isRegular, type Sent, type Signature, sizeOf } from '../../model/repo/sync.ts'
import { keptUntil, newBackupFolder } from '../../store/rescued.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { readWorkTree, type WorkTree } from '../transfer/work-tree.ts'
import { hashPossibleEquals } from './box-edits.ts'
import { localHash } from './changes.ts'
import { readHead, relationTo } from './head.ts'
import { findHiddenEdits } from './hidden-edits.ts'
import { ignoreRulesOf, isIgnorePath, type RuleChange } from './ignore.ts'
import { pairingOf } from './pairing.ts'
import { type BoxTree, listTree, readFiles } from './read-box.ts'
import { saveNewCommits } from './save-commits.ts'
import { saveDeletions, saveFiles } from './save-files.ts'
import { inTurn, type Turn } from './turn.ts'
import { readList } from './update.ts'

export interface SavedWork {
  /** Names the copy. Null if there is none. */
  text: string | null
  /** Why the copy is incomplete. */
  problem: string | null
  /** The size of all the files that need a copy. */
  bytes: number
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

/** Leaves out the files that are as the install left them. */
const findEdited = async ({ session, record }: Turn, tree: WorkTree, sent: LastSync, box: BoxTree): Promise<Map<string, Signature>> => {
  const hidden = await findHiddenEdits(session, sent, await session.list([], sent, new Map()))
  const installed = new Map(record.installedFiles)
  const isChanged = ([path, signature]: [string, Signature]): boolean =>
    hidden.edited.has(path) || (signature !== sent.get(path)?.signature && signature !== installed.get(path))
  const suspects = [...box.files, ...box.unreturnable].filter(([, one]) => isRegular(one) || isLink(one)).filter(isChanged)
  const hashes = await hashPossibleEquals(session, tree, { ...record, sent }, suspects)
  const differsFromBoth = ([path]: [string, Signature]): boolean => {
    const box = hashes.get(path)
    return !box || ['box', 'both'].includes(compareFile({ sent: sent.get(path)?.hash ?? null, box, local: localHash(tree.root, path) }))
  }
  return new Map(suspects.filter(differsFromBoth))
}

const copyWork = async (turn: Turn, tree: WorkTree, limitBytes: number): Promise<SavedWork> => {
  const { session, record, pairing } = turn
  const sent = (await readList(session, record)) ?? record.sent
  const box = await listTree(session, tree, sent, { rules: await rulesOfLastBranch(turn, tree, sent) })
  const edited = await findEdited(turn, tree, sent, box)
  const isDeleted = (path: string): boolean =>
    !box.files.has(path) && !isInGitFolder(path) && tree.files.has(path) && Boolean(sent.get(path)?.signature)
  const deleted = box.hasKnownFolders ? [...sent.keys()].filter(isDeleted) : []
  for (const text of await saveNewCommits(turn, tree, box.repositories, pairing.keeping)) pairing.warn(text)
  const problem = box.problem === null ? null : `the box could not be listed: ${box.problem}`
  if (edited.size + deleted.length === 0) return { text: null, problem, bytes: 0 }

  const folder = newBackupFolder(pairing.keeping.backups)
  if (deleted.length > 0) saveDeletions(folder, deleted)
  const { missing, missingText } = await saveFiles(session, edited, folder, limitBytes)
  const uncopied = new Set(missing)
  const names = [...edited.keys()].filter((path) => !uncopied.has(path)).concat(deleted.map((path) => `${path} (deleted)`))
  const text = `the box had changes that your checkout lacks: ${someOf(names.toSorted())}. A copy is saved ${keptUntil()} in ${folder}`
  return {
    text: names.length === 0 ? null : text,
    problem: missing.length === 0 ? problem : `no copy was saved of ${missingText}`,
    bytes: [...edited.values()].reduce((sum, signature) => sum + sizeOf(signature), 0),
  }
}

export const saveWork = (
  context: BoxContext,
  connection: Connection,
  { limitBytes, signal }: { limitBytes: number; signal: AbortSignal },
): Promise<SavedWork> => {
  const pairing = pairingOf(context, connection)
  return connection.retrying(signal, (shell) =>
    inTurn(shell, pairing, undefined, async (session, record) => {
      const tree = await readWorkTree(context, Infinity, record.excludes)
      const saved = await copyWork({ shell, session, record, pairing }, tree, limitBytes)
      await session.endTurn('end')
      return saved
    }),
  )
}
