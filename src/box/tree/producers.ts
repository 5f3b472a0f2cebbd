/** Finds the running commands whose files a sync must leave, and those files. Without such a command, it asks the box nothing. */
import { posix } from 'node:path'
import { type Producer, producersOf, type Purpose, type Writer } from '../../model/repo/producing.ts'
import { changesInstallFile } from '../../model/repo/sync.ts'
import type { DownloadingRun } from '../../model/repo/unsaved.ts'
import { parseOpenFiles } from '../detached/open-files.ts'
import { matchesInstallFiles } from '../install.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { isAmongDownloads } from '../transfer/paths.ts'
import { parseStat } from './box-list.ts'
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
  /** Each path that is open for writing, with its processes. */
  writers: Map<string, Writer[]>
  /** Whether the job's session is known, and all its processes could be read. */
  session: 'readable' | 'unreadable'
}

const readOpenPaths = async ({ session }: Turn): Promise<OpenPaths> => {
  const { output, problem } = await session.query('open', [])
  if (problem !== null) throw new Error(`cannot check which files are open for writing in the box: ${problem}`)
  const [folder = '', state, ...fields] = output.toString().split('\n\0')
  const writers = new Map<string, Writer[]>()
  for (const file of parseOpenFiles(fields)) {
    const path = posix.relative(folder, file.path)
    writers.set(path, [...(writers.get(path) ?? []), { kind: 'worker', name: file.writer }])
  }
  return { writers, session: state === 'readable' ? state : 'unreadable' }
}

/** A box without /proc shows no open files, so a server there may be writing any. */
const describeDetached = (purpose: Purpose | undefined, { writers, session }: OpenPaths): Pick<Producer, 'kind' | 'claims'> => {
  const { role = 'job', downloads = [] } = purpose ?? {}
  const isUnknown = role === 'server' && session === 'unreadable'
  return { kind: role, claims: (path) => isUnknown || writers.has(path) || isAmongDownloads(downloads, path) }
}

const findProducers = async (turn: Turn, open: OpenPaths | undefined): Promise<Producer[]> => {
  const { detached, job } = await turn.session.facts
  const running = await findDownloading(turn)
  if (detached && !turn.run?.replacesDetached)
    running.push({ ...detached, ...describeDetached(job?.purpose, open ?? (await readOpenPaths(turn))) })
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
 * Which of these paths are open for writing. Such a file may still be unchanged, and a process that left a detached command's session
 * can outlive it.
 * @returns `all`, the box's whole answer, unless the box has had no detached command or none of the paths can be a result
 */
export const findWorkers = async (turn: Turn, among: Iterable<string>): Promise<{ workers: OpenPaths['writers']; all?: OpenPaths }> => {
  const { job } = await turn.session.facts
  if (!job || (job.state === 'running' && turn.run?.replacesDetached)) return { workers: new Map() }
  const paths = new Set(await possibleResults(turn, among))
  if (paths.size === 0) return { workers: new Map() }
  const all = await readOpenPaths(turn)
  return { workers: new Map([...all.writers].filter(([path]) => paths.has(path))), all }
}

/**
 * @param changed the paths that are not as a sync left them
 * @param open the box's open files, if this turn has read them already
 * @returns those that a running command may have written, each with its producers
 */
export const findProduced = async (turn: Turn, changed: Iterable<string>, open?: OpenPaths): Promise<Map<string, Producer[]>> => {
  const paths = await possibleResults(turn, changed)
  const producers = paths.length === 0 ? [] : await findProducers(turn, open)
  if (producers.length === 0) return new Map()
  const times = parseStat((await turn.session.query('ctimes', paths)).output.toString())
  const entries = paths.map((path): [string, Producer[]] => [path, producersOf(producers, { path, changedAt: times.get(path) })])
  return new Map(entries.filter(([, writers]) => writers.length > 0))
}
