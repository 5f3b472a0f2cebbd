import { providerConformance } from '../../src/plugin/conformance/suite.ts'
import type { ConformanceWorld } from '../../src/plugin/conformance/world.ts'
import { hetznerWorld } from '../providers/hetzner/support.ts'
import { refusal } from '../support/hetzner/fake.ts'

const setup = async (): Promise<ConformanceWorld> => {
  const { fake, provider, config, scope, inject, serverOf } = await hetznerWorld()
  fake.pageSize = 5
  const launch = (name, labels) => `server-${fake.launch({ name, labels }).id}`
  const fail = async (fault) => {
    const restore = inject(fault)
    return async () => restore()
  }
  return {
    provider,
    config,
    guard: 'unarmed',
    states: { running: 'exists', assigned: 'exists', available: 'exists' },
    async unmanaged() {
      const id = launch('web', { team: 'web' })
      const identity = { scope, location: 'nbg1', kind: 'server', nativeId: id, immutableId: id, facts: {} }
      return { identity, exists: () => serverOf(identity)?.status === 'running' }
    },
    lies: (resource, other) => [
      ['another project', { ...resource, scope: 'hetzner:1' }],
      ['another location', { ...resource, location: 'hel1' }],
      ['another kind', { ...resource, kind: 'ssh-key' }],
      ['the native id of another server', { ...resource, nativeId: other.nativeId }],
      ['the immutable id of another server', { ...resource, immutableId: other.immutableId }],
    ],
    kill: async (resource) => fake.drop(serverOf(resource)),
    count: async (ref) => [...fake.servers.values()].filter(({ labels }) => labels.leasehold_ref === ref).length,
    copy: async (resource) => launch('copy', { ...serverOf(resource).labels }),
    tagged: async (ref) => launch('tagged', { leasehold_ref: ref }),
    breakListing: () => fail(({ path }) => path === 'servers' && refusal(503, 'unavailable')),
    loseAccount: () => fail(() => refusal(401, 'unauthorized')),
    failOnce() {
      const restore = inject(() => (restore(), refusal(503, 'unavailable')))
    },
    dispose: async () => {},
  }
}

providerConformance('hetzner', setup, { unattached: ['ssh-key'], tags: true, retriesReads: true })
