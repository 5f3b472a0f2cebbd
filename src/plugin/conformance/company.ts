/** Tests of what a company's account needs from a cloud provider. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { context, createRequest, created } from './request.ts'
import type { ConformanceTraits, ConformanceWorld } from './world.ts'

export const companyConformance = (name: string, setup: () => Promise<ConformanceWorld>, traits: ConformanceTraits): void => {
  if (!traits.tags && !traits.retriesReads) return
  describe(`${name}: in a company's account`, () => {
    let world: ConformanceWorld
    beforeEach(async () => void (world = await setup()))
    afterEach(() => world.dispose())

    it.runIf(traits.tags)("writes the backend's tags on every member, and omits the owner on request", async () => {
      const { provider } = world
      const config = provider.parseConfig({ ...world.config, tags: { 'cost-center': '42' }, ownerTag: false })
      const request = createRequest(provider, config, { labels: { leasehold: 'true', owner: 'ann' } })
      const resource = created(await provider.create(request, context()))
      const read = await provider.read(resource, config, context())
      const group = await provider.inspect?.({ ...request, known: [resource] }, config, context())
      const members = [read.kind === 'present' ? read.found : null, ...(group?.kind === 'complete' ? group.members : [])]
      expect(members.map((one) => [one?.labels?.['cost-center'], one?.labels?.['owner']])).toEqual(members.map(() => ['42', undefined]))
    })

    it.runIf(traits.tags)('refuses a tag that Leasehold writes, and warns of one that acts as a keep label', async () => {
      const { provider, config } = world
      for (const key of ['leasehold_ref', 'keep']) expect(() => provider.parseConfig({ ...config, tags: { [key]: 'x' } })).toThrow(key)
      const checks = await provider.doctor({ ...config, tags: { 'do-not-delete': 'yes' } }, context())
      expect(checks.filter(({ message }) => message.includes('do-not-delete'))).toMatchObject([{ level: 'warning' }])
    })

    it.runIf(traits.retriesReads)('retries a read after a server error', async () => {
      const { provider, config } = world
      const resource = created(await provider.create(createRequest(provider, config), context()))
      world.failOnce?.()
      expect((await provider.read(resource, config, context())).kind).toBe('present')
    })
  })
}
