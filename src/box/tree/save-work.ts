/** Before a box is deleted, copies the files that only it has. */
import { someOf } from '../../lib/counted.ts'
import { cacheLabels, largestShares, sharesOverLimit, totalBytes } from '../../model/repo/job-files.ts'
import { type Signature, sizeOf } from '../../model/repo/sync.ts'
import { filesOverLimit } from '../../model/repo/watch.ts'
import { keptUntil, newBackupFolder } from '../../store/rescued.ts'
import { readSaves } from '../../store/saves.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { lastCommandID } from '../detached/record.ts'
import { beginSave } from '../saves.ts'
import { byteSize, readWorkTree } from '../transfer/work-tree.ts'
import { findSyncedWork, findUnsyncedWork, withoutSaved, type Work } from './find-work.ts'
import { hasSynced, pairingOf } from './pairing.ts'
import { saveNewCommits } from './save-commits.ts'
import { saveDeletions } from './save-files.ts'
import { streamFiles } from './stream-files.ts'
import { inTurn, type Turn } from './turn.ts'

export interface SavedWork {
  /** Names the copy. Null if there is none. */
  text: string | null
  /** Why the copy is incomplete. Empty if it is not. */
  problems: string[]
  /** The size of all unignored files that need a copy, if one of them has none. `--sync-back` can fetch these. */
  bytesToFetch: number | null
  /** The ignored files and folders that must be copied before the box can be deleted. */
  pathsToCopy: string[]
}

type Files = ReadonlyMap<string, Signature>

const mostShares = 5

const missingText = (missing: ReadonlyMap<string, string>): string[] =>
  missing.size === 0 ? [] : [`no copy was saved of ${someOf(Array.from(missing, ([path, why]) => `${path} (${why})`))}`]

const announce = (names: readonly string[], caches: readonly string[], folder: string): string => {
  const sentences = [`the box had changes that your checkout lacks: ${someOf(names.toSorted())}`]
  if (caches.length > 0) sentences.push(`Skipped as caches: ${cacheLabels(caches).join(', ')}`)
  return [...sentences, `A copy is saved ${keptUntil()} in ${folder}`].join('. ')
}

/** The smallest unignored files are copied first. The ignored ones are copied only if they all fit beside those. */
const applyLimit = ({ edited, ignored, tops }: Work, limitBytes: number): SavedWork & { edited: Files; ignored: Files } => {
  const sizes = Array.from(edited, ([path, signature]): [string, number] => [path, sizeOf(signature)])
  const limit = `the limit of ${byteSize(limitBytes)}`
  const tooLarge = new Map(filesOverLimit(sizes, limitBytes).map((path) => [path, `above ${limit}`]))
  const fitting = new Map([...edited].filter(([path]) => !tooLarge.has(path)))
  const shares = largestShares(ignored.files, tops)
  const over = sharesOverLimit(shares, limitBytes - totalBytes(fitting))
  const problems = missingText(tooLarge)
  if (over.length > 0) {
    const largest = shares.slice(0, mostShares).map(({ path, bytes }) => `${path} (${byteSize(bytes)})`)
    const total = byteSize(totalBytes(ignored.files) + totalBytes(fitting))
    problems.push(`with its ignored files the copy would have ${total}, which is above ${limit}. The largest are ${largest.join(', ')}`)
  }
  return {
    text: null,
    problems,
    bytesToFetch: tooLarge.size === 0 ? null : totalBytes(edited),
    pathsToCopy: over.map(({ path }) => path),
    edited: fitting,
    ignored: over.length === 0 ? ignored.files : new Map(),
  }
}

const findWork = async (context: BoxContext, { lease }: Connection, turn: Turn): Promise<Work> => {
  const { session, record, pairing } = turn
  const tree = hasSynced(context, lease) ? await readWorkTree(context, Infinity, record.excludes) : null
  const work = tree ? await findSyncedWork(turn, tree) : await findUnsyncedWork(turn)
  if (tree) for (const text of await saveNewCommits(turn, tree, work.repositories, pairing.keeping)) pairing.warn(text)
  const saved = { saves: readSaves(context.claims.privateFiles(lease.id).folder), commandID: lastCommandID(context, lease) }
  const edited = await withoutSaved(session, work.edited, saved)
  const files = await withoutSaved(session, work.ignored.files, saved)
  return { ...work, edited, ignored: { ...work.ignored, files } }
}

const copyWork = async (context: BoxContext, connection: Connection, turn: Turn, limitBytes: number): Promise<SavedWork> => {
  const work = await findWork(context, connection, turn)
  const { caches, unreadable, problem } = work.ignored
  if (unreadable.length > 0)
    turn.pairing.warn(`no copy is saved of these ignored folders, which only another user can read: ${someOf(unreadable)}`)
  const { edited, ignored, ...result } = applyLimit(work, limitBytes)
  if (problem !== null) result.problems.push(`the box could not be listed: ${problem}`)
  if (edited.size + ignored.size + work.deleted.length === 0) return result

  const folder = newBackupFolder(turn.pairing.keeping.backups)
  if (work.deleted.length > 0) saveDeletions(folder, work.deleted)
  const noteSaved = await beginSave(context, connection, turn.shell.signal)
  const ofEdited = await streamFiles(turn, edited, folder, 'retry')
  const ofIgnored = await streamFiles(turn, ignored, folder, 'as-is')
  noteSaved([...ofEdited.stamps, ...ofIgnored.stamps], folder)
  const names = [...ofEdited.copied, ...ofIgnored.copied, ...work.deleted.map((path) => `${path} (deleted)`)]
  return {
    text: names.length === 0 ? null : announce(names, caches, folder),
    problems: [...result.problems, ...missingText(new Map([...ofEdited.missing, ...ofIgnored.missing]))],
    bytesToFetch: ofEdited.missing.size === 0 ? result.bytesToFetch : totalBytes(work.edited),
    pathsToCopy: [...result.pathsToCopy, ...ofIgnored.missing.keys()],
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
      const saved = await copyWork(context, connection, { shell, session, record, pairing }, limitBytes)
      await session.endTurn('end')
      return saved
    }),
  )
}
