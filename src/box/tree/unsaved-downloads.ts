/** A sync copies the files of a failed download before it replaces them, because a later `cp` would bring the synced version. */
import { posix } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import type { Signature } from '../../model/repo/sync.ts'
import { leftAfterCopy, pathsToDownload } from '../../model/repo/unsaved.ts'
import { newBackupFolder } from '../../store/rescued.ts'
import { isInDownload } from '../transfer/paths.ts'
import { defaultLimitBytes } from '../transfer/sync-options.ts'
import { findAbandoned } from './abandoned.ts'
import { saveFiles } from './save-files.ts'
import type { Turn } from './turn.ts'
import { copyUnsavedAdvice } from './unsaved-edits.ts'

const fromRoot = (path: string): string => posix.resolve('/', path)

/** These files are now on this computer, so they are no longer unsaved downloads. */
export const settleDownloads = async ({ pairing }: Turn, paths: readonly string[]): Promise<void> => {
  const copied = new Set(paths.map(fromRoot))
  const wasCopied = (path: string): boolean => copied.has(fromRoot(path))
  for (const entry of await pairing.unsaved.abandoned())
    if (entry.result.kind === 'download') pairing.unsaved.update(entry, leftAfterCopy(entry.result, wasCopied))
}

/** @param archive where the box will keep the edited files. It becomes an unsaved result if one of them cannot be copied. */
export const copyFailedDownloads = async (turn: Turn, edited: readonly [string, Signature][], archive: string): Promise<void> => {
  const { session, pairing } = turn
  const entries = (await pairing.unsaved.abandoned()).filter(({ result }) => result.kind === 'download')
  const sources = entries.flatMap(({ result }) => pathsToDownload(result))
  const files = new Map(edited.filter(([path]) => sources.some((source) => isInDownload(fromRoot(path), fromRoot(source)))))
  if (files.size === 0) return
  const folder = newBackupFolder(pairing.keeping.backups)
  const { text, missing } = await saveFiles(session, files, folder, pairing.limitBytes ?? defaultLimitBytes)
  const sentences = [`this sync replaces results that a download did not save: ${someOf([...files.keys()])}`, text]
  if (missing.length > 0) {
    pairing.unsaved.add({ kind: 'download', paths: [archive] })
    sentences.push(copyUnsavedAdvice(pairing.slug, [archive]))
  }
  pairing.warn(sentences.join('. '))
  // A command whose client has died may write its result again.
  if ((await findAbandoned(turn)).length > 0) return
  const copied = [...files.keys()].filter((path) => !missing.includes(path))
  await settleDownloads(turn, copied)
}
