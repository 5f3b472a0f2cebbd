/** A lease on the sshd of `sshd.ts`, with a fake coordinator. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { openClaims } from '../../../src/store/claims.ts'
import { leaseView, startCoordinator } from '../coordinator.ts'
import { boxAt } from './box.ts'
import { startSshBox } from './sshd.ts'

export const startSshLease = async (root, shape) => {
  const key = sshKeyPair(Buffer.alloc(32, 1))
  const [ssh, coordinator, lease] = [
    await startSshBox(root, key.publicKey, shape),
    await startCoordinator(),
    leaseView({ provider: 'aws' }),
  ]
  coordinator.leases.set(lease.id, lease)
  coordinator.override = ({ path }) => (path.endsWith('/access') ? { status: 200, body: { access: ssh.access } } : null)
  /** Another machine: its own data folder and repository. */
  const machine = (name) => {
    const data = join(root, name)
    const files = openClaims(data).privateFiles(lease.id)
    mkdirSync(files.folder, { recursive: true, mode: 0o700 })
    writeFileSync(files.sshKey, key.privateKey, { mode: 0o600 })
    return boxAt(data, lease.id, { LEASEHOLD_URL: coordinator.url, LEASEHOLD_TOKEN: 'token', LEASEHOLD_DATA: data })
  }
  return { ssh, coordinator, machine, close: () => Promise.all([ssh.close(), coordinator.close()]) }
}
