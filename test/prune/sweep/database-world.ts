/** On a fake Swarm of three nodes, the service `db` of the release `pg` has the data of the volume `pg_data` on node 2. */
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { playedNode } from '../../support/prune-volumes.ts'
import { releaseFile, toldOf } from '../../support/prune-world.ts'

export const db = { image: 'postgres:17', volumes: ['data:/data'] }
export const pinned = (...constraints) => ({ ...db, deploy: { placement: { constraints } } })
export const pin = 'add "node.hostname == host-node2"'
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
