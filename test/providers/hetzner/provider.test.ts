import { existsSync, readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import { describe, expect, it, vi } from 'vitest'
import { createHetznerProvider } from '../../../src/providers/hetzner/index.ts'
import { directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { connect } from '../../../src/providers/hetzner/client.ts'
import { context, createRequest, created, deleteFully } from '../../../src/plugin/conformance/request.ts'
import { fakeProject, refusal } from '../../support/hetzner/fake.ts'
import { isCreate, token, withHcloud } from '../../support/hetzner/server.ts'
import { vendorPath } from '../../support/vendor.ts'
import { hetznerWorld } from './support.ts'

const makeMany = ({ make }, length) => Promise.all(Array.from({ length }, () => make()))

it("keeps its scope with a rotated token, and proves nothing with another project's", async () => {
  const { provider, config, scope, tokens, fake, make, read } = await hetznerWorld()
  const resource = await make()
  const other = fakeProject()
  tokens.set('rotated', fake).set('other', other)
  const outcomes = async () => [(await read(resource)).kind, (await provider.remove(resource, config, context())).kind]
  vi.stubEnv('HCLOUD_TOKEN', 'other')
  expect([(await provider.scope(config, context())).scope, ...(await outcomes()), other.firewalls.size]).toEqual([
    'hetzner:unmarked',
    'unknown',
    'unknown',
    0,
  ])
  expect((await provider.find('r00000000000', config, context())).kind).toBe('incomplete')
  expect((await provider.scope(config, { ...context(), isNewBackend: true })).scope).not.toBe(scope)
  expect(await outcomes()).toEqual(['unknown', 'unknown'])
  vi.stubEnv('HCLOUD_TOKEN', 'rotated')
  expect([(await provider.scope(config, context())).scope, ...(await outcomes())]).toEqual([scope, 'present', 'accepted'])
})

it('remembers the remaining requests of a call that does not ask for them', async () => {
  const { config } = await hetznerWorld()
  const api = connect(config, token, fetch)
  await api.send({ path: 'servers' }, context())
  expect(api.remaining).toBe(3599)
})

it('lets leases share a public key, gets no root password, and sends no token to the guest', async () => {
  const { provider, config, make, calls } = await hetznerWorld()
  const { ssh } = createRequest(provider, config)
  await Promise.all([make({ ssh }), make({ ssh })])
  const creates = calls.filter(isCreate)
  expect(creates.map(({ answer }) => answer.root_password)).toEqual([null, null])
  expect(creates[0].body.user_data).toContain(ssh.authorizedKey)
  expect(JSON.stringify(creates)).not.toContain(token)
})

it('accepts only references to a token, and keeps the token out of errors', async () => {
  const { provider, create, inject } = await hetznerWorld()
  expect(() => provider.parseConfig({ token })).toThrow(/never stored/)
  expect(() => provider.parseConfig({ tokenVariable: token })).toThrow(/name of an environment variable$/)
  inject(() => refusal(400, 'json_error', `bad ${token}`))
  expect((await create()).message).toContain('bad [token]')
  vi.stubEnv('HCLOUD_TOKEN', `${token}\nx`)
  expect((await create()).message).toContain('HCLOUD_TOKEN contains characters')
  expect((await create({ config: { tokenFile: '/nonexistent/token' } })).message).toContain('/nonexistent/token cannot be read')
})

it.each([
  [403, 'forbidden', { code: 'permission_denied' }],
  [403, 'maintenance', { code: 'capacity', tryElsewhere: true }],
  [403, 'resource_limit_exceeded', { code: 'quota' }],
  [401, 'token_readonly', { code: 'permission_denied' }],
  [429, 'rate_limit_exceeded', { code: 'throttled', rate: { retryAfterMs: 5000 } }],
  [409, 'conflict', { kind: 'uncertain' }],
  [504, 'timeout', { kind: 'uncertain' }],
])('classifies %i %s by its code', async (status, code, outcome) => {
  const { create, inject } = await hetznerWorld()
  inject((call) => isCreate(call) && refusal(status, code))
  expect(await create()).toMatchObject(outcome)
})

it('names an unknown type, image or label', async () => {
  const { create, provider } = await hetznerWorld()
  expect([(await create({ machine: { type: 'cx1' } })).code, (await create({ machine: { image: 'x' } })).code]).toEqual([
    'type_unknown',
    'image_unknown',
  ])
  expect([provider.labelProblem({ 'a.io/b': 'C_1' }), provider.labelProblem({ a: 'b c' })]).toEqual([null, expect.stringContaining('"a"')])
})

it('polls every action of a create, and reports a failed one', async () => {
  const { create, provider, config, fake } = await hetznerWorld()
  const poll = async () => {
    const { resource, operation } = await create()
    return provider.poll(resource, operation, config, context())
  }
  expect(await poll()).toEqual({ kind: 'done' })
  fake.actionError = (command) => (command === 'start_server' ? { code: 'action_failed', message: 'no power' } : null)
  expect(await poll()).toMatchObject({ kind: 'failed', why: expect.stringContaining('no power') })
  fake.actionMs = 3_600_000
  expect(await poll()).toEqual({ kind: 'running' })
})

it('shares requests between reads, and does not take a server without labels for a deleted one', async () => {
  const world = await hetznerWorld()
  const resources = await makeMany(world, 20)
  for (const [index, server] of resources.map(world.serverOf).entries())
    if (index % 3 === 1) world.fake.drop(server)
    else if (index % 3 === 2) server.labels = {}
  world.fake.pageSize = 5
  world.calls.length = 0
  const reads = await Promise.all(resources.map(world.read))
  expect(reads.map(({ kind }) => kind)).toEqual(resources.map((_, index) => (index % 3 === 1 ? 'absent' : 'present')))
  expect(world.calls.length).toBeLessThan(10)
})

it("does not take a proxy's 404 for absence, and reports delete protection", async () => {
  const { make, read, inject, serverOf, provider, config } = await hetznerWorld()
  const resource = await make()
  serverOf(resource).protection.delete = true
  expect(await provider.remove(resource, config, context())).toEqual({ kind: 'blocked', by: 'its delete protection' })
  inject(() => ({ status: 404, body: { message: 'Not Found' } }))
  expect((await read(resource)).kind).toBe('unknown')
})

it.each([true, false])('skips no server when a deletion shifts the pages (totals: %s)', async (hasTotals) => {
  const world = await hetznerWorld()
  const { fake } = world
  await makeMany(world, 9)
  Object.assign(fake, { pageSize: 2, hasTotals })
  let pages = 0
  world.inject(({ path }) => void (path === 'servers' && ++pages % 3 === 0 && fake.drop([...fake.servers.values()][0])))
  const { resources } = await listAll(world.provider, world.config)
  expect(resources.map(({ resource }) => resource.nativeId)).toEqual(
    expect.arrayContaining([...fake.servers.keys()].map((id) => `server-${id}`)),
  )
})

withHcloud('hcloud', () => {
  it('creates a server on the fake, labels a leased one, and deletes it with the command for manual removal', async () => {
    const { provider, config, make, read, hcloud, fake, serverOf } = await hetznerWorld()
    await hcloud('server', 'create', '--name', 'web', '--type', 'cx23', '--image', 'debian-12', '--location', 'nbg1')
    const resource = await make()
    await hcloud('server', 'add-label', serverOf(resource).name, 'keep=true')
    expect((await read(resource)).found.labels).toMatchObject({ keep: 'true', leasehold: 'true' })
    await hcloud(...provider.manualRemoval(resource, config).split(' ').slice(1))
    expect([(await read(resource)).kind, [...fake.servers.values()].map(({ name }) => name)]).toEqual(['absent', ['web']])
  })
})

const specification = vendorPath('hetzner/openapi.json')

describe.skipIf(!existsSync(specification))("Hetzner's specification (skipped without LEASEHOLD_TEST_VENDOR)", () => {
  it('admits every request of a lease, and the answers of the fake', async () => {
    const world = await hetznerWorld()
    const { provider, config } = world
    const direct = directBoxes(world)
    const request = direct.request()
    const outcome = await provider.create(request, context())
    const resource = created(outcome)
    await provider.poll(resource, outcome.operation, config, context())
    await direct.move(resource, { keep: true })
    await Promise.all((await makeMany(world, 4)).map(world.read))
    await Promise.all([provider.doctor(config, context()), provider.find(request.ref, config, context())])
    for (const one of (await listAll(provider, config)).resources) await deleteFully(world, one.resource)

    const closed = (_key, value) => (value?.properties && !value.additionalProperties ? { ...value, additionalProperties: false } : value)
    const text = readFileSync(specification, 'utf8')
    const [strict, { paths }] = [JSON.parse(text, closed).paths, JSON.parse(text)]
    const ajv = new Ajv({ strict: false, validateFormats: false })
    const check = (where, part, value) => {
      if (value !== undefined)
        expect(ajv.validate(part.content['application/json'].schema, value) || `${where}: ${ajv.errorsText()}`).toBe(true)
    }
    for (const { method, path, query, body, status, answer } of world.calls) {
      const [route, verb] = [`/${path.replace(/\d+$/, '{id}')}`, method.toLowerCase()]
      const { parameters = [], responses } = paths[route][verb]
      for (const [name, value] of query) {
        const { schema } = parameters.find((one) => one.name === name)
        expect((schema.items ?? schema).enum ?? [value]).toContain(value)
      }
      check(`${verb} ${route}`, strict[route][verb].requestBody, body)
      // The fake's images have only the fields that clients read.
      if (path !== 'images') check(`answer to ${verb} ${route}`, responses[status] ?? responses['4xx'], answer)
    }
    expect(new Set(world.calls.map(({ method }) => method)).size).toBe(4)
  })
})

it('tries a type in every location before the next type', () => {
  const provider = createHetznerProvider()
  const config = provider.parseConfig({ regions: ['nbg1', 'fsn1'], types: ['cx23', 'cpx22'] })
  const order = provider.placements({}, config).map(({ location, choice }) => `${choice.type} ${location}`)
  expect(order).toEqual(['cx23 nbg1', 'cx23 fsn1', 'cpx22 nbg1', 'cpx22 fsn1'])
})
