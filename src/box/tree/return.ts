/** Brings a box's edits to the caller's checkout, and reports them. A run, a fetch, `--id` and the library all use this. */
import { messageOf } from '../../client/errors.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { hasCode } from '../errors.ts'
import { returnedText } from '../transfer/report.ts'
import { defaultLimitBytes, type SyncOptions } from '../transfer/sync-options.ts'
import { readWorkTree } from '../transfer/work-tree.ts'
import { isProcessBox } from '../transport.ts'
import { pairingOf, protectionOf } from './pairing.ts'
import { readRecord } from './record.ts'
import { nothingReturned, type Returned } from './return-files.ts'
import type { Run } from './session.ts'
import { syncBackTree, type SyncBackOptions } from './sync-back.ts'

export interface ReturnOptions extends Pick<SyncBackOptions, 'by' | 'wasAlone'> {
  sync: SyncOptions
  signal: AbortSignal
}

/** A process box already edits the checkout. */
export const syncBack = async (
  context: BoxContext,
  connection: Connection,
  { sync, signal, ...more }: ReturnOptions,
): Promise<Returned | { refusal: string }> => {
  if (isProcessBox(connection.access)) return nothingReturned()
  const options: SyncBackOptions = {
    ...more,
    ...protectionOf(context, connection.lease),
    limitBytes: sync.limitBytes ?? defaultLimitBytes,
    readTree: (excludes) => readWorkTree(context, Infinity, [...excludes, ...(sync.excludes ?? [])]),
  }
  const returning = connection.retrying(signal, (shell) => syncBackTree(shell, pairingOf(context, connection), options))
  const returned = await context.reporter.during('download', returning)
  if ('refusal' in returned) return returned
  const text = returnedText(returned, more.by.kind === 'before-run' ? 'earlier edit' : 'file')
  if (text !== null) context.reporter.info(text)
  for (const warning of returned.warnings) context.reporter.warn(warning, 'transfer')
  return returned
}

export const retryAdvice = (lease: string): string => `Retry with "leasehold run --id ${lease} --sync-back"`

/** Edits that may be another checkout's stay in the box, where the sync archives those that it replaces. */
export const returnEarlierEdits = async (
  context: BoxContext,
  connection: Connection,
  { run, ...options }: Omit<ReturnOptions, 'by'> & { run: Run },
): Promise<void> => {
  const { record, slug } = pairingOf(context, connection)
  if (readRecord(record).history.length === 0) return
  let next = `${retryAdvice(slug)}, or send`
  try {
    const returned = await syncBack(context, connection, { ...options, by: { kind: 'before-run', run } })
    if ('isFinal' in returned && returned.isFinal) next = 'Then send'
    if ('refusal' in returned) context.reporter.info(`earlier edits in the box were not synced back: ${returned.refusal}`)
    else if (returned.conflicts.length > 0) throw new Error(returned.summary)
  } catch (error) {
    if (hasCode(error, 'invalid_input', 'box_dead', 'login_failed', 'setup_failed', 'sync_failed')) throw error
    const why =
      `the box's earlier edits could not be synced back: ${messageOf(error)}. ${next} ` +
      "your files over the box's by adding --no-sync-back --sync to your command"
    throw new Error(why, { cause: error })
  }
}
