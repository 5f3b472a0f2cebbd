import { describe, expect, it } from 'vitest'
import { mentions } from '../../support/mentions.ts'
import { db, deployed, labelled } from './database-world.ts'

describe('a renamed volume', { timeout: 120_000 }, () => {
  const rename = (w, service = db, store = {}) =>
    w.repo.commit({ 'pg.yml': JSON.stringify({ services: { db: { ...service, volumes: ['store:/data'] } }, volumes: { store } }) })
  const mounted = (w) => w.service('pg_db').spec.TaskTemplate.ContainerSpec.Mounts[0].Source

  it('waits for an approval, with one event, and its revert does not', async () => {
    const w = await deployed()
    rename(w)
    await w.pass(2)
    const why = mentions('loses its volume pg_data', 'pg_store', 'swarm apply shop')
    expect([mounted(w), await w.shown(), await w.events('sync-waiting')]).toMatchObject([
      'pg_data',
      { waitsForPerson: true, error: why },
      [why],
    ])
    for (const pull of [false, true])
      expect([await w.apply({ pull }), mounted(w)]).toMatchObject([{ outcome: 'refused', text: why }, 'pg_data'])
    await w.apply({ approve: (await w.shown()).planHash })
    expect([mounted(w), w.bound()]).toEqual(['pg_store', 2])
    w.commit({ db })
    await w.pass()
    expect([mounted(w), (await w.shown()).error]).toEqual(['pg_data', null])
  })

  it.each([
    ['that keeps its name', {}, db, { name: 'pg_data' }, 'pg_data'],
    ['of disposable data', {}, labelled('disposable'), {}, 'pg_store'],
    ['of a disposable application', { prune: true, disposable: true }, db, {}, 'pg_store'],
  ])('%s does not wait', async (_, policy, service, store, volume) => {
    const w = await deployed({ policy })
    rename(w, service, store)
    await w.pass()
    expect([mounted(w), (await w.shown()).sync]).toEqual([volume, 'synced'])
  })
})
