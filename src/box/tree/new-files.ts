/**
 * Warns once of each unignored file that commands have left in a box, and later repeats a few names. Listing the box by the ignore rules
 * would slow every run, so that is done only if the names of the unsent entries differ from those after the last run.
 */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { foldersOf, isRegular } from '../../model/repo/sync.ts'
import { replaceFile } from '../../store/replace-file.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { isAmongDownloads } from '../transfer/paths.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { isOwnPath } from './box-list.ts'
import { excludedBy, ignoredIn } from './ignore.ts'
import { fetchText, pathsOnlyInBox } from './only-in-box.ts'
import { listTree } from './read-box.ts'
import { readRecord, type SyncRecord } from './record.ts'
import type { Synced } from './sync.ts'
import type { Pairing } from './turn.ts'

/** The files and folders in the box that no sync sent, without the content of ignored folders. */
interface Unsent {
  paths: string[]
  /** Those of `paths` that are unignored folders. */
  folders: string[]
  /** Those of `paths` that a run has warned of. */
  named: string[]
}

const unsentFile = ({ record }: Pairing): string => join(dirname(record), 'unsent.json')

/** Versions up to 0.10 did not record `named`, so their file counts as empty, and the warning comes once more. */
const readUnsent = (pairing: Pairing): Unsent => {
  const file = unsentFile(pairing)
  const stored = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Partial<Unsent>) : {}
  return stored.named ? (stored as Unsent) : { paths: [], folders: [], named: [] }
}

const mostRepeated = 3

/** Asks the box nothing. */
export const repeatNewFiles = async (pairing: Pairing, tree: WorkTree, named = readUnsent(pairing).named): Promise<void> => {
  const { root, environment, excludes } = tree
  const absent = named.filter((path) => !tree.files.has(path))
  if (absent.length === 0) return
  const matches = await Promise.all([ignoredIn(root, environment, absent), excludedBy(excludes, environment, absent)])
  const ignored = new Set(matches.flat())
  const left = absent.filter((path) => !ignored.has(path))
  if (left.length > 0) pairing.info(`the box still has files that your checkout lacks: ${someOf(left, mostRepeated)}`)
}

const knownFrom = ({ sent }: SyncRecord): { folders: string[]; isUnsent: (path: string) => boolean } => {
  const folders = foldersOf(sent.keys()).add('')
  return {
    folders: [...folders].filter((path) => !isInGitFolder(path)),
    isUnsent: (path) => !sent.has(path) && !folders.has(path) && !isOwnPath(path) && !isInGitFolder(path),
  }
}

const hasSameNames = async ({ session, record }: Synced, before: Unsent): Promise<boolean> => {
  const { folders, isUnsent } = knownFrom(record)
  const { output, problem } = await session.query('names', [...folders, ...before.folders])
  const names = output.toString().split('\0')
  const unsent = new Set(names.map((name) => name.slice('./'.length)).filter(isUnsent))
  return problem === null && unsent.size === before.paths.length && before.paths.every((path) => unsent.has(path))
}

/** A generator often edits a tracked file too, which a copy of the new files would miss. A new link would be a conflict for `--sync-back`. */
const adviceFor = (slug: string, sides: Parameters<typeof fetchText>[1], paths: readonly string[]): string => {
  if (!paths.every((path) => isRegular(sides.box.files.get(path)))) return fetchText(slug, sides, paths)
  return `. Fetch them with "leasehold run --id ${slug} --sync-back", which also applies the box's edits and deletions here`
}

/** Call it after the command, while the run's session is open. @param downloads the paths and patterns that the run fetches anyway */
export const reportNewFiles = async (pairing: Pairing, synced: Synced, downloads: readonly string[]): Promise<void> => {
  const before = readUnsent(pairing)
  if (await hasSameNames(synced, before)) return repeatNewFiles(pairing, synced.tree, before.named)

  // An install, a watch or another run may have changed the record since the sync.
  const record = readRecord(pairing.record)
  const { session, tree } = synced
  const box = await listTree(session, tree, record.sent)
  const earlier = new Set([...before.paths, ...(record.foreign ?? []).map(([path]) => path)])
  const onlyInBox = await pathsOnlyInBox({ session, record, pairing }, { tree, box }, new Set())
  const added = onlyInBox.filter((path) => !earlier.has(path) && !isAmongDownloads(downloads, path))
  const remaining = new Set(onlyInBox)
  const repeated = before.named.filter((path) => remaining.has(path))
  await repeatNewFiles(pairing, tree, repeated)
  const { detached } = await session.facts
  const caveat = detached ? `. If the detached command ${detached.name} is writing one, wait for its end first` : ''
  if (added.length > 0)
    pairing.warn(`new files exist only in the box: ${someOf(added)}${adviceFor(pairing.slug, { tree, box }, added)}${caveat}`)

  const { isUnsent } = knownFrom(record)
  const paths = [...new Set([...box.files.keys(), ...box.unreturnable.keys(), ...box.ignored, ...box.folders])].filter(isUnsent)
  const folders = paths.filter((path) => box.folders.has(path) && !box.ignored.has(path))
  replaceFile(unsentFile(pairing), JSON.stringify({ paths, folders, named: [...added, ...repeated] } satisfies Unsent))
  if (box.problem !== null) throw new Error(box.problem)
}
