/** Ends an attached command in time to save the results that its lease's TTL would delete. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from '../../box/command.ts'
import { getLease } from '../../box/lease/get.ts'
import { unlessAborted } from '../../lib/deadline.ts'
import { collectionTime } from '../../model/lease/collection.ts'
import { keepsFiles } from '../../model/lease/stopped.ts'
import { isHeld } from '../explanation.ts'
import type { LeaseHandle } from '../handle.ts'
import { isCi } from '../settings/load.ts'

const pollMs = 500
const readMs = 3000

/** A process box writes to the caller's folder. Without a coordinator the TTL only stops a Docker box, but CI discards it with the runner. */
export const losesFilesAtTtl = ({ lease, holder }: LeaseHandle): boolean =>
  lease.provider !== 'process' && (!holder.direct || !keepsFiles(lease) || isCi(holder.environment))

/** Another command may have extended the lease, or added or lifted a hold. If that cannot be read, the last answer applies. */
const isReprieved = async (handle: LeaseHandle): Promise<boolean> => {
  const { holder } = handle
  const { id } = handle.lease
  const latest = await getLease(holder.client, id, undefined, AbortSignal.timeout(readMs)).catch(() => handle.lease)
  handle.lease = latest.ttlSeconds > handle.lease.ttlSeconds ? latest : { ...handle.lease, held: latest.held === true }
  if (latest.held) return true
  // Only the provider shows a keep label.
  return unlessAborted(isHeld(holder, id, handle.endsAt()), AbortSignal.timeout(readMs)).catch(() => false)
}

/** @returns a function that gives the time at which the command will be ended, in ms */
export const endBeforeTtl = (handle: LeaseHandle, command: Command): (() => number) => {
  const startedAt = Date.now()
  const endTime = (): number => collectionTime({ endsAt: handle.endsAt(), ttlMs: handle.lease.ttlSeconds * 1000, startedAt })
  const isDue = (): boolean => Date.now() >= endTime() && Date.now() < handle.endsAt() && handle.endsByItself()
  const ended = new AbortController()
  void command.result.then(() => ended.abort())
  const follow = async (): Promise<void> => {
    do await sleep(pollMs, undefined, { signal: ended.signal })
    while (!isDue() || (await isReprieved(handle)) || !isDue())
    command.endForTtl()
  }
  follow().catch(() => {})
  return endTime
}
