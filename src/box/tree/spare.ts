/** Takes the files that a running command may be producing out of a sync, and stops a sync that would replace a job's. */
import { someOf } from '../../lib/counted.ts'
import { decideProduced, isDetached, isSkippedFor, type ProducedAction, stepsWithout, type Writer } from '../../model/repo/producing.ts'
import type { Signature } from '../../model/repo/sync.ts'
import { hashOf } from '../transfer/archive.ts'
import { sourceOf, type WorkTree } from '../transfer/work-tree.ts'
import { possibleEquals } from './box-edits.ts'
import { localHash } from './changes.ts'
import type { BoxSurvey, Steps } from './plan.ts'
import { findProduced, findWorkers } from './producers.ts'
import { readFiles } from './read-box.ts'
import type { Pairing, Turn } from './turn.ts'
import { collectIfEnded, findUncollected, uncollectedText } from './uncollected.ts'

export interface Spared {
  steps: Steps
  /** What the box has at the paths that the sync leaves different from the checkout. */
  files: Map<string, Signature | null>
  warnings: string[]
}

const nameOf = (producer: Writer): string => {
  if (producer.kind === 'worker') return producer.name
  return isDetached(producer) ? `the detached command ${producer.name}` : `${producer.name} with --download`
}

const namesOf = (producers: readonly Writer[]): string => [...new Set(producers.map(nameOf))].join(' or ')

const adviceFor = (producers: readonly Writer[], { slug, isLibrary }: Pairing): string => {
  const kill = isLibrary ? 'killDetached()' : `"leasehold kill ${slug}"`
  const stop = producers.some(isDetached) ? `stop it with ${kill}` : 'interrupt it'
  const fetch = producers.some(({ kind }) => kind === 'job')
    ? `, and then fetch its files with ${isLibrary ? 'syncBack()' : `"leasehold run --id ${slug} --sync-back"`}`
    : ''
  return `wait for that command to end, or ${stop}${fetch}`
}

const workerText = (names: string, workers: readonly Writer[], { isLibrary }: Pairing): string => {
  const fetch = isLibrary ? 'syncBack()' : '--sync-back'
  return `${names}, which ${namesOf(workers)} has open for writing. When that process has closed it or ended, fetch it with ${fetch} before the next sync`
}

/** Also records each accepted file as sent. */
const classify = async (
  { session, record }: Turn,
  tree: WorkTree,
  files: [string, Signature | null][],
  open: ReadonlyMap<string, unknown>,
): Promise<Record<ProducedAction, string[]>> => {
  const existing = files.filter((entry): entry is [string, Signature] => entry[1] !== null)
  const { hashes } = await readFiles(session, possibleEquals(tree, record.sent, existing))
  const paths: Record<ProducedAction, string[]> = { accept: [], sync: [], leave: [], conflict: [] }
  for (const [path, signature] of files) {
    const file = tree.files.get(path)
    const local = file ? hashOf(sourceOf(tree, path)) : null
    const box = signature === null ? null : (hashes.get(path) ?? '')
    const place = !file && localHash(tree.root, path) ? 'ignored' : 'tree'
    const action = decideProduced({ sent: record.sent.get(path)?.hash ?? null, box, local, isOpen: open.has(path) }, place)
    paths[action].push(path)
    if (action === 'accept') record.sent.set(path, { version: '', hash: local ?? '', signature, modifiedMs: file?.modifiedMs })
  }
  return paths
}

/** @throws if the checkout has changed such a file too; the turn has then ended */
const spareProduced = async (turn: Turn, tree: WorkTree, steps: Steps): Promise<Spared> => {
  const { session, record, pairing } = turn
  const inBox = (path: string): Signature | null => steps.replaced.get(path) ?? null
  const changed = [...steps.send, ...steps.remove].filter((path) => inBox(path) !== (record.sent.get(path)?.signature ?? null))
  const withSignatures = (paths: string[]): [string, Signature | null][] => paths.map((path) => [path, inBox(path)])
  const existing = [...steps.send, ...steps.remove].filter((path) => inBox(path) !== null)
  const { workers, all } = await findWorkers(turn, existing)
  const skipped = [...(await findProduced(turn, changed, all))].filter(([path, producers]) => isSkippedFor(producers, path))
  const produced = new Map<string, Writer[]>([...workers, ...skipped])
  if (produced.size === 0) return { steps, files: new Map(), warnings: [] }
  const { accept, leave, conflict } = await classify(turn, tree, withSignatures([...produced.keys()].toSorted()), workers)
  const describe = (paths: string[], where: string): string => {
    const producers = paths.flatMap((path) => produced.get(path) ?? [])
    const names = someOf(paths.map((path) => (inBox(path) === null ? `${path} (deleted)` : path)))
    const commands = producers.filter(({ kind }) => kind !== 'worker')
    if (commands.length === 0) return workerText(names, producers, pairing)
    return `${names}, which changed ${where} while ${namesOf(producers)} was running. To send your version, ${adviceFor(commands, pairing)}`
  }
  const onBothSides = describe(conflict, 'here, and also in the box')
  if (conflict.length > 0 && !pairing.partial) {
    await session.endTurn('leave')
    throw new Error(`cannot replace ${onBothSides}. Nothing was changed`)
  }
  const isUnreported = (path: string): boolean => !pairing.partial?.blocked.has(path)
  const stays = turn.run?.kind === 'returning' ? `. --sync-back only copies such files to the data folder's "replaced"` : ''
  const warnings = leave.some(isUnreported) ? [`the sync did not replace ${describe(leave, 'in the box')}${stays}`] : []
  if (conflict.some(isUnreported)) warnings.push(`--watch skipped ${onBothSides}`)
  const rest = stepsWithout(steps, new Set([...accept, ...leave, ...conflict]))
  return { steps: { ...rest, verified: [...steps.verified, ...accept] }, files: new Map(withSignatures([...leave, ...conflict])), warnings }
}

/** @throws if the sync must stop; the turn has then ended. A watch skips those files instead */
export const spareFiles = async (turn: Turn, found: BoxSurvey, planned: Steps): Promise<Spared> => {
  const { session, pairing } = turn
  const spared = await spareProduced(turn, found.tree, planned)
  const { steps, files, warnings } = spared
  const paths = await findUncollected(turn, found, steps)
  if (paths.length === 0) {
    if (files.size === 0) await collectIfEnded(turn)
    return spared
  }
  const text = await uncollectedText(turn, paths, steps)
  if (!pairing.partial) {
    await session.endTurn('leave')
    throw new Error(`cannot replace ${text}`)
  }
  for (const path of paths) files.set(path, steps.replaced.get(path) ?? null)
  if (paths.some((path) => !pairing.partial?.blocked.has(path))) warnings.push(`--watch skipped ${text}`)
  return { steps: stepsWithout(steps, new Set(paths)), files, warnings }
}
