/** Saves files of a box outside the checkout, where no test runner collects them. */
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { type Signature, sizeOf } from '../../model/repo/sync.ts'
import { writeWhole } from '../../store/rescued.ts'
import { byteSize } from '../transfer/work-tree.ts'
import { type OnFile, readLatest } from './read-box.ts'
import type { SyncSession } from './session.ts'

/** Files go into `changed`. Links are only listed, in `links.txt`, because they could lead anywhere on this machine. */
export const writerInto =
  (folder: string): OnFile =>
  (path, content, mode) => {
    if (mode === 'link') return appendFileSync(join(folder, 'links.txt'), `${path} -> ${content.toString()}\n`)
    writeWhole(join(folder, 'changed', path), (to) => writeFileSync(to, content, { mode: mode | 0o600 }))
  }

export const saveDeletions = (folder: string, paths: readonly string[]): void =>
  writeWhole(join(folder, 'deleted.txt'), (to) => writeFileSync(to, paths.map((path) => `${path}\n`).join('')))

export interface SavedFiles {
  /** A sentence that names the folder and the files without a copy. */
  text: string
  missing: string[]
  /** Names those, each with the cause. */
  missingText: string
  /** Those of `missing` that did not fit into the limit. */
  tooLarge: string[]
}

/** Saves the smallest files first. */
export const saveFiles = async (
  session: SyncSession,
  files: ReadonlyMap<string, Signature>,
  folder: string,
  limitBytes: number,
): Promise<SavedFiles> => {
  const fitting = new Map<string, Signature>()
  let bytes = 0
  for (const [path, signature] of [...files].toSorted(([, a], [, b]) => sizeOf(a) - sizeOf(b))) {
    bytes += sizeOf(signature)
    if (bytes <= limitBytes) fitting.set(path, signature)
  }
  const { hashes, problem } = await readLatest(session, fitting, writerInto(folder))
  const whyNot = (path: string): string =>
    fitting.has(path) ? (problem ?? 'not a regular file') : `above the limit of ${byteSize(limitBytes)}`
  const missing = [...files.keys()].filter((path) => !hashes.has(path))
  const tooLarge = missing.filter((path) => !fitting.has(path))
  const names = someOf(missing.map((path) => `${path} (${whyNot(path)})`))
  const uncopied = { missing, missingText: names, tooLarge }
  if (missing.length > 0 && hashes.size === 0) return { ...uncopied, text: `No copy was saved of ${names}` }
  return { ...uncopied, text: `A copy is saved for a week in ${folder}${missing.length === 0 ? '' : `, except of ${names}`}` }
}
