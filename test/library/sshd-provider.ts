/** A provider package whose machines are simulated, and are all entered through one real sshd. Only the newest one accepts a login. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { providerRegistry } from '../../src/providers/registry.ts'

const load = async (options) => {
  const simulated = await providerRegistry.find(({ name }) => name === 'simulated').load(options)
  const file = (name) => join(options.dataFolder, name)
  const located = (found) => ({ ...found, address: JSON.parse(readFileSync(file('address.json'), 'utf8')) })
  return {
    ...simulated,
    name: 'sshd',
    ssh: true,
    access: undefined,
    async create(request, call) {
      writeFileSync(file('host'), request.ssh.hostKey.privateKey)
      writeFileSync(file('host.pub'), request.ssh.hostKey.publicKey)
      writeFileSync(file('authorized'), request.ssh.authorizedKey)
      return { ...(await simulated.create(request, call)), ready: false }
    },
    async read(...words) {
      const outcome = await simulated.read(...words)
      return outcome.found ? { ...outcome, found: located(outcome.found) } : outcome
    },
  }
}

export default { contractVersion: 1, name: 'sshd', load }
