import { azureWorld } from '../providers/azure/support.ts'
import { refusal, subscription } from '../support/azure/fake.ts'
import { providerConformance } from '../../src/plugin/conformance/suite.ts'
import type { ConformanceWorld } from '../../src/plugin/conformance/world.ts'

const setup = async (): Promise<ConformanceWorld> => {
  const { fake, provider, config, launch, inject, refuse } = await azureWorld()
  fake.pageSize = 3
  const vms = () => [...fake.resources.values()].filter(({ properties }) => properties.vmId)
  return {
    provider,
    config,
    states: { Succeeded: 'exists' },
    async unmanaged() {
      const { name, properties } = launch({ team: 'web' })
      const scope = `azure:${subscription}:leasehold-leases`
      const identity = { scope, location: 'eastus', kind: 'vm', nativeId: name, immutableId: properties.vmId, facts: {} }
      return { identity, exists: () => fake.named(name)?.properties.provisioningState === 'Succeeded' }
    },
    lies: (resource, other) => [
      ['another resource group', { ...resource, scope: `${resource.scope}-2` }],
      ['another region', { ...resource, location: 'westeurope' }],
      ['another kind', { ...resource, kind: 'disk' }],
      ['the name of another VM', { ...resource, nativeId: other.nativeId }],
      ['the id of another VM', { ...resource, immutableId: other.immutableId }],
    ],
    kill: async ({ nativeId }) => fake.remove(fake.named(nativeId)),
    count: async (ref) => vms().filter(({ tags }) => tags.leasehold_ref === ref).length,
    copy: async ({ nativeId }) => launch({ ...fake.named(nativeId).tags }).name,
    tagged: async (ref) => launch({ leasehold_ref: ref }).name,
    breakListing: async () => refuse(/^GET .*\/virtualMachines$/, 500, 'InternalServerError'),
    loseAccount: async () => (fake.groups.clear(), async () => void fake.groups.add('leasehold-leases')),
    failOnce() {
      const restore = inject(() => (restore(), refusal(500, 'InternalServerError')))
    },
    dispose: async () => {},
  }
}

providerConformance('azure', setup, { tags: true, retriesReads: true })
