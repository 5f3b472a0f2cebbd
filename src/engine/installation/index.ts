import { letterFirst, secret } from '../../lib/ids.ts'
import { freshKey } from '../identity/keyring.ts'
import type { InstallationId } from '../../model/ids.ts'
import { ensureInstallation, lockInstallation, type InstallationRow } from '../../store/installation.ts'
import { addKey, currentKey } from '../../store/keys.ts'
import type { Store } from '../../store/store.ts'

/**
 * Reads the database's installation, or creates it. It is available before the engine starts, because some providers need it to recognize
 * their resources.
 */
export const installationOf = (store: Store): Promise<InstallationRow> => {
  const fresh = { installation_id: letterFirst(8) as InstallationId, secret: secret('') }
  return store.write(async (tx) => {
    await ensureInstallation(tx, fresh)
    // The lock makes replicas that start together create only one key.
    const row = await lockInstallation(tx)
    if (!(await currentKey(tx))) await addKey(tx, freshKey())
    return row
  })
}
