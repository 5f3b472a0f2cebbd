/** Finds the running commands whose files a sync must leave, and those files. Without such a command, it asks the box nothing. */
import { posix } from 'node:path'
import { type Producer, producersOf } from '../../model/repo/producing.ts'
import { changesInstallFile, type Signature } from '../../model/repo/sync.ts'
import type { DownloadingRun } from '../../model/repo/unsaved.ts'
import { type OpenFile, parseOpenFiles } from '../detached/open-files.ts'
import { matchesInstallFiles } from '../install.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { isAmongDownloads } from '../transfer/paths.ts'
import { parseStat } from './box-list.ts'
import { readRunEdits } from './run-edits.ts'
import type { Turn } from './turn.ts'

/** `marker`: the file in the box that was written when the command began. */
type Running = Omit<Producer, 'beganAt'> & { marker: string | undefined }

const kindOf = ({ isFollower, watches }: DownloadingRun): Producer['kind'] => {
  if (isFollower) return 'follower'
  return watches ? 'watch' : 'download'
}

/** A run counts until its download has ended. After its client has gone, it counts until its command ends. */
const findDownloading = async ({ session, pairing }: Turn): Promise<Running[]> => {
  const runs = pairing.unsaved
    .list()
    .flatMap(({ file, result }) =>
      result.kind === 'download' && result.run?.checkout === pairing.checkout ? [{ file, paths: result.paths, ...result.run }] : [],
    )
  if (runs.length === 0) return []
  const abandoned = new Set((await pairing.unsaved.abandoned()).map(({ file }) => file))
  const clients = new Set((await session.facts).commands.flatMap(({ client }) => client ?? []))
  return runs
    .filter(({ file, client = '' }) => !abandoned.has(file) || clients.has(client))
    .map((run) => ({ kind: kindOf(run), name: run.name, marker: run.processFile, claims: (path) => isAmongDownloads(run.paths, path) }))
}

interface OpenPaths {
  files: OpenFile[]
  isOpen: (path: string) => boolean
  /** All processes of the job's session could be read. */
  isWhole: boolean
}

/** Which paths of the tree are open for writing. */
const readOpenFiles = async (session: Turn['session']): Promise<OpenPaths> => {
  const { output, problem } = await session.query('open', [])
  const [folder = '', ...fields] = output.toString().split('\n\0')
  const files = parseOpenFiles(fields).map(({ path, writer }) => ({ path: posix.relative(folder, path), writer }))
  const open = new Set(files.map(({ path }) => path))
  return { files, isOpen: (path) => open.has(path), isWhole: problem === null }
}

/** A command that an older version started has no purpose on record, and a box without /proc shows no open files. */
const describeDetached = async ({ session }: Turn): Promise<Pick<Producer, 'kind' | 'claims'>> => {
  const purpose = (await session.facts).job?.purpose
  const { isOpen, isWhole } = await readOpenFiles(session)
  if (purpose === undefined || !isWhole) return { kind: 'unknown', claims: () => true }
  return { kind: purpose.role, claims: (path) => isOpen(path) || isAmongDownloads(purpose.downloads, path) }
}

const findProducers = async (turn: Turn): Promise<Producer[]> => {
  const { detached } = await turn.session.facts
  const running = await findDownloading(turn)
  if (detached && !turn.run?.replacesDetached) running.push({ ...detached, ...(await describeDetached(turn)) })
  if (running.length === 0) return []
  const lines = (await turn.session.query('starts', [])).output.toString().split('\n')
  return running.map(({ marker = '', ...producer }) => {
    const ending = ` ${marker}//`
    return { ...producer, beganAt: lines.find((line) => line.endsWith(ending))?.slice(0, -ending.length) ?? '' }
  })
}

/** The box's `.git` and the install's files are never among a command's results, because they must follow the checkout. */
const possibleResults = async ({ session, record, pairing }: Turn, paths: Iterable<string>): Promise<string[]> => {
  const { installRecord } = await session.facts
  const isInstallFile = (path: string): boolean =>
    record.sent.get(path)?.installed !== undefined ||
    changesInstallFile(installRecord, [path]) ||
    matchesInstallFiles(pairing.installFiles ?? [], path)
  return [...paths].filter((path) => !isInGitFolder(path) && !isInstallFile(path))
}

/**
 * The paths that are open for writing in a box that has had a detached command, each with its processes. Such a file may still be
 * unchanged, and a process that left the command's session can outlive it.
 */
export const findWorkers = async (turn: Turn, among: Iterable<string>): Promise<Map<string, Producer[]>> => {
  const { job } = await turn.session.facts
  const workers = new Map<string, Producer[]>()
  if (!job || (job.state === 'running' && turn.run?.replacesDetached)) return workers
  const paths = new Set(await possibleResults(turn, among))
  if (paths.size === 0) return workers
  for (const { path, writer } of (await readOpenFiles(turn.session)).files) {
    const worker: Producer = { kind: 'worker', name: writer, beganAt: '', claims: (one) => one === path }
    if (paths.has(path)) workers.set(path, [...(workers.get(path) ?? []), worker])
  }
  return workers
}

/**
 * @param changed the paths that are not as a sync left them, with what the box has there
 * @returns those that a running command may have written, each with its producers
 */
export const findProduced = async (turn: Turn, changed: ReadonlyMap<string, Signature | null>): Promise<Map<string, Producer[]>> => {
  const { session, record, pairing } = turn
  const paths = await possibleResults(turn, changed.keys())
  const producers = paths.length === 0 ? [] : await findProducers(turn)
  if (producers.length === 0) return new Map()
  const times = parseStat((await session.query('ctimes', paths)).output.toString())
  const ofRuns = readRunEdits(pairing, record, changed)
  const entries = paths.map((path): [string, Producer[]] => [
    path,
    producersOf(producers, { path, changedAt: times.get(path), isOtherRuns: ofRuns.has(path) }),
  ])
  return new Map(entries.filter(([, writers]) => writers.length > 0))
}
