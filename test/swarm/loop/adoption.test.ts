/** Adopting a stack that was deployed by hand, on a fake Swarm. */
import { describe, expect, it } from 'vitest'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneWorld, shop, wholeShop } from '../../support/prune-sweeps.ts'
import { playedNode } from '../../support/prune-volumes.ts'

const Labels = { 'com.docker.stack.namespace': 'shop' }
const base64 = (text) => Buffer.from(text).toString('base64')
const releases = (adopt) => ({ 'shop.releases.yaml': JSON.stringify({ releases: [{ name: 'shop', compose: ['shop.yml'], adopt }] }) })

const world = async ({ adopt = true, serviceLabels = Labels, conf = 'a', key = 'by hand', pruning = {} } = {}) => {
  const w = await pruneWorld({ apps: [], files: releases(adopt), pruning })
  await w.byHand('network', { Name: 'shop_default', Driver: 'overlay', Labels })
  await w.byHand('config', { Name: 'shop_conf', Data: base64(conf), Labels })
  await w.byHand('secret', { Name: 'shop_key', Data: base64(key), Labels })
  const service = (Name, labels) =>
    w.byHand('service', { Name, Labels: labels, TaskTemplate: { ContainerSpec: { Image: 'app:0' } }, Mode: { Replicated: {} } })
  await service('shop_app', serviceLabels)
  const state = () =>
    ['service', 'network', 'config', 'secret'].flatMap((kind) => w.fake.objects(kind)).filter(({ name }) => name.startsWith('shop_'))
  const before = structuredClone(state())
  w.declare({ name: 'shop' })
  await w.pass()
  const plan = async () => (await w.prune().service.plan('shop'))[0].plan
  const apply = async (approve) => {
    await w.prune().service.apply('shop', { actor: root, approve })
    await w.settle()
    return (await w.prune().service.application('shop')).ended
  }
  return { ...w, extra: () => service('shop_extra', Labels), state, before, plan, apply }
}
const ids = (objects) => objects.map(({ id }) => id)

describe('a stack that was deployed by hand', { timeout: 120_000 }, () => {
  it('is adopted by an approved plan and keeps its ids; prune later deletes all but its secret and what was not declared', async () => {
    const w = await world()
    await w.extra()
    const { text, hash } = await w.plan()
    expect(text).toMatch(/adopt +service shop_app \(restarts\)\n(?: .*\n)*? +Image: app:0 -> app:1/)
    expect(text).toMatch(/adopt +secret shop_key: its content stays as it is/)
    expect(text).toMatch(/unmanaged service shop_extra/)
    expect(await w.apply(hash)).toMatchObject({ outcome: 'applied' })
    expect(ids(w.state().filter(({ name }) => name !== 'shop_extra'))).toEqual(ids(w.before))
    expect(w.service('shop_extra').labels).toEqual(Labels)
    w.repo.commit(releases(false))
    await w.pass()
    expect(await w.plan()).toMatchObject({ changes: false, refused: [] })
    w.declare()
    await w.pass(5)
    expect(w.names()).toEqual(['shop_extra', 'shop_key'])
    expect(w.wire.deleted).toEqual(expect.arrayContaining(wholeShop.filter((name) => name !== 'shop_key')))
  })

  it.each([
    ['hunter2', false],
    ['by hand', true],
  ])('keeps the secret %j, and warns if git has other content', async (key, warns) => {
    const w = await world({ key })
    const { outcome, text } = await w.apply((await w.plan()).hash)
    expect([outcome, text.includes("secret shop_key: its content differs from git's"), text.includes(key)]).toEqual([
      'applied',
      warns,
      false,
    ])
    expect([w.fake.objects('secret')[0].spec.Data, (await w.apply()).text]).toEqual([base64(key), 'no changes to apply'])
  })

  it('is reported as unmanaged until it is adopted, and no longer', async () => {
    const w = await world()
    const unmanaged = async () => (await w.prune().service.status()).leftovers[0].unmanaged
    expect(await unmanaged()).toMatchObject([{ release: 'shop' }])
    await w.apply((await w.plan()).hash)
    expect(await unmanaged()).toEqual([])
  })

  it('warns of the records by which swarmcli-cd could delete it, until they are removed', async () => {
    const w = await world()
    for (const release of ['shop', 'other']) {
      const labels = { 'com.swarmcli.type': 'release', 'com.swarmcli.release': release }
      await w.byHand('config', { Name: `swarmcli.release.${release}.v1`, Data: base64('x'), Labels: labels })
    }
    const advice = 'stop that controller, then run "docker config rm swarmcli.release.shop.v1"'
    const notes = async () => (await w.prune().service.application('shop')).releases[0].notes.map((one) => one.text).join()
    expect((await w.plan()).text).toContain(advice)
    expect(await w.apply((await w.plan()).hash)).toMatchObject({ outcome: 'applied' })
    expect(await notes()).toContain(advice)
    w.fake.take('config', 'swarmcli.release.shop.v1')
    await w.pass()
    expect(await notes()).not.toContain('swarmcli')
  })

  it('is not touched by automated sync, by an apply without a hash, or after it changed', async () => {
    const w = await world()
    expect(await w.prune().service.application('shop')).toMatchObject({ waitsForPerson: true, error: null })
    expect(await w.apply(undefined)).toMatchObject({ outcome: 'refused', text: expect.stringContaining('--approve') })
    expect(w.state()).toEqual(w.before)
    for (const change of [
      async () => w.fake.change('service', 'shop_app', (spec) => void (spec.TaskTemplate.ContainerSpec.Image = 'app:7')),
      () => (w.fake.take('secret', 'shop_key'), w.byHand('secret', { Name: 'shop_key', Data: base64('another'), Labels })),
    ]) {
      const { hash } = await w.plan()
      await change()
      expect(await w.apply(hash)).toMatchObject({ outcome: 'changed' })
    }
    expect(w.state().map(({ labels }) => labels)).toEqual(w.before.map(() => Labels))
  })

  it.each([
    ['without "adopt: true"', { adopt: false }, /adopt: true/],
    ['with the label of another controller', { serviceLabels: { ...Labels, 'leasehold.uid': 'abcdefghijkl' } }, /service shop_app/],
    ['with a service of another stack', { serviceLabels: { 'com.docker.stack.namespace': 'other' } }, /belongs to stack other/],
  ])('is refused %s, even if approved', async (_, options, why) => {
    const w = await world(options)
    expect(await w.apply((await w.plan()).hash)).toMatchObject({ outcome: 'refused', text: expect.stringMatching(why) })
    expect(w.state()).toEqual(w.before)
  })

  it('advises only "adopt: true" when that would resolve the refusal', async () => {
    const w = await world({ adopt: false })
    await w.extra()
    const { refused } = await w.plan()
    expect(refused.join().match(/adopt: true/g)).toHaveLength(1)
    expect(refused[0]).toContain('network shop_default, config shop_conf, secret shop_key, service shop_app')
    expect(refused.join()).not.toMatch(/Delete it|remove that stack/)
  })

  it('says how to delete an adopted secret after its rotation, because prune keeps it', async () => {
    const w = await world()
    await w.apply((await w.plan()).hash)
    w.declare({ name: 'shop', policy: { pruneResources: true } })
    const compose = { services: { app: { image: 'app:1', secrets: ['key'] } }, secrets: { key: { file: 'key.txt' } } }
    for (const image of ['app:2', 'app:3']) {
      compose.services.app.image = image
      w.repo.commit({ 'shop.yml': JSON.stringify(compose), 'key.txt': 'rotated' })
      await w.pass()
    }
    await w.pass(4)
    const command = 'run "docker secret rm shop_key"'
    expect((await w.plan()).text).toContain(
      `secret shop_key: no longer declared; it was adopted, so prune keeps it: to delete it, ${command}`,
    )
    expect((await w.prune().service.explain('shop_key'))[0].why).toContain(command)
  })

  it('leaves a config with other content alone, and deploys the declared one under a versioned name', async () => {
    const w = await world({ conf: 'edited by hand' })
    expect(await w.apply((await w.plan()).hash)).toMatchObject({ outcome: 'applied' })
    expect(w.names('shop_conf')).toHaveLength(2)
    w.declare()
    await w.pass(5)
    expect(w.names()).toEqual(['shop_conf', 'shop_key'])
  })

  it('adopts the secret that prune kept when it is declared again, but not one of a release that has records', async () => {
    const w = await world()
    await w.apply((await w.plan()).hash)
    w.declare()
    await w.pass(5)
    const [kept] = structuredClone(w.state())
    w.declare({ name: 'shop' })
    await w.pass()
    const relabel = (uid) => w.fake.change('secret', 'shop_key', (spec) => void (spec.Labels['leasehold.uid'] = uid))
    relabel(w.service('keep_app').labels['leasehold.uid'])
    expect((await w.plan()).text).toMatch(/taken +secret shop_key/)
    relabel(kept.labels['leasehold.uid'])
    expect(await w.apply((await w.plan()).hash)).toMatchObject({ outcome: 'applied' })
    w.declare()
    await w.pass(5)
    expect(ids(w.state())).toEqual([kept.id])
  })

  it('continues with a new approval after it failed half-way, and detects a later change of the secret', async () => {
    const w = await world()
    w.wire.before = (call) => (/^POST \/services\/.*update/.test(call) ? Promise.reject(new Error('connection lost')) : null)
    expect(await w.apply((await w.plan()).hash)).toMatchObject({ outcome: 'failed' })
    w.wire.before = () => null
    expect(await w.apply((await w.plan()).hash)).toMatchObject({ outcome: 'applied' })
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', drift: 'detected' })
    w.repo.commit({ 'key.txt': `${shop['key.txt']}!` })
    await w.pass()
    expect(w.names('shop_key')).toHaveLength(2)
  })
})

describe('an adopted secret', { timeout: 120_000 }, () => {
  const adopted = async ({ key = 'by hand', name, automated = true } = {}) => {
    const w = await world({ key })
    const compose = JSON.parse(shop['shop.yml'])
    compose.secrets.key.name = name
    w.repo.commit({ 'shop.yml': JSON.stringify(compose) })
    w.declare({ name: 'shop', automated, more: { driftDetection: 'live' } })
    await w.pass()
    await w.apply((await w.plan()).hash)
    const { version } = w.service('shop_app')
    return {
      ...w,
      shown: () => w.prune().service.application('shop'),
      isUntouched: () => w.service('shop_app').version === version,
      async edit(content: string) {
        w.repo.commit({ 'key.txt': content })
        await w.pass()
      },
    }
  }

  it('that differs from git is drift, and starts no sync', async () => {
    const w = await adopted()
    const from = w.fake.calls.length
    await w.pass(3)
    expect(await w.shown()).toMatchObject({ sync: 'synced', drift: 'detected', error: null })
    expect((await w.plan()).text).toEqual(mentions("secret shop_key: its content differs from git's", 'commit the live content'))
    expect([(await w.apply()).outcome, w.fake.calls.slice(from).filter((call) => /^POST \/(secrets|services)/.test(call))]).toEqual([
      'unchanged',
      [],
    ])
  })

  it.each([
    ['its own name', {}],
    ['"name:"', { name: 'shop_key' }],
    ['manual sync', { automated: false }],
  ])('is no drift once git has its content, and nothing restarts, under %s', async (_, options) => {
    const w = await adopted(options)
    await w.edit('by hand')
    if (options.automated === false) await w.apply((await w.plan()).hash)
    expect([await w.shown(), w.isUntouched(), w.names('shop_key')]).toMatchObject([
      { sync: 'synced', drift: 'none', error: null },
      true,
      ['shop_key'],
    ])
  })

  it.each(['by hand', 'hunter2'])('with the content %j is rotated by any other edit', async (key) => {
    const w = await adopted({ key })
    await w.edit('rotated')
    expect([await w.shown(), w.isUntouched(), w.names('shop_key').length]).toMatchObject([{ sync: 'synced', drift: 'none' }, false, 2])
  })

  it('refuses any other edit under "name:"', async () => {
    const w = await adopted({ name: 'shop_key' })
    await w.edit('rotated')
    expect([(await w.shown()).error, w.isUntouched()]).toEqual([mentions('immutable'), true])
    await w.edit('hunter2')
    expect(await w.shown()).toMatchObject({ sync: 'synced', drift: 'detected', error: null })
  })

  it('restarts nothing while it cannot be compared', async () => {
    const w = await adopted()
    w.wire.before = (call) => call.startsWith('POST /secrets') && Promise.reject(new Error('connection lost'))
    await w.edit('by hand')
    expect((await w.shown()).error).toEqual(mentions('shop_key could not be compared'))
    w.wire.before = () => null
    await w.pass()
    expect([await w.shown(), w.isUntouched()]).toMatchObject([{ sync: 'synced', drift: 'none' }, true])
  })

  it.each([
    ['by hand', 'detected'],
    ['hunter2', 'none'],
  ])('with the content %j, which an earlier version did not record, has the drift %s', async (key, drift) => {
    const w = await adopted({ key })
    w.fake.change('secret', 'shop_key', ({ Labels: labels }) => delete labels['leasehold.content'])
    await w.pass()
    expect([await w.shown(), w.isUntouched()]).toMatchObject([{ sync: 'synced', drift }, true])
  })
})

describe('adopted data under volume pruning', { timeout: 120_000 }, () => {
  /** Both volumes are declared, but only `shop_data` has the stack's label. */
  const departed = async () => {
    const w = await world({ pruning: { pruneVolumes: true } })
    const node = playedNode('node1')
    w.fake.local = node.engine
    w.wire.nodes = [node.listed]
    node.add('shop_data', Labels)
    node.add('shop_other', null)
    const compose = JSON.parse(shop['shop.yml'])
    compose.services.app.volumes = ['data:/data', 'other:/other']
    const commit = () => w.repo.commit({ 'shop.yml': JSON.stringify({ ...compose, volumes: { data: {}, other: {} } }) })
    commit()
    expect(await w.apply((await w.plan()).hash)).toMatchObject({ outcome: 'applied' })
    // A later revision must remember what was adopted.
    compose.services.app.image = 'app:2'
    commit()
    await w.pass()
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', error: null })
    w.declare()
    await w.pass(5)
    return { ...w, node }
  }

  it('is deleted after an approval that names it, except a volume without the stack label', async () => {
    const w = await departed()
    expect((await w.sweep()).plan.why).toMatch(/adopted: secret shop_key, volume shop_data/)
    await w.approve()
    await w.pass(3)
    expect([w.names(), w.node.names(), await w.stages()]).toEqual([[], ['shop_other'], []])
  })

  it.each([
    ['is then deleted by that approval', [], [[], ['shop_other']]],
    ['needs no adoption if the release returns', [{ name: 'shop' }], [wholeShop, ['shop_data', 'shop_other']]],
  ])('outlives its stack, and %s', async (_, apps, left) => {
    const w = await departed()
    await w.restart({ volumeGraceMs: 7 * 86_400_000 })
    await w.approve()
    await w.pass(3)
    expect([w.names(), await w.stages()]).toEqual([['shop_key'], ['shop retaining']])
    w.repo.commit(releases(false))
    w.declare(...apps)
    await w.pass(2, 4 * 86_400_000)
    expect([w.names(), w.node.names()]).toEqual(left)
  })

  it('is kept without that approval', async () => {
    const w = await departed()
    expect([w.names(), w.node.names(), await w.stages()]).toEqual([wholeShop, ['shop_data', 'shop_other'], ['shop waiting']])
  })

  it('is kept if volume pruning is disabled after the approval, and the rest is pruned', async () => {
    const w = await departed()
    await w.approve()
    await w.pass()
    expect(await w.stages()).toEqual(['shop scaled'])
    await w.restart({ pruneVolumes: false })
    await w.pass(6)
    expect([w.names(), w.node.names(), await w.stages()]).toEqual([['shop_key'], ['shop_data', 'shop_other'], []])
  })

  it('is kept if the secret was replaced after the approval', async () => {
    const w = await departed()
    await w.approve()
    await w.pass()
    const { labels } = w.state().find(({ name }) => name === 'shop_key')
    w.fake.take('secret', 'shop_key')
    await w.byHand('secret', { Name: 'shop_key', Data: base64('another'), Labels: labels })
    await w.pass(3)
    expect(w.names()).toEqual(['shop_key'])
  })
})
