/** The conformance suite on pods that each have a service and a secret. */
import { providerConformance } from '../../../src/plugin/conformance/suite.ts'
import { kubernetesWorld, unscheduled } from './support.ts'

/** Starting and stopping every pod takes minutes, so they stay pending unless this is set. The other suites run theirs. */
const placement = process.env.LEASEHOLD_KUBERNETES_ALL ? {} : unscheduled

export const conforms = (cluster) =>
  providerConformance(
    'kubernetes',
    async () => {
      const w = await kubernetesWorld(cluster(), { full: true, ...placement })
      const { provider, config, proxy } = w
      const phases = async (selector) => {
        const words = ['get', 'pods', '-n', w.namespace, '-l', selector, '-o', 'jsonpath={.items[*].status.phase}']
        return (await cluster().kubectl(...words)).split(' ').filter(Boolean)
      }
      const disguised = new Map()
      proxy.inject(async ({ url }, forward) => {
        if (!url.includes('limit=')) return undefined
        const { status, body } = await forward(url.replace(/limit=\d+/, 'limit=3'))
        return broken ? { status: 500, body: '{}' } : { status, body: body.replace(/invalid-\d/g, (label) => disguised.get(label)) }
      })
      let broken = false
      return {
        config,
        provider: {
          ...provider,
          // Listings wait for the pods to run, because the suite compares their states with later reads.
          async *list(...given) {
            const { items } = await cluster().api('GET', `${w.base}/pods`)
            for (const { metadata, spec } of items) if (!spec.nodeSelector) await w.reaches(metadata.name, 'Running')
            yield* provider.list(...given)
          },
        },
        states: { Pending: 'exists', Running: 'exists', Active: 'exists', Terminating: 'going' },
        async unmanaged() {
          const { name, uid } = (await w.launch({ team: 'web' })).metadata
          const { scope } = await provider.scope(config, { signal: AbortSignal.timeout(30_000) })
          const identity = { scope, location: 'cluster', kind: 'pod', nativeId: name, immutableId: uid, facts: {} }
          return { identity, exists: async () => (await w.objects()).includes(`pod/${name}`) }
        },
        lies: (resource, other) => [
          ['another cluster', { ...resource, scope: `${resource.scope}0` }],
          ['another location', { ...resource, location: 'elsewhere' }],
          ['another kind', { ...resource, kind: 'service' }],
          ['the name of another pod', { ...resource, nativeId: other.nativeId }],
          ['the UID of another pod', { ...resource, immutableId: other.immutableId }],
        ],
        kill: async ({ nativeId }) => void (await w.destroy(nativeId)),
        count: async (ref) => (await phases(`leasehold_ref=${ref}`)).length,
        copy: async ({ nativeId }) => (await w.launch((await w.pod(nativeId)).metadata.labels)).metadata.name,
        // The server refuses a label with a space, so the proxy puts it into the listing.
        tagged: async (ref) => (disguised.set('invalid-1', ref), (await w.launch({ leasehold_ref: 'invalid-1' })).metadata.name),
        breakListing: async () => ((broken = true), async () => void (broken = false)),
        loseAccount: async () => w.loseNamespace(),
        touch: async ({ nativeId }) => void (await w.patch(nativeId, { labels: { keep: 'true' } })),
        dispose: async () => {},
      }
    },
    { versions: true },
  )
