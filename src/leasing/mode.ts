/** What a caller is told about its mode, so that commands need not ask which one it is. */
import { hasEnded } from '../client/leases.ts'
import { isDirectClaim } from '../model/direct/claim-file.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { Holder } from './holder.ts'
import { autoCleanupMs } from './session.ts'

/** @param isChosen the caller asked for direct mode */
export const reportMode = ({ direct, settings, reporter }: Holder, { isChosen }: { isChosen: boolean }): void => {
  if (!direct) return
  const { token, url } = settings
  if (token.value === null || isChosen || url.value === 'none') return reporter.info('running in direct mode (no coordinator)')
  reporter.warn(
    `running from this machine in direct mode: a token is set (${token.origin}), but no coordinator is; set LEASEHOLD_URL, or pass --direct`,
  )
}

/** What a list of leases does not show, and the user may have to delete. */
export const listReminder = async (holder: Holder): Promise<string | null> => {
  const { direct, claims } = holder
  if (!direct) return claims.list().claims.some(isDirectClaim) ? 'this machine also has direct leases: "leasehold list --direct"' : null
  const expired = await direct.countExpired(autoCleanupMs(holder))
  return expired > 0 ? 'some leases have expired; delete them with "leasehold cleanup"' : null
}

export type Collector = 'coordinator' | 'cleanup'

/** What deletes an expired box, and finishes an interrupted deletion: the coordinator, or the user's next `leasehold cleanup`. */
export const collectorOf = ({ direct }: Pick<Holder, 'direct'>): Collector => (direct ? 'cleanup' : 'coordinator')

/** Without a coordinator, a kept lease never expires. */
export const isEndless = ({ direct }: Pick<Holder, 'direct'>, lease: LeaseView): boolean =>
  direct !== undefined && lease.keep && !hasEnded(lease)
