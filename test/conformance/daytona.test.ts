import { providerConformance } from '../../src/plugin/conformance/suite.ts'
import type { ConformanceWorld } from '../../src/plugin/conformance/world.ts'
import { daytonaWorld } from '../providers/daytona/support.ts'
import { organizationId, refusal } from '../support/daytona/fake.ts'

const setup = async (): Promise<ConformanceWorld> => {
  const { daytona, provider, config } = await daytonaWorld({ pageSize: 5 })
  const { sandboxes, launch } = daytona
  const fail = async (fault) => {
    const restore = daytona.inject(fault)
    return async () => restore()
  }
  return {
    provider,
    config,
    states: { started: 'exists' },
    async unmanaged() {
      const { id, name } = launch({ name: 'web', labels: { team: 'web' } })
      const place = { scope: `daytona:${organizationId}`, location: 'us', facts: {} }
      return { identity: { ...place, kind: 'sandbox', nativeId: name, immutableId: id }, exists: () => sandboxes.get(id)?.name === name }
    },
    lies: (resource, other) => [
      ['another organization', { ...resource, scope: 'daytona:other' }],
      ['another region', { ...resource, location: 'eu' }],
      ['another kind', { ...resource, kind: 'volume' }],
      ['the name of another sandbox', { ...resource, nativeId: other.nativeId }],
      ['the id of another sandbox', { ...resource, immutableId: other.immutableId }],
      ['its name as its id', { ...resource, immutableId: resource.nativeId }],
    ],
    kill: async ({ immutableId }) => daytona.drop({ id: immutableId }),
    count: async (ref) => [...sandboxes.values()].filter(({ labels }) => labels.leasehold_ref === ref).length,
    copy: async ({ immutableId }) => launch({ name: 'copy', labels: { ...sandboxes.get(immutableId).labels } }).name,
    tagged: async (ref) => launch({ name: 'tagged', labels: { leasehold_ref: ref } }).name,
    breakListing: () => fail(({ method, path }) => method === 'GET' && path === '/sandbox' && refusal(503, 'Search is unavailable')),
    loseAccount: () => fail(() => refusal(404, `Organization with ID ${organizationId} not found`)),
    failOnce() {
      const restore = daytona.inject(() => (restore(), refusal(503, 'Service Unavailable')))
    },
    dispose: () => daytona.stop(),
  }
}

providerConformance('daytona', setup, { tags: true, retriesReads: true })
