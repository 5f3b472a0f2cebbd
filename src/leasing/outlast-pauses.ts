/** Keeps a box with unsaved results until its TTL. */
import { raiseIdleTimeout } from '../box/idle-timeout.ts'
import { keepsFiles } from '../model/lease/stopped.ts'
import type { LeaseHandle } from './handle.ts'
import { isCi } from './settings/load.ts'

/** Never throws. In CI no client comes back for the results, and an idle timeout that the caller chose stays. */
export const outlastPauses = async (handle: LeaseHandle, chosenIdleSeconds?: number): Promise<void> => {
  const { holder, lease } = handle
  if (isCi(holder.environment) || chosenIdleSeconds !== undefined || handle.endsAt() <= Date.now()) return
  // A direct Docker or process box only stops at its idle timeout.
  if (holder.direct && keepsFiles(lease)) return
  handle.lease = await raiseIdleTimeout(holder, lease)
}
