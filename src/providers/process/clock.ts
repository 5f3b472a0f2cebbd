/** A box's backstop: a file that its first process reads, and a second file with the sequence number of the last update. */
import { randomBytes } from 'node:crypto'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { RearmContext } from '../contract.ts'
import { deadlineText } from './create.ts'
import { type Box, readSmallFile } from './folder.ts'

/** Missing if the backstop was not moved since the box was created or wiped. */
export const orderFile = 'deadline.order'
const longestOrder = 20

/** 0 if the file is not a valid number. A command in the box can replace it, so it must never block a move or hang the read. */
const orderOf = (folder: string): number => {
  const order = Number(readSmallFile(join(folder, orderFile), longestOrder))
  return Number.isSafeInteger(order) ? order : 0
}

const put = (folder: string, name: string, text: string): void => {
  const fresh = join(folder, `${name}.${randomBytes(4).toString('hex')}`)
  writeFileSync(fresh, text, { mode: 0o600, flag: 'wx' })
  renameSync(fresh, join(folder, name))
}

/**
 * Synchronous, so nothing in this process can run between the lock check, the comparison and the move. @throws if the caller lost its lock,
 * or a higher sequence number was already applied
 */
export const moveClock = (box: Box, lifetimeSeconds: number, { signal, stands, order }: RearmContext): void => {
  const why = (text: string): Error => new Error(`the expiry of ${box.nativeId} was not extended: ${text}`)
  if (signal.aborted || !stands()) throw why('the caller may no longer own the box')
  if (orderOf(box.folder) > order) throw why('it was already set for a later lease')
  put(box.folder, orderFile, String(order))
  put(box.folder, 'deadline', deadlineText(lifetimeSeconds))
}
