/** Creates direct boxes through a provider. Their clock is years behind this machine's, because a guard must use the time it is given. */
import { guardScript } from '../../guard/script.ts'
import { type MovingFacts, directLabels, movingLabels } from '../../model/direct/labels.ts'
import type { CallContext, CreateRequest, FoundResource, Provider, RelabelOutcome, ResourceIdentity } from '../../providers/contract.ts'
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

export interface DirectBoxes {
  request: (changes?: Partial<MovingFacts>, nowMs?: number) => CreateRequest
  make: (asked?: CreateRequest) => Promise<ResourceIdentity>
  read: (resource: ResourceIdentity) => Promise<FoundResource>
  move: (resource: ResourceIdentity, changes: Partial<MovingFacts>, nowMs?: number, call?: CallContext) => Promise<RelabelOutcome>
}

export const directBoxes = ({ provider, config }: { provider: Provider; config: Record<string, unknown> }): DirectBoxes => {
  const request = (changes: Partial<MovingFacts> = {}, nowMs = bornMs): CreateRequest =>
    createRequest(provider, config, {
      labels: directLabels(
        { ...facts, ...changes, leaseId: 'lh_0123456789ab', slug: 'calm-otter', provider: provider.name },
        { team: 'web' },
      ),
      direct: { guard: guardScript, nowMs },
      // A direct box must ignore this.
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
