import { describe, expect, it } from 'vitest'
import { mentions } from '../../support/mentions.ts'
import { db, deployed, pinned } from './database-world.ts'

describe('start-first on a local volume', { timeout: 120_000 }, () => {
  const startFirst = { update_config: { order: 'start-first' }, rollback_config: { order: 'start-first' } }
  const orders = ({ UpdateConfig, RollbackConfig }) => [UpdateConfig.Order, RollbackConfig.Order]

  it.each([
    ['no label', {}, 'stop-first'],
    ['shared data', { 'leasehold-local-data': 'shared' }, 'stop-first'],
    ['disposable data', { 'leasehold-local-data': 'disposable' }, 'start-first'],
    ['itself as a partner', { 'leasehold-shared-volumes': 'db' }, 'start-first'],
  ])('with %s', async (_, labels, order) => {
    const w = await deployed({ services: { db: { ...db, deploy: { ...startFirst, labels } } } })
    await w.pass()
    expect([orders(w.service('pg_db').spec), await w.shown()]).toMatchObject([[order, order], { sync: 'synced', drift: 'none' }])
    const warnings = order === 'stop-first' ? [mentions('stop-first instead of start-first')] : []
    expect([await w.notes(), (await w.events('synced')).filter((one) => one.includes('stop-first'))]).toEqual([warnings, warnings])
  })

  it('is no drift where it is still deployed, and is replaced before the next update', async () => {
    const service = { ...db, deploy: { ...startFirst, ...pinned('node.hostname == host-node2').deploy } }
    const w = await deployed({ services: { db: service } })
    w.fake.change('service', 'pg_db', ({ UpdateConfig, RollbackConfig }) => {
      for (const config of [UpdateConfig, RollbackConfig]) config.Order = 'start-first'
    })
    const specs = w.watch()
    await w.pass()
    expect([specs, (await w.shown()).drift]).toEqual([[], 'none'])
    w.commit({ db: { ...service, image: 'postgres:18' } })
    await w.pass()
    expect(specs.flatMap(orders)).toEqual(Array.from({ length: 4 }, () => 'stop-first'))
  })
})
