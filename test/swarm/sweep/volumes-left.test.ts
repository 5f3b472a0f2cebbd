/** Volumes are not members of a removal, but holds must cover them, and any that remain must be reported. */
import { describe, expect, it } from 'vitest'
import { pruneSweepText } from '../../../src/cli/swarm/sweep-text.ts'
import { notWell } from '../../../src/cli/swarm/text.ts'
import { addHold, removeHold } from '../../../src/engine/admin/blocks/holds.ts'
import { identityOf } from '../../../src/swarm/controller/identity.ts'
import { beginRevision, commitRevision } from '../../../src/swarm/records/release.ts'
import { wire } from '../../../src/swarm/wire.ts'
import { root } from '../../support/engine.ts'
import { volumeWorld, type VolumeWorld } from '../../support/prune-volumes.ts'
import { recordsOn, testContext } from '../../support/swarm-releases.ts'

describe('the volume of a departed release', { timeout: 120_000 }, () => {
  it('is kept by a hold on its name, until that ends', async () => {
    const w = await volumeWorld()
    w.declare()
    await w.pass(2)
    const hold = await addHold(w.context, root, { targetType: 'resource', targetID: `swarm/${w.fake.clusterId}/db_data`, reason: 'data' })
    await w.pass(2)
    expect([w.a.names(), w.replicas('db_app'), await w.stages()]).toEqual([['db_data'], 3, ['db waiting']])
    await removeHold(w.context, root, hold.id)
    await w.pass(2)
    expect(w.left()).toEqual(['', '', ''])
  })

  it.each([
    [true, ['db_data', 'db_data', 'db_data']],
    [false, ['', '', '']],
  ])('is kept only if the release later declared it as external: %s', async (external, left) => {
    const w = await volumeWorld()
    const services = { app: { image: 'db:2', volumes: ['data:/data'] } }
    w.repo.commit({ 'db.yml': JSON.stringify({ services, volumes: { data: { name: 'db_data', external } } }) })
    w.declare({ name: 'db', more: { allow: { volumes: ['db_data'] } } })
    await w.pass()
    expect(await w.prune().service.application('db')).toMatchObject({ sync: 'synced', releases: [{ revision: 2 }] })
    w.declare()
    await w.pass()
    expect((await w.sweep()).items[0].volumes).toEqual(external ? [] : ['db_data'])
    await w.pass(2)
    expect([w.left(), w.records()]).toEqual([left, []])
  })

  it.each([
    [2, ['db_data']],
    [1, []],
  ])('is kept only if the newest manifest is unreadable, since it may declare the volume as external: format %i', async (format, left) => {
    const w = await volumeWorld()
    w.engines.delete('c')
    await w.depart()
    expect([w.c.names(), await w.stages()]).toEqual([['db_data'], ['db residual']])
    // Another version of the controller records a revision while the last node is still unreached.
    const { signer } = await identityOf(w.store, 'default')
    const trustedKeys = [{ publicKey: signer.publicKey, controllerId: 'default', standing: 'own' as const }]
    const context = { ...(await testContext(w.fake.engine, { controllerId: 'default', trustedKeys })), signer }
    const records = (await recordsOn(context)).releases.find((one) => one.release === 'db')
    const { body } = records.revisions.at(-1)
    const begun = await beginRevision(context, records, { ...body, manifest: JSON.stringify({ ...JSON.parse(body.manifest), format }) })
    expect(await commitRevision(context, begun.value, new Map())).toMatchObject({ kind: 'done' })
    w.engines.set('c', w.c.engine)
    // The newer revision makes the removal start over.
    await w.pass(4)
    const [item] = await w.prune().service.explain('db')
    expect([w.c.names(), w.records().length > 0]).toEqual([left, format === 2])
    expect(item?.why).toContain(format === 2 ? 'a format that this version cannot read' : 'deletion verified')
  })

  it('is named in the plan before it is deleted', async () => {
    const w = await volumeWorld()
    w.declare()
    await w.pass()
    expect((await w.sweep()).items[0]?.proof.join()).toContain('db_data')
    expect(pruneSweepText(wire(await w.sweep()), 0)).toContain('- volume db_data')
  })

  it.each<[string, (w: VolumeWorld) => unknown]>([
    ['volume pruning was disabled', (w) => w.restart({ pruneVolumes: false })],
    ['its records no longer exist', (w) => w.records().map((name) => w.fake.take('config', name))],
  ])('is reported as remaining when %s before every node was covered', async (why, change) => {
    const w = await volumeWorld()
    w.engines.delete('c')
    await w.depart()
    expect(await w.stages()).toEqual(['db residual'])
    expect(notWell(wire(await w.prune().service.status())).join()).toContain('db is only partly pruned')
    await change(w)
    await w.pass()
    const [item] = await w.prune().service.explain('db')
    expect([w.c.names(), item?.stage]).toEqual([['db_data'], 'gone'])
    expect(item?.notes.join()).toContain(`volume db_data may remain: ${why}`)
    expect(item?.why).not.toContain('everything')
  })
})
