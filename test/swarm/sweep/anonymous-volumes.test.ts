/** Swarm deletes an anonymous volume with its container, whatever the volume opt-in, so prune must say that beforehand. */
import { describe, expect, it } from 'vitest'
import { pruneSweepText } from '../../../src/cli/swarm/sweep-text.ts'
import { wire } from '../../../src/swarm/wire.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'

const stack = (services: object) => ({ 'shop.yml': JSON.stringify({ services, volumes: { data: {} } }) })
const db = { image: 'db:1', volumes: ['/var/lib/db', 'data:/data', { type: 'tmpfs', target: '/tmp' }, '/cache'] }
const app = { image: 'app:1', volumes: ['data:/data'] }
const warning = 'service shop_db loses the data in its anonymous volumes (/var/lib/db, /cache)'

describe('the anonymous volumes of a service', { timeout: 120_000 }, () => {
  it('are named before pruning is enabled, and need no approval', async () => {
    const w = await pruneWorld({ files: stack({ app, db }), pruning: { prune: false } })
    w.declare()
    await w.pass()
    const text = pruneSweepText(wire(await w.sweep()), 0)
    expect(text.split('\n').filter((line) => line.includes('anonymous'))).toEqual([expect.stringContaining(warning)])
    await w.restart({ prune: true })
    await w.pass(3)
    expect(w.names()).toEqual([])
  })

  it.each([
    ['a new image', { ...db, image: 'db:2' }, true],
    ['another replica', { ...db, deploy: { replicas: 2 } }, false],
  ])('are named by a plan only if it restarts that service: %s', async (_, changed, named) => {
    const w = await pruneWorld({ files: stack({ db }) })
    w.repo.commit(stack({ db: changed }))
    const [{ plan }] = await w.prune().service.plan('shop')
    expect([plan.changes, plan.text.includes(warning)]).toEqual([true, named])
  })

  it.each([
    ['dropped', { app }, true],
    ['still declared', { db }, false],
  ])('are named only if that service is to be deleted: %s', async (_, left, named) => {
    const w = await pruneWorld({ files: stack({ app, db }) })
    w.repo.commit(stack(left))
    await w.pass(2)
    const [item] = (await w.sweep()).items
    expect([item?.stage, item?.notes.join().includes(warning)]).toEqual(['reported', named])
  })
})
