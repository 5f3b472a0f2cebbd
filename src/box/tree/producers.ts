/** Finds the running commands whose files a sync must leave, and those files. Without such a command, it asks the box nothing. */
import { type Producer, producersOf } from '../../model/repo/producing.ts'
import { changesInstallFile } from '../../model/repo/sync.ts'
import { matchesInstallFiles } from '../install.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { parseStat } from './box-list.ts'
import type { Turn } from './turn.ts'

/** `marker`: the file in the box that was written when the command began. */
type Running = Omit<Producer, 'beganAt'> & { marker: string | undefined }

/** A run counts until its download has ended. After its client has gone, it counts until its command ends. */
const findDownloading = async ({ session, pairing }: Turn): Promise<Running[]> => {
  const runs = pairing.unsaved
    .list()
    .flatMap(({ file, result }) =>
      result.kind === 'download' && result.run?.checkout === pairing.checkout ? [{ file, ...result.run }] : [],
    )
  if (runs.length === 0) return []
  const abandoned = new Set((await pairing.unsaved.abandoned()).map(({ file }) => file))
  const clients = new Set((await session.facts).commands.flatMap(({ client }) => client ?? []))
  return runs
    .filter(({ file, client = '' }) => !abandoned.has(file) || clients.has(client))
    .map(({ name, processFile }) => ({ kind: 'download', name, marker: processFile }))
}

const findProducers = async (turn: Turn): Promise<Producer[]> => {
  const { detached } = await turn.session.facts
  const running = await findDownloading(turn)
  if (detached && !turn.run?.replacesDetached) running.push({ kind: 'detached', ...detached })
  if (running.length === 0) return []
  const lines = (await turn.session.query('starts', [])).output.toString().split('\n')
  return running.map(({ kind, name, marker = '' }) => {
    const ending = ` ${marker}//`
    return { kind, name, beganAt: lines.find((line) => line.endsWith(ending))?.slice(0, -ending.length) ?? '' }
  })
}

/**
 * The box's `.git` and the install's files are never among the results, because they must follow the checkout.
 * @param changed paths that are not as a sync left them in the box
 * @returns those that changed while a producer was running, each with its producers
 */
export const findProduced = async (turn: Turn, changed: readonly string[]): Promise<Map<string, Producer[]>> => {
  const { session, record, pairing } = turn
  const { installRecord } = await session.facts
  const isInstallFile = (path: string): boolean =>
    record.sent.get(path)?.installed !== undefined ||
    changesInstallFile(installRecord, [path]) ||
    matchesInstallFiles(pairing.installFiles ?? [], path)
  const paths = changed.filter((path) => !isInGitFolder(path) && !isInstallFile(path))
  const producers = paths.length === 0 ? [] : await findProducers(turn)
  if (producers.length === 0) return new Map()
  const times = parseStat((await session.query('ctimes', paths)).output.toString())
  const entries = paths.map((path): [string, Producer[]] => [path, producersOf(producers, times.get(path))])
  return new Map(entries.filter(([, writers]) => writers.length > 0))
}
