/** A run with `--sync-back` has its checkout's return lock from its sync until its edits are home. A suspended client keeps it. */
import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { isFileLocked, tryFileLock } from '../../store/claim-lock.ts'
import { withLock } from './record.ts'
import type { Pairing } from './turn.ts'

const pollMs = 100

/** @param record the file of the checkout's sync record */
export const isReturning = (record: string): Promise<boolean> => isFileLocked(`${record}.returning.lock`)

/** Call it in the checkout's turn, after `isReturning`. @returns a function that unlocks it, once */
export const lockReturn = async (record: string, program: string): Promise<() => void> => {
  writeFileSync(`${record}.returning`, `${program}, process ${process.pid}`)
  for (;;) {
    const unlock = await tryFileLock(`${record}.returning.lock`)
    if (unlock !== null) return unlock
    // A waiting client is testing the lock.
    await sleep(5)
  }
}

export const waitForReturn = async (
  { record, info, partial }: Pick<Pairing, 'record' | 'info' | 'partial'>,
  signal: AbortSignal,
): Promise<void> => {
  const name = readFileSync(`${record}.returning`, 'utf8')
  const advice = partial ? '' : '; a run with --no-sync does not wait'
  info(`waiting for the running --sync-back of this checkout (${name})${advice}`)
  while (await isReturning(record)) await sleep(pollMs, undefined, { signal })
}

/**
 * Covers a sync with its install, the sync of a `--sync-back`, and a fetch. A second sync would undo the install's changes, and a return
 * would take them for edits.
 */
export const withInstallLock = <T>({ record, info }: Pairing, signal: AbortSignal, work: () => Promise<T>): Promise<T> =>
  withLock(`${record}.install`, signal, () => info('waiting for another sync or install of this lease'), work)
