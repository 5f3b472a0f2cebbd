/** One command in a lease's box, step by step. The lease is renewed throughout, and what becomes of it is the caller's decision. */
import { replaceDetached } from '../../box/detached/replace.ts'
import { hasCode } from '../../box/errors.ts'
import { restoreIdleTimeout } from '../../box/idle-timeout.ts'
import { programName, recordRun } from '../../box/lease/record-run.ts'
import type { SyncOptions } from '../../box/transfer/sync-options.ts'
import { messageOf } from '../../client/errors.ts'
import type { Purpose } from '../../model/repo/producing.ts'
import type { LeaseHandle } from '../handle.ts'
import type { BoxUse, Refused } from '../use.ts'
import { attach } from './attach.ts'
import type { PrepareOptions, RunOptions } from './options.ts'
import { prepare, prepareAttached } from './prepare.ts'
import { finish, type RunResult } from './finish.ts'
import { returnEdits, returnResults, type SyncedBack } from './return.ts'
import { start } from './start.ts'
import { supervise } from './supervise.ts'

export type { PrepareOptions, RunOptions, RunResult }

const endUse = async (handle: LeaseHandle, use: BoxUse): Promise<void> => {
  await use.end()
  handle.lease = await restoreIdleTimeout(handle.holder, handle.lease)
}

/** @throws only before the command starts: a BoxError, or the reason of `signal` */
export const runInBox = async (handle: LeaseHandle, options: RunOptions): Promise<RunResult | Refused> => {
  const acquired = await handle.acquire({ ...options, as: 'command' })
  if (acquired.kind === 'refused') return acquired
  const { use } = acquired
  try {
    const started = await use.call(options.signal, async (signal) => {
      const prepared = await prepareAttached(handle, use.connection, { ...options, signal })
      const attachments = await attach(handle, use, prepared, options)
      return start(handle, use.connection, { ...prepared, attachments }, options, signal)
    })
    try {
      const supervised = await supervise(handle, use, started, options)
      const returned = await returnResults(handle, use.connection, started, supervised.end, options)
      return await finish(handle, started, supervised, returned, options)
    } finally {
      started.close()
    }
  } finally {
    await endUse(handle, use)
  }
}

/** Brings back the edits of earlier runs, and sends nothing. */
export const syncBackOnly = async (handle: LeaseHandle, options: PrepareOptions & { sync: SyncOptions }): Promise<SyncedBack> => {
  const use = await handle.use({ ...options, as: 'command' })
  try {
    return await returnEdits(handle, use.connection, { by: { kind: 'fetch' }, sync: options.sync, signal: options.signal })
  } finally {
    await endUse(handle, use)
  }
}

export interface Detached {
  kind: 'detached'
  subfolder: string
  /** Why it is unknown whether the command started. */
  unconfirmed: string | null
}

/** Like `runInBox`, but returns once the command runs. @throws if it did not start */
export const detachInBox = async (
  handle: LeaseHandle,
  options: PrepareOptions & { ifRunning: 'fail' | 'replace'; purpose?: Purpose },
): Promise<Detached | Refused> => {
  const { holder } = handle
  const acquired = await handle.acquire({ ...options, as: 'command' })
  if (acquired.kind === 'refused') return acquired
  const { use } = acquired
  const starting = use.call(options.signal, async (signal): Promise<Detached> => {
    const { subfolder, variables, tree } = await prepare(handle, use.connection, { ...options, signal })
    await tree?.repeatNewFiles?.()
    const isSynced = tree?.record?.spared.length === 0
    try {
      await replaceDetached(holder, use.connection, { ...options, isNew: handle.isOwn, isSynced, subfolder, variables, signal })
    } catch (error) {
      if (hasCode(error, 'connection_lost')) return { kind: 'detached', subfolder, unconfirmed: messageOf(error) }
      throw error
    } finally {
      await tree?.release()
    }
    await recordRun(holder, handle.lease.id, { program: programName(options.words), job: options.job })
    return { kind: 'detached', subfolder, unconfirmed: null }
  })
  try {
    return await starting
  } finally {
    await use.end()
  }
}
