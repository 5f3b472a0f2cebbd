/** Finds the work in a box that a sync would replace, and plans its archive. */
import { someOf } from '../../lib/counted.ts'
import { shellWord } from '../../lib/shell-variables.ts'
import { archiveLimits, archivesToDelete } from '../../model/repo/archives.ts'
import { compareFile } from '../../model/repo/compare.ts'
import { type Signature, sizeOf, type SyncSteps } from '../../model/repo/sync.ts'
import { unsavedPaths } from '../../model/repo/unsaved.ts'
import { hashOf } from '../transfer/archive.ts'
import { byteSize, sourceOf, type WorkTree } from '../transfer/work-tree.ts'
import { stateFolder } from './box-list.ts'
import { commitsInBox, fetchCommand } from './commits.ts'
import { newCopyFolder } from './copy-advice.ts'
import { listFolders, readFiles } from './read-box.ts'
import type { SyncRecord } from './record.ts'
import type { SyncSession } from './session.ts'
import type { Turn } from './turn.ts'
import type { Update } from './update.ts'

export interface BoxEdits {
  edited: string[]
  /** Sent files that were deleted in the box, and are sent again. */
  deleted: string[]
  /** Files that are as the install left them. */
  installed: string[]
  hasCommits: boolean
}

const isGitFile = (path: string): boolean => path.startsWith('.git/')

/** The box's files that have the size of the sent or the local one. A file of another size is an edit, and need not be read. */
export const possibleEquals = (tree: WorkTree, sent: SyncRecord['sent'], files: readonly [string, Signature][]): [string, Signature][] => {
  const sizesOf = (path: string): unknown[] => [tree.files.get(path)?.size, sizeOf(sent.get(path)?.signature ?? '')]
  return files.filter(([path, signature]) => sizesOf(path).includes(sizeOf(signature)))
}

export const findBoxEdits = async (session: SyncSession, tree: WorkTree, record: SyncRecord, steps: SyncSteps): Promise<BoxEdits> => {
  const { sent, savedCommits } = record
  const existing = [...steps.replaced].filter((entry): entry is [string, Signature] => entry[1] !== null)
  const suspects = existing.filter(([path, signature]) => !isGitFile(path) && signature !== sent.get(path)?.signature)
  const { hashes } = await readFiles(session, possibleEquals(tree, sent, suspects))
  const isEdited = (path: string): boolean => {
    const local = tree.files.has(path) ? hashOf(sourceOf(tree, path)) : null
    return ['box', 'both'].includes(compareFile({ sent: sent.get(path)?.hash ?? null, box: hashes.get(path) ?? '', local }))
  }
  // Every `git status` in the box rewrites the index.
  const changesRepository = existing.some(([path]) => isGitFile(path) && path !== '.git/index')
  const commits = changesRepository ? await commitsInBox(session, tree, '.git', sent) : []
  const isInstalled = ([path, signature]: [string, Signature]): boolean =>
    sent.get(path)?.installed !== undefined && signature === sent.get(path)?.signature
  return {
    edited: suspects.map(([path]) => path).filter(isEdited),
    deleted: steps.send.filter((path) => !isGitFile(path) && sent.get(path)?.signature && !steps.replaced.get(path)),
    installed: existing.filter(isInstalled).map(([path]) => path),
    hasCommits: commits.some((id) => !savedCommits.includes(id)),
  }
}

const syncBackHint = ". To bring a command's edits home, run it with --sync-back"

const archivePath = (number: number): string => `${stateFolder}/replaced-${number}.tar`

/** The install's changes are archived too, because another command may have made some of them at the same time. */
export const planArchive = async (
  { session, pairing: { slug, unsaved } }: Turn,
  { edited, deleted, installed, hasCommits }: BoxEdits,
  { replaced }: SyncSteps,
): Promise<{ save?: Update['save']; discard: string[]; warnings: string[]; notes: string[] }> => {
  const restored = `the sync restored files that were deleted in the box: ${someOf(deleted)}${edited.length === 0 ? syncBackHint : ''}`
  const warnings = deleted.length === 0 ? [] : [restored]
  const paths = [...edited, ...installed, ...(hasCommits ? ['.git'] : [])]
  if (paths.length === 0) return { discard: [], warnings, notes: [] }
  const { found, problem } = await listFolders(session, [stateFolder])
  if (problem !== null) throw new Error(`the edits in the box could not be saved, so nothing was changed: ${problem}`)
  const needed = new Set(unsaved.list().flatMap(({ result }) => unsavedPaths(result)))
  const existing = [...found].flatMap(([path, signature]) => {
    const number = Number(/replaced-(\d{1,9})\.tar$/.exec(path)?.[1])
    return Number.isNaN(number) ? [] : [{ number, bytes: sizeOf(signature), isUnsaved: needed.has(path) }]
  })
  const number = Math.max(0, ...existing.map((one) => one.number)) + 1
  const archive = archivePath(number)
  const bytes = paths.reduce((sum, path) => sum + (sizeOf(replaced.get(path) ?? '') || 0), 0)
  const discard = archivesToDelete(existing, bytes).map((one) => archivePath(one.number))
  const folder = shellWord(newCopyFolder(slug))
  const get = `leasehold cp ${slug}:${archive} ${folder}/ && tar -xf ${folder}/replaced-${number}.tar -C ${folder}`
  if (edited.length > 0)
    warnings.push(`the sync replaced edits that were made in the box: ${someOf(edited)}. Get them with "${get}"${syncBackHint}`)
  if (hasCommits)
    warnings.push(`the sync replaced commits that were made in the box. Get them with "${get} && ${fetchCommand(`${folder}/.git`)}"`)
  if (discard.length > 0)
    warnings.push(
      `deleted ${someOf(discard)}: a box keeps ${archiveLimits.count} archives of replaced edits, up to ${byteSize(archiveLimits.bytes)}`,
    )
  const notes = installed.length === 0 ? [] : [`replaced the install's changes to ${someOf(installed)}; a copy is in ${archive} in the box`]
  return { save: { paths, archive }, discard, warnings, notes }
}
