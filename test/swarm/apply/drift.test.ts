import { describe, expect, it } from 'vitest'
import { freshSigningKey } from '../../../src/swarm/records/keys.ts'
import { actionsOf, applyTest, changed, planTest, shop } from '../../support/swarm-apply.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { recordsOn, testContext } from '../../support/swarm-releases.ts'

const world = async () => {
  const fake = new FakeSwarm()
  const key = freshSigningKey()
  const context = await testContext(fake.engine, { key })
  await applyTest(context, shop)
  return { fake, key, context }
}
const imageOf = (fake: FakeSwarm, name: string): string => {
  const task = fake.objects('service').find((one) => one.name === name)?.spec['TaskTemplate'] as
    | { ContainerSpec: { Image: string } }
    | undefined
  return task?.ContainerSpec.Image ?? ''
}
const scale = (fake: FakeSwarm): void =>
  fake.change('service', 'shop_worker', (spec) => Object.assign(spec, { Mode: { Replicated: { Replicas: 7 } } }))
const written = (fake: FakeSwarm, from: number): string[] => fake.calls.slice(from).filter((call) => !call.startsWith('GET'))

describe('an external change', () => {
  it('is shown field by field, from deployed to live, while the release stays synced', async () => {
    const { fake, context } = await world()
    scale(fake)
    fake.take('config', 'shop_site')
    await context.swarm.services.create({ Name: 'shop_hand', Labels: { 'com.docker.stack.namespace': 'shop' } }, context)
    const plan = await planTest(context, shop)
    expect(plan.sync).toBe('synced')
    expect(plan.drift).toMatchObject({
      state: 'detected',
      entries: [
        { kind: 'service', name: 'shop_worker', drift: 'modified', changes: [{ field: 'Mode.Replicas', from: '2', to: '7' }] },
        { kind: 'service', name: 'shop_hand', drift: 'unexpected' },
        { kind: 'config', name: 'shop_site', drift: 'missing' },
      ],
    })
  })

  it('is corrected only if requested, and an unmanaged object is kept either way', async () => {
    const { fake, context } = await world()
    scale(fake)
    await context.swarm.services.create({ Name: 'shop_hand', Labels: { 'com.docker.stack.namespace': 'shop' } }, context)
    const before = fake.calls.length
    expect(await applyTest(context, shop)).toMatchObject({ kind: 'unchanged' })
    expect(written(fake, before)).toEqual([])
    expect(await applyTest(context, shop, { drift: 'converge' })).toMatchObject({
      kind: 'deployed',
      revision: 1,
      wrote: [{ name: 'shop_worker' }],
    })
    expect(fake.objects('service').map((one) => one.name)).toContain('shop_hand')
    expect((await planTest(context, shop)).drift.entries.map((one) => one.drift)).toEqual(['unexpected'])
  })

  it('is unknown while a deploy is unfinished or a kind cannot be listed', async () => {
    const { fake, context } = await world()
    fake.plan('die-before', 9)
    await applyTest(context, changed(shop, 'web:1', 'web:2'))
    fake.revive()
    const plan = await planTest(context, changed(shop, 'web:1', 'web:2'))
    expect(plan).toMatchObject({
      sync: 'out-of-sync',
      drift: { state: 'unknown', unknown: [expect.stringContaining('not finished') as string] },
    })
  })

  it('that replaces an object with one that has the same labels does not make the new one owned', async () => {
    const { fake, context } = await world()
    const { labels } = fake.objects('secret')[0] ?? { labels: {} }
    fake.take('secret', 'shop_token')
    await context.swarm.secrets.create({ Name: 'shop_token', Labels: labels, Data: 'aGk=' }, context)
    const plan = await planTest(context, shop)
    expect(plan.drift.entries).toMatchObject([{ kind: 'secret', name: 'shop_token', drift: 'modified' }])
    expect(actionsOf(plan)).toContain('taken secret shop_token')
    expect(await applyTest(context, shop, { drift: 'converge' })).toMatchObject({ kind: 'refused' })
  })
})

describe('a service that the Swarm rolled back', () => {
  const next = changed(shop, 'web:1', 'web:2')

  it('is reported and never applied again, even when another service changes', async () => {
    const { fake, context } = await world()
    await applyTest(context, next)
    fake.rollBack('shop_web')
    const before = fake.calls.length
    const plan = await planTest(context, next)
    expect(plan.drift).toMatchObject({ state: 'detected', entries: [{ name: 'shop_web', drift: 'rolled-back' }] })
    expect(actionsOf(plan)).toContain('rolled-back service shop_web')
    expect(plan.refusals).toEqual([])
    for (const drift of ['leave', 'converge', 'repair'] as const)
      expect(await applyTest(context, next, { drift })).toMatchObject({ kind: 'unchanged', rolledBack: ['shop_web'] })
    expect(written(fake, before)).toEqual([])
    // Twice, because the next revision declares it in the same way.
    for (const worker of ['worker:2', 'worker:3']) {
      const outcome = await applyTest(context, changed(next, 'worker:1', worker), { drift: 'converge' })
      expect(outcome).toMatchObject({ kind: 'deployed', wrote: [{ name: 'shop_worker' }], rolledBack: ['shop_web'] })
    }
    expect(imageOf(fake, 'shop_web')).toBe('web:1')
  })

  it('is deployed again by a manual apply if it is degraded, and by no automatic one', async () => {
    const { fake, context } = await world()
    await applyTest(context, next)
    fake.rollBack('shop_web', 'rollback_paused')
    const both = changed(next, 'worker:1', 'worker:2')
    expect(await applyTest(context, both, { drift: 'converge' })).toMatchObject({
      wrote: [{ name: 'shop_worker' }],
      rolledBack: ['shop_web'],
    })
    const plan = await planTest(context, both)
    expect(actionsOf(plan)).toContain('update service shop_web')
    const outcome = await applyTest(context, both, { drift: 'repair', approved: plan.hash })
    expect(outcome).toMatchObject({ wrote: [{ name: 'shop_web' }], rolledBack: [] })
    expect(imageOf(fake, 'shop_web')).toBe('web:2')
  })

  it('gets the new id of a config that was deleted and is declared again', async () => {
    const { fake, context } = await world()
    await applyTest(context, changed(shop, 'site', 'site2', { site2: 'other' }))
    fake.take('config', 'shop_site')
    fake.rollBack('shop_web')
    expect(await applyTest(context, shop)).toMatchObject({ wrote: [{ name: 'shop_site' }, { name: 'shop_web' }] })
    const id = fake.objects('config').find((one) => one.name === 'shop_site')?.id
    expect(JSON.stringify(fake.objects('service'))).toContain(`"ConfigID":"${id}"`)
  })

  it('is applied once its declaration changes', async () => {
    const { fake, context } = await world()
    await applyTest(context, next)
    fake.rollBack('shop_web')
    expect(await applyTest(context, changed(shop, 'web:1', 'web:3'))).toMatchObject({
      kind: 'deployed',
      wrote: [{ name: 'shop_web' }],
      rolledBack: [],
    })
    expect(imageOf(fake, 'shop_web')).toBe('web:3')
  })

  it('during an unfinished deploy is not applied again, unless the rollback predates the intent', async () => {
    const { fake, context, key } = await world()
    await applyTest(context, next)
    // The controller dies just after applying web:3. The intent remains, and the Swarm rolls back.
    let pushed = false
    const dying = {
      call: <T>(request: Parameters<typeof fake.engine.call>[0]) => {
        if (pushed) return Promise.reject(new Error('dead'))
        pushed = request.path.endsWith('/update') && request.path.startsWith('/services/')
        return fake.engine.call<T>(request)
      },
    }
    const third = changed(shop, 'web:1', 'web:3')
    await applyTest(
      { ...(await testContext(fake.engine, { key })), swarm: (await testContext(dying, { key }).catch(() => context)).swarm },
      third,
    )
    expect(imageOf(fake, 'shop_web')).toBe('web:3')
    fake.rollBack('shop_web')
    expect(await applyTest(context, third)).toMatchObject({ kind: 'deployed', rolledBack: ['shop_web'] })
    expect(imageOf(fake, 'shop_web')).toBe('web:2')
    // Now the rollback predates an intent that got no further, so its declaration was never applied.
    const fourth = changed(shop, 'web:1', 'web:4')
    fake.plan('die-before', 9)
    await applyTest(context, fourth)
    fake.revive()
    expect((await recordsOn(context)).releases[0]?.revisions.at(-1)).toMatchObject({ state: 'intent' })
    expect(await applyTest(context, fourth)).toMatchObject({ kind: 'deployed', rolledBack: [], wrote: [{ name: 'shop_web' }] })
    expect(imageOf(fake, 'shop_web')).toBe('web:4')
  })
})

describe('the content of a secret', () => {
  const other = changed(shop, 'token: {file', 'token: {name: shop_token, file', { token: 'other-content' })

  it('is detected as changed and blocked like a config, although the Engine never returns it', async () => {
    const { context } = await world()
    const plan = await planTest(context, other)
    expect(actionsOf(plan)).toContain('blocked secret shop_token')
    expect(plan.plan.entries.find((one) => one.kind === 'secret')?.changes).toEqual([
      { field: 'content', from: 'original content', to: 'different content' },
    ])
    expect(plan.sync).toBe('out-of-sync')
  })

  it('is not revealed by its digest: equal contents differ between places and between controllers', async () => {
    const { fake, context } = await world()
    await applyTest(context, { ...shop, name: 'shop2' })
    const digests = fake.objects('secret').map((one) => one.labels['leasehold.content'])
    expect(digests).toHaveLength(2)
    expect(new Set(digests).size).toBe(2)
    const elsewhere = new FakeSwarm()
    await applyTest(await testContext(elsewhere.engine), shop)
    expect(digests).not.toContain(elsewhere.objects('secret')[0]?.labels['leasehold.content'])
  })

  const afterLostKey = async () => {
    const { fake, context } = await world()
    const fresh = await testContext(fake.engine, { key: freshSigningKey() })
    return { fake, after: { ...fresh, trustedKeys: [...fresh.trustedKeys, ...context.trustedKeys] } }
  }
  const edited = changed(shop, 'web:1', 'web:1', { token: 'other-content' })

  it('is deployed once under a versioned name after its key is lost, because it may have been edited', async () => {
    const { fake, after } = await afterLostKey()
    await applyTest(after, edited)
    const secret = fake.objects('secret').find((one) => /^shop_token-[0-9a-f]{12}$/.test(one.name))
    expect(secret?.spec['Data']).toBe(btoa('other-content'))
    expect(JSON.stringify(fake.objects('service').map((one) => one.spec))).toContain(`"SecretID":"${secret?.id}"`)
    expect(await applyTest(after, edited)).toMatchObject({ kind: 'unchanged', wrote: [] })
  })

  it('is kept after its key is lost if the secret was adopted, because git may not have that content', async () => {
    const { fake, after } = await afterLostKey()
    fake.change('secret', 'shop_token', (spec) => {
      for (const label of ['leasehold.created', 'leasehold.content']) delete spec.Labels[label]
    })
    expect(await applyTest(after, edited)).toMatchObject({ kind: 'deployed', wrote: [] })
  })

  it('is reported as unknown after its key is lost if it has an explicit name, until it is recorded under the new key', async () => {
    const { fake, after } = await afterLostKey()
    const named = changed(shop, 'token: {file', 'token: {name: shop_token, file')
    const plan = await planTest(after, named)
    expect(plan.plan.entries.find((one) => one.kind === 'secret')).toMatchObject({
      action: 'unchanged',
      why: expect.stringContaining('different key') as string,
    })
    expect(plan.drift.state).toBe('none')
    expect(await applyTest(after, named)).toMatchObject({ kind: 'deployed', revision: 2, wrote: [] })
    expect(actionsOf(await planTest(after, other))).toContain('blocked secret shop_token')
    // Its label keeps the digest that it was created with.
    const labelled = changed(named, 'file: token}', 'file: token, labels: {a: b}}')
    const digest = fake.objects('secret')[0]?.labels['leasehold.content']
    expect(await applyTest(after, labelled)).toMatchObject({ kind: 'deployed', wrote: [{ kind: 'secret', did: 'updated' }] })
    expect(fake.objects('secret')[0]?.labels).toMatchObject({ a: 'b', 'leasehold.content': digest })
  })
})

describe('a volume in a plan', () => {
  const volume = async (context: Awaited<ReturnType<typeof testContext>>, declared = shop) =>
    (await planTest(context, declared)).plan.entries.filter((one) => one.kind === 'volume').map((one) => `${one.action} ${one.name}`)

  it('follows the records: to create, created, possibly created, or kept although undeclared', async () => {
    const fake = new FakeSwarm()
    const context = await testContext(fake.engine)
    expect(await volume(context)).toEqual(['create shop_data'])
    fake.plan('die-before', 14)
    await applyTest(context, shop)
    fake.revive()
    expect(await volume(context)).toEqual(['unknown shop_data'])
    await applyTest(context, shop)
    expect(await volume(context)).toEqual(['unchanged shop_data'])
    const without = changed(changed(shop, 'volumes: ["data:/data"]', ''), 'volumes: {data: {}}', '')
    await applyTest(context, without)
    expect(await volume(context, without)).toEqual(['kept shop_data'])
  })
})
