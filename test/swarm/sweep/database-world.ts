/** On a fake Swarm of three nodes, the service `db` of the release `pg` has the data of the volume `pg_data` on node 2. */
import { readEvents } from '../../../src/store/events.ts'
import { root } from '../../support/engine.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { playedNode } from '../../support/prune-volumes.ts'
import { releaseFile, toldOf } from '../../support/prune-world.ts'
import { selectedNode } from '../../support/swarm-validation.ts'

export const db = { image: 'postgres:17', volumes: ['data:/data'] }
export const pinned = (...constraints) => ({ ...db, deploy: { placement: { constraints } } })
export const labelled = (value: string, deploy = {}) => ({ ...db, deploy: { ...deploy, labels: { 'leasehold-local-data': value } } })
export const day = 86_400_000
export const backup = { ...db, image: 'backup:1' }
export const pruneFirst = { prune: true, pruneResources: true, pruneFirst: true }

export const deployed = async ({ policy = {}, services = { db }, data = {}, tasks = [{ node: 2 }], controller = {} } = {}) => {
  const w = await pruneWorld({ apps: [], controller })
  const specs = [{ Role: 'manager' }, { Role: 'worker', Labels: { Disk: 'ssd' } }, { Role: 'worker' }]
  w.wire.nodes = specs.map((spec, index) => ({ ...playedNode(`node${index + 1}`).listed, Spec: { ...spec, Availability: 'active' } }))
  w.fake.tasks.set('pg_db', tasks)
  w.wire.after = () => w.replicas('pg_db') === 0 && w.fake.tasks.delete('pg_db')
  const commit = (next, release = 'pg') => {
    const compose = JSON.stringify({ services: next, volumes: { data: { name: 'pg_data', ...data } } })
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ [release]: {} }), [`${release}.yml`]: compose })
  }
  commit(services)
  w.declare({ name: 'shop', policy, more: { allow: { volumes: ['pg_data'] } } })
  await w.pass()
  return {
    ...w,
    commit,
    shown: () => w.prune().service.application('shop'),
    notes: async () => (await w.prune().service.application('shop')).releases[0].notes.map(({ text }) => text),
    /** The node that the live service is bound to. */
    bound: (name = 'pg_db') => selectedNode(w.service(name).spec),
    events: async (code: string) =>
      (await readEvents(w.store, { project: null, after: 0, limit: 500, target: 'shop' })).flatMap(({ event }) =>
        event.code === `application.${code}` ? [JSON.stringify(event)] : [],
      ),
    async apply(more = {}) {
      await w.prune().service.apply('shop', { actor: root, ...more })
      await w.settle()
      return (await w.prune().service.application('shop')).ended
    },
    /** Collects the spec of the service after each of its updates. */
    watch(name = 'pg_db') {
      const specs = []
      w.wire.after = (call) => call === `POST /services/${w.service(name)?.id}/update` && specs.push(structuredClone(w.service(name).spec))
      return specs
    },
    /** As an earlier version deployed it. */
    unbind: (name = 'pg_db') => w.fake.change('service', name, ({ TaskTemplate: { Placement } }) => Placement.Constraints.pop()),
    moveEvents: async () => (await toldOf(w.store, 'shop')).filter((code) => code === 'application.service-moved').length,
    async runOn(service: string, ...nodes: number[]) {
      const placed = nodes.map((node) => ({ node }))
      w.fake.tasks.set(service, placed)
      await w.pass()
    },
    /** @returns the plan's notes, each after its code */
    async plan(next, release?) {
      commit(next, release)
      const [{ plan }] = await w.prune().service.plan('shop')
      return plan.releases[0].notes.flatMap(({ code, text }) => (text.includes('is reused') ? [] : [`${code}: ${text}`]))
    },
  }
}
