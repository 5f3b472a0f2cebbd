/** A box that has stopped: a new command starts it again, and a copy reads it as it is. */
import { BoxError } from '../box/errors.ts'
import type { LeaseRequest } from '../client/create.ts'
import { ApiError } from '../client/errors.ts'
import { beat } from '../client/heartbeat.ts'
import { type CallOptions, patiently } from '../client/index.ts'
import { leasePath } from '../client/leases.ts'
import { defaultIdleSeconds, defaultTtlSeconds, normaliseSeconds } from '../model/lease/clocks.ts'
import { copyAdvice, keepsFiles, notStarted, type Stopped, stoppedOf } from '../model/lease/stopped.ts'
import type { Access, AccessAnswer, LeaseView } from '../model/wire/index.ts'
import { type Holder, markInUse } from './holder.ts'
import { keepRenewing } from './renew.ts'
import { autoCleanupOf } from './session.ts'

/** Null for a refusal, which the caller's next request reports. */
const askAccess = ({ client }: Holder, { id }: LeaseView, options: CallOptions): Promise<AccessAnswer | null> =>
  client.get<AccessAnswer>(`${leasePath(id)}/access`, { ...patiently, deadlineMs: 60_000, ...options }).catch((error: unknown) => {
    if (error instanceof ApiError) return null
    throw error
  })

const reportStart = async (holder: Holder, lease: LeaseView, stopped: Stopped | null | undefined): Promise<void> => {
  if (stopped?.outcome === 'dead') {
    const files = (await hasStopped(holder, lease)) ? `. ${copyAdvice(lease.id)}` : ''
    throw new BoxError('box_dead', `cannot enter the box of lease ${lease.id} (${lease.slug}): ${stopped.why}${files}`, stopped)
  }
  if (stopped && stopped.outcome !== 'readable') holder.notify({ code: 'box_restarted', lease, start: stopped })
}

/** @throws BoxError box_dead if it stays stopped */
export const startIfStopped = async (
  holder: Holder,
  lease: LeaseView,
  options: { claim?: 'use' | 'reclaim'; signal: AbortSignal },
): Promise<void> => {
  if (lease.provider !== 'docker') return
  const query = { ifStopped: 'start', intent: holder.direct && options.claim }
  await reportStart(holder, lease, (await askAccess(holder, lease, { query, signal: options.signal }))?.stopped)
}

/** Wakes a work tree's expired box, with the request's timers. @throws BoxError box_dead if it stays stopped */
export const wakeIfExpired = async (holder: Holder, lease: LeaseView, request: LeaseRequest, intent: 'use' | 'reclaim'): Promise<void> => {
  const wanted = {
    ttlSeconds: normaliseSeconds('ttlSeconds', request.ttlSeconds, defaultTtlSeconds).seconds,
    idleSeconds: normaliseSeconds('idleTimeoutSeconds', request.idleTimeoutSeconds, defaultIdleSeconds).seconds,
    keep: false,
  }
  const wake = await holder.direct?.wake(lease.id, wanted, { intent, isForCommand: false, autoCleanup: autoCleanupOf(holder) })
  await reportStart(holder, lease, stoppedOf(wake ?? notStarted))
}

/** Whether the box is known to have stopped, with its files still readable. */
export const hasStopped = async (holder: Holder, lease: LeaseView): Promise<boolean> =>
  keepsFiles(lease) && (await askAccess(holder, lease, { query: { ifStopped: 'read' } }))?.stopped?.outcome === 'readable'

/** The box counts as in use meanwhile. @returns false, without calling `read`, unless the box has stopped and still has its files */
export const readIfStopped = async (holder: Holder, lease: LeaseView, read: (access: Access) => Promise<void>): Promise<boolean> => {
  if (!keepsFiles(lease)) return false
  const cleanups = [await markInUse(holder, lease.id, 'run')]
  try {
    const answer = await askAccess(holder, lease, { query: { ifStopped: 'read' } })
    if (!answer?.stopped) return false
    if (answer.stopped.outcome === 'dead')
      throw new BoxError('transfer_failed', `cannot read the box of lease ${lease.id}: ${answer.stopped.why}`)
    // A coordinator does not see the lock. A lease that it no longer renews has a box only because something keeps it.
    const renewed = holder.direct ? null : await beat(holder.client, lease.id, {}, patiently).catch(() => null)
    if (renewed) cleanups.push(keepRenewing(holder, renewed, () => {}).stop)
    await read(answer.access)
    return true
  } finally {
    for (const cleanup of cleanups) cleanup()
  }
}
