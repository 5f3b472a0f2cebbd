import { sql } from 'kysely'
import { expect, it } from 'vitest'
import { createHetznerProvider } from '../../../src/providers/hetzner/index.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { sshPublicKey } from '../azure/support.ts'
import { hetznerWorld } from './support.ts'

it.each(['primary_ips', 'ssh_keys'])('deletes a leftover among %s, but reports one that was created again under its name', async (path) => {
  const { fake, config } = await hetznerWorld()
  const e = await cloudEngine(createHetznerProvider(), 'hz', config, { input: { sshPublicKey } })
  const leases = [await e.lease(), await e.lease()]
  const [leftover, original] = [...fake[path].values()].map((one) => ({ ...one, assignee_id: null }))
  for (const { id } of leases) await e.release(id)
  // As after a create that made no server. An address that has outlived its server would count as saved.
  await e.store.write(({ db }) => sql`update attempts set members = replace(members, '"cascade":true', '"cascade":false')`.execute(db))
  const recreated = { ...original, id: original.id + 1000 }
  for (const one of [leftover, recreated]) fake[path].set(one.id, one)
  // A new provider, because the first one remembers the ids that it deleted.
  e.engine.context.providers.set('hetzner', createHetznerProvider())
  await e.sweep(5)
  expect([...fake[path].keys()]).toEqual([recreated.id])
  expect(await e.findings()).toMatchObject([{ code: 'contradiction' }])
})
