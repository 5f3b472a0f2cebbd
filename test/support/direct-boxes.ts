/** Direct boxes, asked for straight from a provider. Their clock is years from this machine's: a guard must go by the time that it is told. */
import { guardScript } from '../../src/guard/script.ts'
import { type MovingFacts, directLabels, movingLabels } from '../../src/model/direct/labels.ts'
import type { CreateRequest, FoundResource, Provider, RelabelOutcome, ResourceIdentity } from '../../src/providers/contract.ts'
import { context, createRequest, created } from '../conformance/request.ts'

export const bornMs = 1_500_000_000_000
export const facts: MovingFacts = {
  state: 'ready',
  keep: false,
  createdAt: bornMs,
  lastTouchedAt: bornMs,
  ttlSeconds: 3600,
  idleSeconds: 600,
}
export const expiryMs = bornMs + 600_000

export const directBoxes = ({ provider, config }: { provider: Provider; config: Record<string, unknown> }) => {
  const request = (changes: Partial<MovingFacts> = {}, nowMs = bornMs): CreateRequest =>
    createRequest(provider, config, {
      labels: directLabels(
        { ...facts, ...changes, leaseId: 'lh_0123456789ab', slug: 'calm-otter', provider: provider.name },
        { team: 'web' },
      ),
      direct: { guard: guardScript, nowMs },
      // Over at once, if it counted.
      maximumLifetimeSeconds: 1,
    })
  return {
    request,
    make: async (asked = request()): Promise<ResourceIdentity> => created(await provider.create(asked, context(60_000))),
    async read(resource: ResourceIdentity): Promise<FoundResource> {
      const outcome = await provider.read(resource, config, context())
      if (outcome.kind !== 'present') throw new Error(`not present: ${JSON.stringify(outcome)}`)
      return outcome.found
    },
    move(resource: ResourceIdentity, changes: Partial<MovingFacts>, nowMs = bornMs, call = context()): Promise<RelabelOutcome> {
      if (!provider.relabel) throw new Error(`${provider.name} has no direct boxes`)
      return provider.relabel(resource, { labels: movingLabels({ ...facts, ...changes }), nowMs }, config, call)
    },
  }
}
export type DirectBoxes = ReturnType<typeof directBoxes>
