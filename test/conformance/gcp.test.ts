import { gcpWorld } from '../providers/gcp/support.ts'
import { notFound, project, refusal } from '../support/gcp/compute.ts'
import { providerConformance } from '../../src/plugin/conformance/suite.ts'
import type { ConformanceWorld } from '../../src/plugin/conformance/world.ts'

const setup = async (): Promise<ConformanceWorld> => {
  const { gcp, provider, config, launch } = await gcpWorld({ pageSize: 5 })
  gcp.delayMs = 2
  const fail = async (fault) => {
    const restore = gcp.inject(fault)
    return async () => restore()
  }
  return {
    provider,
    config,
    states: { RUNNING: 'exists', READY: 'exists' },
    async unmanaged() {
      const { id, name } = launch('web', { team: 'web' })
      const place = { scope: `gcp:${project}`, location: 'us-central1', facts: { zone: 'us-central1-a' } }
      return { identity: { ...place, kind: 'instance', nativeId: name, immutableId: id }, exists: () => gcp.instances.has(id) }
    },
    lies: (resource, other) => [
      ['another project', { ...resource, scope: 'gcp:other-project' }],
      ['another region', { ...resource, location: 'europe-west1' }],
      ['another kind', { ...resource, kind: 'disk' }],
      ['the name of another instance', { ...resource, nativeId: other.nativeId }],
      ['the id of another instance', { ...resource, immutableId: other.immutableId }],
      ['its name as its id', { ...resource, immutableId: resource.nativeId }],
    ],
    kill: async ({ immutableId }) => gcp.drop(gcp.instances.get(immutableId)),
    count: async (ref) => [...gcp.instances.values()].filter(({ labels }) => labels.leasehold_ref === ref).length,
    copy: async ({ immutableId }) => launch('copy', { ...gcp.instances.get(immutableId).labels }).name,
    tagged: async (ref) => launch('tagged', { leasehold_ref: ref }).name,
    breakListing: () => fail(({ path }) => path.endsWith('aggregated/instances') && refusal(503, 'backendError', 'Internal error.')),
    loseAccount: () => fail(() => notFound(`projects/${project}`)),
    failOnce() {
      const restore = gcp.inject(() => (restore(), refusal(503, 'backendError', 'Internal error.')))
    },
    dispose: () => gcp.stop(),
  }
}

providerConformance('gcp', setup, { tags: true, retriesReads: true })
