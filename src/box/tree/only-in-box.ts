/** Names the files of earlier commands that the checkout lacks. A generator may skip a file that an earlier run has made. */
import { someOf } from '../../lib/counted.ts'
import { coveringPaths, wasPlaced } from '../../model/repo/returning.ts'
import { isRegular } from '../../model/repo/sync.ts'
import { localHash, type Sides } from './changes.ts'
import { copyCommand } from './copy-advice.ts'
import type { NotReturned } from './left-behind.ts'
import type { Turn } from './turn.ts'

const mostSources = 100

type Trees = Pick<Sides, 'tree' | 'box'>

export const fetchText = (slug: string, { tree, box }: Trees, paths: readonly string[]): string => {
  // `cp` would turn a link into a file.
  const regular = new Set(paths.filter((path) => isRegular(box.files.get(path))))
  const others = [...box.files.keys(), ...box.unreturnable.keys(), ...box.ignored, ...box.repositories].filter((path) => !regular.has(path))
  const sources = coveringPaths([...regular], others)
  const aboutLinks = regular.size < paths.length ? '. Links cannot be fetched; make them here if you need them' : ''
  if (sources.length === 0) return aboutLinks
  const subject = sources.length > mostSources ? `the first ${mostSources}` : 'them'
  return `. Fetch ${subject} with "${copyCommand(slug, sources.slice(0, mostSources), tree.root)}"${aboutLinks}`
}

/** The files that a command wrote and the checkout lacks. */
export const pathsOnlyInBox = async (
  { session, record, pairing }: Pick<Turn, 'session' | 'record' | 'pairing'>,
  sides: Trees,
  skipped: ReadonlySet<string>,
): Promise<string[]> => {
  const { isOverImage } = await session.facts
  const origins = {
    installed: new Map(record.installedFiles),
    copied: new Map(record.copiedFiles),
    imageUntilMs: isOverImage ? pairing.createdMs : -Infinity,
  }
  return [...sides.box.files]
    .filter(([path, signature]) => !record.sent.has(path) && !skipped.has(path) && !wasPlaced(path, signature, origins))
    .map(([path]) => path)
    .filter((path) => localHash(sides.tree.root, path) === null)
    .toSorted()
}

/** Call it after the edits have returned. @param named the files that the return has reported already */
export const findOnlyInBox = async (
  turn: Turn,
  sides: Sides,
  named: readonly NotReturned[],
): Promise<{ notReturned: NotReturned[]; warnings: string[] }> => {
  const paths = await pathsOnlyInBox(turn, sides, new Set(named.map(({ path }) => path)))
  if (paths.length === 0) return { notReturned: [], warnings: [] }
  return {
    notReturned: paths.map((path) => ({ path, reason: 'written by an earlier command', savedTo: null })),
    warnings: [`files of earlier commands exist only in the box: ${someOf(paths)}${fetchText(turn.pairing.slug, sides, paths)}`],
  }
}
