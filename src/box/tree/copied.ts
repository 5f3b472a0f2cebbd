/** Records the files that `cp` put into a box's tree, so that `--sync-back` does not take them for a command's results. */
import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { repositoryRoot } from '../../lib/git-root.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { isProcessBox } from '../transport.ts'
import { isTreePath } from './box-list.ts'
import { pairingOf } from './pairing.ts'
import { readRecord, withLock, writeRecord } from './record.ts'

/** Every sync reads the record. */
const mostFiles = 2000
const lockMs = 2000

/** Errors are ignored, because they only cost a needless warning. @param sizes by absolute path in the box */
export const noteCopied = async (context: BoxContext, connection: Connection, sizes: ReadonlyMap<string, number>): Promise<void> => {
  const { access } = connection
  if (isProcessBox(access) || !('folder' in access) || !existsSync(join(repositoryRoot(context.folder), '.git'))) return
  const files = Array.from(sizes, ([path, size]): [string, number] => [posix.relative(access.folder, path), size])
  const inTree = files.filter(([path]) => isTreePath(path))
  if (inTree.length === 0) return
  const pairing = pairingOf(context, connection)
  const write = (): Promise<void> => {
    const record = readRecord(pairing.record, pairing.earlierRecord)
    record.copiedFiles = [...new Map([...record.copiedFiles, ...inTree])].slice(-mostFiles)
    return Promise.resolve(writeRecord(pairing.record, record))
  }
  await withLock(pairing.record, AbortSignal.timeout(lockMs), () => {}, write).catch(() => {})
}
