/** Everything that the lease handles of one caller share. */
import type { BoxContext } from '../box/context.ts'
import type { RunKind } from '../store/run-locks.ts'
import { type ClaimKeeper, openClaimKeeper } from './claims.ts'
import type { Notice } from './notices.ts'
import type { Session } from './session.ts'

export interface Holder extends BoxContext, Session {
  keeper: ClaimKeeper
  notify: (notice: Notice) => void
}

export type HolderOptions = Pick<Holder, 'environment' | 'folder' | 'reporter' | 'transport' | 'notify'> & {
  now: () => number
}

export const createHolder = (session: Session, options: HolderOptions): Holder => {
  const keeper = openClaimKeeper({ ...options, client: session.client, data: session.settings.data })
  return { ...session, ...options, keeper, claims: keeper.store }
}

/** Shows other callers with this data folder that the box is in use, until the result is called. */
export const markInUse = async ({ direct, keeper }: Holder, leaseID: string, kind: RunKind): Promise<() => void> => {
  if (direct) return direct.lockRun(leaseID, kind)
  // With a coordinator, a box can be used from a read-only data folder.
  const unlock = await keeper.locked(leaseID, async (file) => file?.lockRun(kind)).catch(() => undefined)
  return unlock ?? ((): void => {})
}
