/** A provider package whose machines are simulated, and are all entered through one real sshd. Only the newest one accepts a login. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { providerRegistry } from '../../src/providers/registry.ts'

/** Signals the processes of the machine behind sshd, as its shutdown would. */
export const signalMachine = (dataFolder, signal) => {
  const attempt = (work) => {
    try {
      return work()
    } catch {
      return false
    }
  }
  const isInside = (pid) => readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(`HOME=${dataFolder}/box-home`)
  const pids = readdirSync('/proc').filter((pid) => attempt(() => isInside(pid)))
  for (const name of ['SIGSTOP', signal, 'SIGCONT']) for (const pid of pids) attempt(() => process.kill(Number(pid), name))
}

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
    refreshAccess: async () => ({ warning: existsSync(file('crashed')) ? 'the machine has stopped' : null }),
    remove(...words) {
      signalMachine(options.dataFolder, 'SIGTERM')
      return simulated.remove(...words)
    },
    async read(...words) {
      const outcome = await simulated.read(...words)
      return outcome.found ? { ...outcome, found: located(outcome.found) } : outcome
    },
  }
}

export default { contractVersion: 1, name: 'sshd', load }
