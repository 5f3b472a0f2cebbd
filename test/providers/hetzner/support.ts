/** The `hetzner` provider on a new fake project. */
import { onTestFinished, vi } from 'vitest'
import { context, createRequest, created } from '../../../src/plugin/conformance/request.ts'
import { createHetznerProvider } from '../../../src/providers/hetzner/index.ts'
import { startHetzner } from '../../support/hetzner/server.ts'

export const hetznerWorld = async (settings = {}) => {
  const cloud = await startHetzner()
  onTestFinished(cloud.stop)
  for (const [name, value] of Object.entries(cloud.env)) vi.stubEnv(name, value)
  const provider = createHetznerProvider()
  const config = provider.parseConfig({ ...cloud.settings, ...settings })
  const { scope } = await provider.scope(config, { ...context(), isNewBackend: true })
  const create = (changes = {}) => provider.create(createRequest(provider, config, changes), context())
  return Object.assign(cloud, {
    provider,
    config,
    scope,
    create,
    make: async (changes = {}) => created(await create(changes)),
    read: (resource) => provider.read(resource, config, context()),
    serverOf: ({ nativeId }) => cloud.fake.servers.get(Number(nativeId.replace('server-', ''))),
  })
}
