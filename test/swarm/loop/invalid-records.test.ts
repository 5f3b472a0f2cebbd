/** Records that fail verification, and the documented ways to recover, on a fake Swarm. */
import { describe, expect, it } from 'vitest'
import { root } from '../../support/engine.ts'
import { pruneWorld, wholeShop } from '../../support/prune-sweeps.ts'

const world = async () => {
  const w = await pruneWorld()
  await w.pass()
  const uid = w.service('shop_app').labels['leasehold.uid']
  const head = w.fake.objects('config').find(({ name }) => name === `leasehold.rel.${uid}`)
  const findings = async () => {
    const rows = await w.store.read(({ db }) =>
      db.selectFrom('findings').select('evidence').where('code', '=', 'bad-signature').where('state', '=', 'open').execute(),
    )
    return rows.map(({ evidence }) => JSON.parse(evidence).reason)
  }
  const apply = async () => {
    await w.prune().service.apply('shop', { actor: root })
    await w.settle()
    return (await w.prune().service.application('shop')).ended
  }
  return { ...w, uid, head, findings, apply }
}

describe('an invalid record', { timeout: 60_000 }, () => {
  it.each([
    ['copied', { Name: 'leasehold.rel.abcdefghijkl' }],
    ['bad-name', { Name: 'leasehold.rel.x' }],
    ['bad-json', { Name: 'leasehold.rel.abcdefghijkl', Data: btoa('not JSON') }],
  ])('opens the finding bad-signature with the reason %s, until it is removed', async (reason, change) => {
    const w = await world()
    expect(await w.findings()).toEqual([])
    await w.byHand('config', { ...w.head.spec, ...change })
    await w.pass(2)
    expect(await w.findings()).toEqual([reason])
    w.fake.take('config', change.Name)
    await w.pass(2)
    expect(await w.findings()).toEqual([])
  })

  it.each([
    ['its labels are restored', (w, Labels) => w.fake.change('config', w.head.name, (spec) => void (spec.Labels = Labels))],
    [
      'the stack and its records are removed',
      (w) => {
        for (const kind of ['service', 'config', 'secret', 'network'])
          for (const { name } of w.fake.objects(kind)) if (name.startsWith('shop_') || name.includes(w.uid)) w.fake.take(kind, name)
      },
    ],
  ])('blocks syncs if it is the head record, until %s', async (_, recover) => {
    const w = await world()
    const labels = { ...w.head.labels }
    const owner = Object.keys(labels).find((label) => labels[label].startsWith('cd/'))
    w.fake.change('config', w.head.name, (spec) => void (spec.Labels = { ...labels, [owner]: 'cd/default/other:release/shop' }))
    w.repo.commit({ 'conf.txt': 'edited' })
    await w.pass(2)
    expect(await w.apply()).toMatchObject({ outcome: 'refused', text: expect.stringContaining(w.head.name) })
    expect([w.names(), (await w.findings()).length]).toEqual([wholeShop, 1])
    recover(w, labels)
    expect(await w.apply()).toMatchObject({ outcome: 'applied' })
    await w.pass(2)
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', error: null })
    expect(await w.findings()).toEqual([])
  })
})
