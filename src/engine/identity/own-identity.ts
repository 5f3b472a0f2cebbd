/** The installation's identity and history, as needed to classify listed resources. */
import type { OwnIdentity } from '../../model/sweep/own-identity.ts'
import { readInstallation } from '../../store/installation.ts'
import type { Session } from '../../store/store.ts'
import { readVerifier } from './keyring.ts'

/** Read this after a listing, so that it includes every epoch of this installation that the listing can show. */
export const readOwnIdentity = async (session: Session, installation: string, writesMac: boolean): Promise<OwnIdentity> => {
  const row = await readInstallation(session)
  const { verifyMac, since } = await readVerifier(session, installation)
  return {
    former: JSON.parse(row?.former ?? '[]') as string[],
    heldSince: row?.held_since ?? 0,
    epoch: row?.epoch ?? 0,
    adoptedAt: row?.adopted_at ?? null,
    macSince: writesMac ? since : null,
    verifyMac,
  }
}
