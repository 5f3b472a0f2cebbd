/** A commit that Swarm would reject or ignore changes nothing, in any release. */
import { describe, expect, it } from 'vitest'
import { templateProblem } from '../../../src/model/prune/swarm/templates.ts'
import { renderFaults } from '../../support/releases.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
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
  it('of a renamed service refuses the commit and names pruneFirst, which resolves it', async () => {
    const w = await shopWith({ pruneResources: true })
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
