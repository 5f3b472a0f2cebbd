/** A sync copies the files of a failed download before it replaces them, because a later `cp` would bring the synced version. */
import { posix } from 'node:path'
import { foldersOf, type Signature } from '../../model/repo/sync.ts'
import { pathsToDownload, wholeTree } from '../../model/repo/unsaved.ts'
import { someOf } from '../transfer/report.ts'
import { defaultLimitBytes } from '../transfer/sync-options.ts'
import { newBackupFolder } from './backup.ts'
import { saveFiles } from './save-files.ts'
import type { Turn } from './turn.ts'

/** @param source a path or pattern of a download */
const isInDownload = (file: string, source: string): boolean => {
  const plain = posix.normalize(source).replace(/\/$/, '')
  return [file, ...foldersOf([file]), wholeTree].some((path) => path === plain || posix.matchesGlob(path, plain))
}

export const copyFailedDownloads = async ({ session, pairing }: Turn, edited: readonly [string, Signature][]): Promise<void> => {
  if (edited.length === 0) return
  const sources = (await pairing.unsaved.abandoned()).flatMap(({ result }) => pathsToDownload(result))
  const files = new Map(edited.filter(([path]) => sources.some((source) => isInDownload(path, source))))
  if (files.size === 0) return
  const { text } = await saveFiles(session, files, newBackupFolder(pairing.keeping.backups), pairing.limitBytes ?? defaultLimitBytes)
  pairing.warn(`this sync replaces results that a download did not save: ${someOf([...files.keys()])}. ${text}`)
}
