import { describe, expect, it } from 'vitest'
import { freshSigningKey } from '../../../src/swarm/records/keys.ts'
import { claimsOf } from '../../../src/swarm/records/read.ts'
import type { RecordsContext } from '../../../src/swarm/records/write.ts'
import { actionsOf, applyTest, changed, planTest, shop, type Declared } from '../../support/swarm-apply.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { recordsOn, testContext, unrecorded } from '../../support/swarm-releases.ts'

const world = async (): Promise<{ fake: FakeSwarm; context: RecordsContext }> => {
  const fake = new FakeSwarm()
  return { fake, context: await testContext(fake.engine) }
}
const objectCount = (fake: FakeSwarm): number =>
  (['network', 'config', 'secret', 'service'] as const).reduce((sum, kind) => sum + fake.objects(kind).length, 0)
const specOf = (fake: FakeSwarm, name: string) =>
  fake.objects('service').find((one) => one.name === name)?.spec as unknown as {
    Labels: Record<string, string>
    TaskTemplate: {
      ForceUpdate?: number
      Networks: { Target: string }[]
      ContainerSpec: { Image: string; Secrets: { SecretID: string }[]; Configs: { ConfigID: string }[] }
    }
  }

describe('an apply of a release', () => {
  it('creates networks, configs, secrets and then services, each with ownership labels, and records all of them', async () => {
    const { fake, context } = await world()
    const outcome = await applyTest(context, shop)
    expect(outcome).toMatchObject({ kind: 'deployed', revision: 1, warning: null, rolledBack: [], notes: [] })
    expect('wrote' in outcome ? outcome.wrote.map(({ kind, name, did }) => `${did} ${kind} ${name}`) : []).toEqual([
      'created network shop_back',
      'created config shop_site',
      'created secret shop_token',
      'created service shop_worker',
      'created service shop_web',
    ])
    const web = specOf(fake, 'shop_web')
    const only = (kind: 'network' | 'secret' | 'config', name: string) => fake.objects(kind).find((one) => one.name === name)?.id
    expect(web.TaskTemplate.Networks).toMatchObject([{ Target: only('network', 'shop_back') }])
    expect(web.TaskTemplate.ContainerSpec.Secrets).toMatchObject([{ SecretID: only('secret', 'shop_token') }])
    expect(web.TaskTemplate.ContainerSpec.Configs).toMatchObject([{ ConfigID: only('config', 'shop_site') }])
    expect(await unrecorded(context)).toEqual([])
    const { releases } = await recordsOn(context)
    const [release] = releases
    expect(web.Labels).toMatchObject({ 'com.docker.stack.namespace': 'shop', 'leasehold.uid': release?.uid })
    expect(
      release ? claimsOf(release).map(({ kind, name, object }) => `${kind} ${name} ${object === null ? 'null' : 'known'}`) : [],
    ).toEqual([
      'service shop_web known',
      'service shop_worker known',
      'network shop_back known',
      'config shop_site known',
      'secret shop_token known',
      'volume shop_data null',
    ])
  })

  it('that is already deployed writes nothing, and reports that', async () => {
    const { fake, context } = await world()
    await applyTest(context, shop)
    const before = fake.calls.length
    expect(await applyTest(context, shop)).toMatchObject({ kind: 'unchanged', revision: 1, wrote: [] })
    expect(fake.calls.slice(before).filter((call) => !call.startsWith('GET'))).toEqual([])
    const plan = await planTest(context, shop)
    expect(plan).toMatchObject({
      sync: 'synced',
      drift: { state: 'none', entries: [] },
      health: { health: 'healthy' },
      refusals: [],
      notes: [],
    })
    expect(new Set(plan.plan.entries.map((one) => one.action))).toEqual(new Set(['unchanged']))
  })

  it('updates a service at the version that was read, keeps its count of forced updates, and touches no other', async () => {
    const { fake, context } = await world()
    await applyTest(context, shop)
    fake.change('service', 'shop_web', (spec) => Object.assign(spec['TaskTemplate'] as object, { ForceUpdate: 3 }))
    const worker = fake.objects('service').find((one) => one.name === 'shop_worker')
    const next = changed(shop, 'web:1', 'web:2')
    expect(await planTest(context, next)).toMatchObject({ sync: 'out-of-sync' })
    expect(await applyTest(context, next)).toMatchObject({
      kind: 'deployed',
      revision: 2,
      wrote: [{ kind: 'service', name: 'shop_web', did: 'updated' }],
    })
    expect(specOf(fake, 'shop_web').TaskTemplate).toMatchObject({ ForceUpdate: 3, ContainerSpec: { Image: 'web:2' } })
    expect(fake.objects('service').find((one) => one.name === 'shop_worker')).toEqual(worker)
  })

  it('reads a concurrently changed service again, at most three times, and reports it', async () => {
    for (const times of [1, 3, 4]) {
      const { fake, context } = await world()
      await applyTest(context, shop)
      let left = times
      fake.between = (call) => {
        if (!/^POST \/services\/.*\/update$/.test(call) || left-- <= 0) return
        fake.change('service', 'shop_web', (spec) => Object.assign(spec.Labels ?? {}, { by: 'hand' }))
      }
      const outcome = await applyTest(context, changed(shop, 'web:1', 'web:2'))
      fake.between = null
      if (times === 4) {
        expect(outcome).toMatchObject({ kind: 'failed', error: expect.stringContaining('modified concurrently') as string })
        continue
      }
      expect(outcome).toMatchObject({
        kind: 'deployed',
        notes: Array.from({ length: times }, () => expect.stringContaining('modified concurrently') as string),
      })
      expect(specOf(fake, 'shop_web')).toMatchObject({ TaskTemplate: { ContainerSpec: { Image: 'web:2' } } })
      expect(specOf(fake, 'shop_web').Labels).not.toHaveProperty('by')
    }
  })

  it('applies exactly the approved plan, or nothing', async () => {
    const { fake, context } = await world()
    await applyTest(context, shop)
    const next = changed(shop, 'web:1', 'web:2')
    const { hash } = await planTest(context, next)
    // The same plan has the same hash.
    expect((await planTest(context, next)).hash).toBe(hash)
    for (const other of [changed(next, 'LEVEL: info', 'LEVEL: warn'), changed(next, 'hunter22', 'hunter33')])
      expect(await applyTest(context, other, { approved: hash })).toMatchObject({ kind: 'changed' })
    fake.change('service', 'shop_web', (spec) => Object.assign(spec.Labels ?? {}, { by: 'hand' }))
    const before = objectCount(fake)
    expect(await applyTest(context, next, { approved: hash })).toMatchObject({ kind: 'changed' })
    expect(objectCount(fake)).toBe(before)
    const now = await planTest(context, next)
    expect(await applyTest(context, next, { approved: now.hash })).toMatchObject({ kind: 'deployed', revision: 2 })
  })

  it('that was approved does not overwrite a change made after its last read', async () => {
    const { fake, context } = await world()
    await applyTest(context, shop)
    const next = changed(shop, 'web:1', 'web:2')
    const { hash } = await planTest(context, next)
    let done = false
    fake.between = (call) => {
      if (done || !/^GET \/services\/./.test(call)) return
      done = true
      fake.change('service', 'shop_web', (spec) => Object.assign(spec.Labels ?? {}, { by: 'hand' }))
    }
    expect(await applyTest(context, next, { approved: hash })).toMatchObject({
      kind: 'failed',
      error: expect.stringContaining('approved') as string,
    })
    expect(specOf(fake, 'shop_web').Labels).toMatchObject({ by: 'hand' })
  })

  it('stops before its next write once the lease is lost, and another run resumes it', async () => {
    const fake = new FakeSwarm()
    const key = freshSigningKey()
    for (let left = 0; ; left++) {
      let asked = 0
      const context = await testContext(fake.engine, { key, ownsLease: () => asked++ < left })
      const outcome = await applyTest(context, shop)
      if (outcome.kind === 'deployed' || outcome.kind === 'unchanged') break
      expect(outcome, `after ${left}`).toMatchObject({ kind: 'lost' })
      expect(await unrecorded(context)).toEqual([])
    }
    expect(fake.objects('service')).toHaveLength(2)
  })

  it('keeps secrets out of its records, plans and outcomes', async () => {
    const { fake, context } = await world()
    const first = await applyTest(context, shop)
    const plan = await planTest(context, changed(shop, 'hunter22', 'hunter33', { token: 'secret-other' }))
    const records = fake.objects('config').map(({ spec }) => Buffer.from(String(spec['Data']), 'base64').toString('latin1'))
    const manifests = (await recordsOn(context)).releases.flatMap((one) => one.revisions.map((each) => each.body.manifest))
    const all = JSON.stringify([first, plan, records, manifests, fake.objects('secret').map((one) => one.labels)])
    expect(all).not.toMatch(/hunter|secret-content|secret-other/)
    expect(manifests.join('')).toContain('DB_PASSWORD')
  })
})

describe('what an apply refuses, before any change', () => {
  const refused = async (fake: FakeSwarm, context: RecordsContext, declared: Declared, why: RegExp): Promise<void> => {
    const before = JSON.stringify([
      ...fake.objects('config'),
      ...fake.objects('service'),
      ...fake.objects('network'),
      ...fake.objects('secret'),
    ])
    expect((await planTest(context, declared)).refusals.join('\n')).toMatch(why)
    const outcome = await applyTest(context, declared)
    expect(outcome.kind).toBe('refused')
    expect(outcome.kind === 'refused' ? outcome.why.join('\n') : '').toMatch(why)
    expect(
      JSON.stringify([...fake.objects('config'), ...fake.objects('service'), ...fake.objects('network'), ...fake.objects('secret')]),
    ).toBe(before)
  }
  const make = async (context: RecordsContext, kind: 'configs' | 'secrets', Name: string, Labels = {}) =>
    context.swarm[kind].create({ Name, Labels, Data: 'aGk=' }, context)

  it('missing external objects, including networks, which it never creates', async () => {
    const { fake, context } = await world()
    const uses = {
      name: 'app',
      compose: `services: {web: {image: x, networks: [pub], secrets: [s], configs: [c]}}
networks: {pub: {external: true, name: public}}
secrets: {s: {external: true, name: known}}
configs: {c: {external: true, name: given}}
`,
    }
    await refused(fake, context, uses, /external network public[^]*external config given[^]*external secret known/)
    await make(context, 'secrets', 'known')
    await make(context, 'configs', 'given')
    // Services cannot use a node-local network.
    await context.swarm.networks.create({ Name: 'public', Labels: {}, Scope: 'local' }, context)
    await refused(fake, context, uses, /external network public/)
    fake.change('network', 'public', (spec) => Object.assign(spec, { Scope: 'swarm' }))
    expect(await applyTest(context, uses)).toMatchObject({ kind: 'deployed' })
    expect(fake.objects('network').map((one) => one.name)).toEqual(['public'])
  })

  it('an unmanaged object with the same name, which is not adopted', async () => {
    const { fake, context } = await world()
    await make(context, 'secrets', 'shop_token')
    await refused(fake, context, shop, /secret shop_token: already exists/)
  })

  it('a running stack with that name and no records', async () => {
    const { fake, context } = await world()
    const stack = { Name: 'shop_other', Labels: { 'com.docker.stack.namespace': 'shop' }, TaskTemplate: { ContainerSpec: { Image: 'x' } } }
    await context.swarm.services.create(stack, context)
    await refused(fake, context, shop, /stack shop .*unmanaged services \(shop_other\)/)
    // If the release has records, the service is only reported.
    fake.take('service', 'shop_other')
    await applyTest(context, shop)
    await context.swarm.services.create(stack, context)
    expect(actionsOf(await planTest(context, shop))).toContain('unmanaged service shop_other')
    expect(await applyTest(context, changed(shop, 'web:1', 'web:2'))).toMatchObject({ kind: 'deployed' })
  })

  it('a change to a network or to file content, which are immutable', async () => {
    const { fake, context } = await world()
    await applyTest(context, shop)
    await refused(fake, context, changed(shop, 'back: {}', 'back: {attachable: true}'), /network shop_back: .*immutable/)
    await refused(
      fake,
      context,
      changed(shop, 'site: {file', 'site: {name: shop_site, file', { site: 'other' }),
      /config shop_site: .*immutable/,
    )
    await refused(
      fake,
      context,
      changed(shop, 'token: {file', 'token: {name: shop_token, file', { token: 'other' }),
      /secret shop_token: .*immutable/,
    )
    expect(await applyTest(context, changed(shop, 'token: {file', 'token: {name: token-2, file', { token: 'other' }))).toMatchObject({
      kind: 'deployed',
    })
  })

  it('a kind that could not be listed: unknown never leads to a write', async () => {
    for (const place of ['services', 'networks', 'configs', 'secrets']) {
      const { fake, context } = await world()
      await applyTest(context, shop)
      const engine = { ...fake.engine }
      const blind = {
        call: <T>(request: Parameters<typeof engine.call>[0]) =>
          request.method === 'GET' && request.path === `/${place}` ? Promise.reject(new Error('no answer')) : engine.call<T>(request),
      }
      const other = { ...(await testContext(blind, { key: freshSigningKey() })), signer: context.signer, trustedKeys: context.trustedKeys }
      const plan = await planTest(other, changed(shop, 'web:1', 'web:2'))
      expect(plan.refusals.join(), place).toMatch(/could not be (read|listed)/)
      const before = fake.calls.length
      expect(['refused', 'unknown']).toContain((await applyTest(other, changed(shop, 'web:1', 'web:2'))).kind)
      expect(fake.calls.slice(before).filter((call) => !call.startsWith('GET'))).toEqual([])
    }
  })

  it('names that a Swarm would reject midway', async () => {
    const { fake, context } = await world()
    await applyTest(context, shop)
    await refused(fake, context, { ...shop, name: 'Shop' }, /differs from "Shop" only in case/)
  })

  it('another controller’s release', async () => {
    const { fake, context } = await world()
    await applyTest(context, shop)
    const theirs = await testContext(fake.engine, { controllerId: 'theirs' })
    await refused(fake, { ...theirs, trustedKeys: [...theirs.trustedKeys, ...context.trustedKeys] }, shop, /controller prod: .*swarm adopt/)
  })
})
