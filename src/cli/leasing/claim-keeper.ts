/** The claims of a command's session. */
import { type ClaimKeeper, openClaimKeeper } from '../../leasing/claims.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { Cli } from '../support/cli.ts'
import type { Session } from '../../leasing/session.ts'

export const keepClaims = (cli: Cli, { settings, client }: Session): ClaimKeeper =>
  openClaimKeeper({ client, data: settings.data, folder: cli.io.folder, reporter: cli, now: cli.io.now })

/** Drops the claims of those leases that are gone for good; looks only at leases that have a claim file. */
export const settleAll = async (keeper: ClaimKeeper, leases: readonly LeaseView[]): Promise<void> => {
  let claimed: Set<string>
  try {
    claimed = new Set(keeper.store.ids())
  } catch {
    return
  }
  for (const lease of leases) if (claimed.has(lease.id)) await keeper.settle(lease)
}
