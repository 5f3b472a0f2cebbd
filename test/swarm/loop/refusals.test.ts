/** A commit that Swarm would reject or ignore changes nothing, in any release. */
import { describe, expect, it } from 'vitest'
import { templateProblem } from '../../../src/model/swarm/templates.ts'
import { root } from '../../support/engine.ts'
import { renderFaults } from '../../support/releases.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { volumeWorld } from '../../support/prune-volumes.ts'
import { imagesOn, releaseFile, writesOn } from '../../support/prune-world.ts'
import { applyTest, planTest } from '../../support/swarm-apply.ts'
import { EngineSaysNo, FakeSwarm } from '../../support/swarm-engine.ts'
import { testContext } from '../../support/swarm-releases.ts'

const stack = (services: object, more: object = {}) => JSON.stringify({ services, ...more })
const web = { image: 'web:1', ports: ['8080:80'] }
const shopWith = (policy: object, files = {}) =>
  pruneWorld({ files: { 'shop.yml': stack({ api: { image: 'api:1' }, web }), ...files }, apps: [{ name: 'shop', policy }] })
const errorOf = async (w) => (await w.prune().service.application('shop')).error

describe('a published port', { timeout: 120_000 }, () => {
  it('of a renamed service with an anonymous volume refuses the commit and names pruneFirst, which resolves it', async () => {
    const w = await shopWith(
      { pruneResources: true },
      { 'shop.yml': stack({ api: { image: 'api:1' }, web: { ...web, volumes: ['/tmp'] } }) },
    )
    const from = w.fake.calls.length
    w.repo.commit({ 'shop.yml': stack({ api: { image: 'api:2' }, www: web }) })
    await w.pass(3)
    const [{ plan }] = await w.prune().service.plan('shop')
    expect(plan.text).toContain('service shop_www: port 8080/tcp is already published by service shop_web: set syncPolicy.pruneFirst')
    expect(writesOn(w.fake, from)).toEqual([])
    w.declare({ name: 'shop', policy: { pruneResources: true, pruneFirst: true } })
    await w.pass(5)
    expect(imagesOn(w.fake)).toEqual(['keep_app app:1', 'shop_api api:2', 'shop_www web:1'])
  })

  it('of a renamed release is freed by pruneFirst', async () => {
    const w = await shopWith({ prune: true, pruneFirst: true })
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ store: { compose: 'shop.yml' } }) })
    await w.pass(5)
    expect([w.names(), w.names('store_w')]).toEqual([[], ['store_web']])
  })

  it.each([
    ['another stack has it', { web }, { app: { ...web, image: 'app:2' } }, 'use another port, or remove it from shop_web'],
    ['two new services want it', { web: { ...web, ports: ['81:80'] } }, { app: { ...web, ports: ['81:80'] } }, 'use another port'],
    ['a later release frees it', { web: { image: 'web:2' } }, { app: web }, 'remove the port from shop_web in an earlier commit'],
  ])('refuses every release if %s', async (_case, shop, base, remedy) => {
    const releases = releaseFile({ base: {}, shop: { wave: 1 } })
    const w = await shopWith({}, { 'shop.releases.yaml': releases, 'base.yml': stack({ app: { image: 'app:1' } }) })
    const from = w.fake.calls.length
    w.repo.commit({ 'shop.yml': stack(shop), 'base.yml': stack(base) })
    await w.pass()
    expect([await errorOf(w), writesOn(w.fake, from)]).toEqual([expect.stringContaining(remedy), []])
  })

  it('may be shared in host mode or by protocol, and needs the ingress network otherwise', async () => {
    const host = { image: 'web:1', ports: [{ target: 80, published: 90, mode: 'host' }] }
    const w = await shopWith({})
    w.repo.commit({ 'shop.yml': stack({ web, a: host, b: host, c: { ...web, ports: ['8080:80/udp'] } }) })
    await w.pass()
    expect(await errorOf(w)).toBeNull()
    w.fake.ingress = false
    w.repo.commit({ 'shop.yml': stack({ web: { ...web, image: 'web:2' } }) })
    await w.pass()
    expect(await errorOf(w)).toContain('service shop_web: the Swarm has no ingress network')
    w.repo.commit({ 'shop.yml': stack({ web: { ...host, image: 'web:2' } }) })
    await w.pass()
    expect(imagesOn(w.fake)).toContain('shop_web web:2')
  })
})

describe('pruneFirst', { timeout: 120_000 }, () => {
  const policy = { pruneResources: true, pruneFirst: true }

  it('deletes nothing for a commit that Swarm would reject', async () => {
    const w = await shopWith(policy)
    const from = w.fake.calls.length
    w.repo.commit({ 'shop.yml': stack({ api: { image: 'api:1', deploy: { mode: 'global' } }, www: web }) })
    await w.pass(5)
    expect([await errorOf(w), writesOn(w.fake, from)]).toEqual([expect.stringContaining('shop_api: Swarm cannot change the mode'), []])
  })

  it.each([
    ['a subnet that the Engine rejects', '10.9.0.1/24', 'use 10.9.0.0/24'],
    ['two new releases whose subnets overlap', '10.8.0.0/16', 'overlaps 10.8.1.0/24 of network base_default'],
  ])('deletes nothing for %s', async (_, subnet, advice) => {
    const on = (range: string) => stack({ www: { image: 'web:1' } }, { networks: { default: { ipam: { config: [{ subnet: range }] } } } })
    const w = await shopWith({ prune: true, pruneFirst: true })
    const from = w.fake.calls.length
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ base: {}, next: {} }), 'base.yml': on('10.8.1.0/24'), 'next.yml': on(subnet) })
    await w.pass(4)
    expect([await errorOf(w), writesOn(w.fake, from)]).toEqual([expect.stringContaining(advice), []])
  })

  it('deletes nothing while the credentials of the new image cannot be read', async () => {
    const logins = () => async (registry) => (registry === 'private.example' ? { kind: 'failed', why: 'locked' } : { kind: 'none' })
    const w = await pruneWorld({ apps: [{ name: 'shop', policy }], controller: { logins } })
    w.repo.commit({ 'shop.yml': stack({ next: { image: 'private.example/app:1' } }) })
    await w.pass(5)
    expect([await errorOf(w), w.replicas('shop_app')]).toEqual([expect.stringContaining('locked'), 2])
  })
})

describe('a release', () => {
  const db = (data: object | null, service = 'db') => ({
    name: 'db',
    compose: stack({ [service]: { image: 'db:1', volumes: data === null ? [] : ['data:/data'] } }, { volumes: { data: data ?? {} } }),
  })
  const bound = (device: string) => ({ driver_opts: { type: 'none', o: 'bind,password=hunter22', device } })

  it.each([
    ['options', bound('/b'), 'give it a new name'],
    ['driver', { ...bound('/a'), driver: 'nfs' }, 'give it a new name'],
    ['labels', { ...bound('/a'), labels: { DoNotDelete: 'true' } }, 'add a hold'],
  ])('cannot change the %s of a volume, except under a new name', async (_part, changed, remedy) => {
    const context = await testContext(new FakeSwarm().engine)
    await applyTest(context, db(bound('/a')))
    expect(await applyTest(context, db(changed))).toEqual({ kind: 'refused', why: [expect.stringContaining(remedy)] })
    expect(await applyTest(context, db({ ...changed, name: 'db_data2' }))).toMatchObject({ kind: 'deployed' })
  })

  it('can mount a volume again only as it was created', async () => {
    const context = await testContext(new FakeSwarm().engine)
    await applyTest(context, db(bound('/a')))
    await applyTest(context, db(null))
    const { plan, refusals } = await planTest(context, db(bound('/b'), 'other'))
    expect(refusals).toEqual([expect.stringContaining('volume db_data')])
    expect(JSON.stringify(plan)).not.toContain('hunter22')
    expect(await applyTest(context, db({ ...bound('/a'), driver: 'local' }, 'other'))).toMatchObject({ kind: 'deployed' })
  })

  it.each([
    [501, 'Unimplemented desc = renaming services is not supported', 'Swarm rejected service db_db'],
    [500, 'DeadlineExceeded desc = context deadline exceeded', 'cannot tell whether'],
  ])('reports an update that ends in %i %s as "%s"', async (status, text, reported) => {
    const fake = new FakeSwarm()
    const context = await testContext(fake.engine)
    await applyTest(context, db(null))
    fake.between = (call) => {
      if (call.startsWith('POST /services/')) throw new EngineSaysNo(status, `rpc error: code = ${text}`)
    }
    expect(await applyTest(context, db({}))).toMatchObject({ kind: 'failed', error: expect.stringContaining(reported) })
  })

  it.each([
    [{ name: 'a.b' }, 'the network name "a.b" is invalid'],
    [{ name: 'default' }, 'reserved'],
    [{ ipam: { config: [{ subnet: '10.0.0.0' }] } }, 'not a valid subnet'],
  ])('cannot declare the network %j', async (network, fault) => {
    const faults = await renderFaults([stack({ a: { image: 'a:1' } }, { networks: { default: network } })])
    expect(faults).toEqual([expect.stringContaining(fault)])
  })
})

it('applies new options of a volume once every node is known not to have it', async () => {
  const w = await volumeWorld()
  const declare = (data: object) =>
    w.repo.commit({ 'db.yml': stack({ app: { image: 'db:1', volumes: ['data:/data'] } }, { volumes: { data } }) })
  const errorAfterPoll = async () => {
    await w.pass()
    return (await w.prune().service.application('db')).error
  }
  declare({ driver_opts: { type: 'nfs', o: 'addr=192.0.2.7', device: ':/data' } })
  expect(await errorAfterPoll()).toContain('delete the volume on every node (a task still mounts it)')
  w.fake.take('service', 'db_app')
  w.a.volumes = []
  w.b.volumes = []
  expect(await errorAfterPoll()).toContain('it still exists on')
  w.c.volumes = []
  w.engines.delete('c')
  expect(await errorAfterPoll()).toContain('could not be checked')
  expect((await w.prune().service.plan('db'))[0].plan.refused).toHaveLength(1)
  w.engines.set('c', w.c.engine)
  expect((await w.prune().service.plan('db'))[0].plan.refused).toEqual([])
  expect([await errorAfterPoll(), JSON.stringify(w.service('db_app')?.spec)]).toEqual([null, expect.stringContaining('192.0.2.7')])
  declare({})
  expect(await errorAfterPoll()).toContain('immutable')
})

it('sees no drift in addresses that the Engine spells differently', async () => {
  const ipam = (...subnets: string[]) => ({ config: subnets.map((subnet) => ({ subnet })) })
  const file = stack(
    { app: { image: 'a:1', dns: ['2001:0DB8:0:0:0:0:0:1'] } },
    { networks: { default: { ipam: ipam('FD00:0:0:1::/64') } } },
  )
  const w = await shopWith({}, { 'shop.yml': file })
  const actionsWith = async (server: string, Subnet: string) => {
    w.fake.change('service', 'shop_app', (spec) => Object.assign(spec.TaskTemplate.ContainerSpec.DNSConfig, { Nameservers: [server] }))
    w.fake.change('network', 'shop_default', (spec) => Object.assign(spec.IPAM, { Config: [{ Subnet }] }))
    return (await w.prune().service.plan('shop'))[0].plan.releases[0].entries.map((one) => one.action)
  }
  expect(await actionsWith('2001:db8::1', 'fd00:0:0:1::/64')).toEqual(['unchanged', 'unchanged'])
  expect(await actionsWith('2001:db8::2', 'fd00:0:0:2::/64')).toEqual(['blocked', 'update'])
})

describe('a pruned stack that returns to git', () => {
  const labelled = (labels: object) =>
    stack(
      { app: { image: 'app:1', configs: ['conf'], secrets: ['key'] } },
      {
        networks: { default: { labels: { DoNotDelete: 'true' } } },
        configs: { conf: { file: 'conf.txt', labels } },
        secrets: { key: { file: 'key.txt', labels } },
      },
    )
  const kept = ['shop_conf', 'shop_default', 'shop_key']
  const returned = async (files = {}) => {
    const w = await shopWith({}, { 'shop.yml': labelled({ DoNotDelete: 'true' }) })
    w.declare()
    await w.pass(3)
    expect(w.names()).toEqual(kept)
    w.repo.commit(files)
    w.declare({ name: 'shop' })
    await w.pass()
    return w
  }

  it('uses the objects that their keep labels saved, which the next prune keeps too', async () => {
    const w = await returned()
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', drift: 'none', health: 'healthy', error: null })
    w.declare()
    await w.pass(3)
    expect([w.names(), await w.stages()]).toEqual([kept, []])
  })

  it('does not use a secret whose content has changed', async () => {
    const w = await returned({ 'key.txt': 'changed' })
    expect(w.service('shop_app')?.spec.TaskTemplate.ContainerSpec.Secrets[0].SecretName).toMatch(/^shop_key-/)
  })

  it('needs an approved adoption for an object that would lose its keep label', async () => {
    const w = await returned({ 'shop.yml': labelled({}) })
    expect(await errorOf(w)).toContain('set "adopt: true"')
    w.repo.commit({ 'shop.releases.yaml': 'releases: [{name: shop, compose: [shop.yml], adopt: true}]' })
    const [{ plan }] = await w.prune().service.plan('shop')
    await w.prune().service.apply('shop', { actor: root, approve: plan.hash })
    await w.settle()
    expect([await errorOf(w), w.names()]).toEqual([null, ['shop_app', ...kept]])
  })
})

it('shows which services a plan restarts', { timeout: 120_000 }, async () => {
  const w = await shopWith({})
  w.repo.commit({ 'shop.yml': stack({ api: { image: 'api:2' }, web: { ...web, deploy: { replicas: 2 } } }) })
  const [{ plan }] = await w.prune().service.plan('shop')
  expect(plan.text).toMatch(/service shop_api \(restarts\)\n[^]*service shop_web\n/)
  expect(plan.releases[0].entries.filter((one) => one.restarts).map((one) => one.name)).toEqual(['shop_api'])
})

it('accepts and rejects the templates that Engine 20.10.24 did', () => {
  const accepted = ['{"a":{"b":1}}', '{{index .Service.Labels "a"}}', '{{.Node.Platform.OS}}', '{{.}}', '{{/* a */}}', '{{- .Task.Slot -}}']
  accepted.push('{{join "-" .Task.ID .Task.Name}}', '{{1}}', '{{"}}"}}', '{{with $t := .Task}}{{.Slot}}{{$t.ID}}{{else}}a{{end}}')
  const rejected = [
    '{{foo}}',
    '{{.Name}}',
    '{{',
    '{{}}',
    '{{.Service.Labels.a}}',
    '{{$x}}',
    '{{if .Task.Slot}}a',
    '{{end}}',
    '{{{a}}}',
    '{{nil}}',
  ]
  expect(accepted.filter((one) => templateProblem(one) !== null)).toEqual([])
  expect(rejected.filter((one) => templateProblem(one) === null)).toEqual([])
})
