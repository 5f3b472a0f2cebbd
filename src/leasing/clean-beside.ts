/** The automatic cleanup that follows a request for a box in direct mode. Its failures must not lose the new lease. */
import type { LeaseRequest } from '../client/create.ts'
import { messageOf } from '../client/errors.ts'
import { overdueCommand } from '../model/direct/overdue.ts'
import type { Holder } from './holder.ts'
import { autoCleanupMs } from './session.ts'

/** Restarts the wait of an expired box that the user is about to be told of. Never throws. */
export const noteReported = async ({ direct, reporter }: Holder, leaseID: string): Promise<void> => {
  await direct
    ?.markReported(leaseID)
    .catch((error: unknown) => reporter.warn(`could not postpone the deletion of ${leaseID}: ${messageOf(error)}`))
}

/** Never throws. @param spared the leases that this cleanup skips */
export const cleanBeside = async (holder: Holder, request: LeaseRequest, spared: readonly string[]): Promise<void> => {
  const graceMs = autoCleanupMs(holder)
  if (graceMs !== null) await holder.direct?.cleanBeside(request, { graceMs, spared }, (line) => holder.reporter.info(line)).catch(() => {})
}

/** Reports the overdue boxes that the cleanup of this backend leaves. Never throws. */
export const reportOverdue = async (holder: Holder, backend: string): Promise<void> => {
  const expired = await holder.direct?.expiredBoxes(autoCleanupMs(holder), backend).catch(() => null)
  if (!expired?.overdue.length) return
  holder.notify({ code: 'expired_boxes', count: expired.overdue.length, command: overdueCommand(expired) })
}
