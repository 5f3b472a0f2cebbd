/** A fake Hetzner project whose resources are saved with a fixture. */
import { startHetzner } from '../support/hetzner/server.ts'

const kinds = ['servers', 'primary_ips', 'ssh_keys', 'firewalls']

/** Points this process's Hetzner variables at the fake until `close`. */
export const openCloud = async (saved = {}) => {
  const { fake, env, stop } = await startHetzner()
  for (const kind of kinds) for (const item of saved[kind] ?? []) fake[kind].set(item.id, item)
  Object.assign(process.env, env)
  return {
    fake,
    resources: () => Object.fromEntries(kinds.map((kind) => [kind, [...fake[kind].values()]])),
    close: async () => {
      for (const name of Object.keys(env)) delete process.env[name]
      await stop()
    },
  }
}
