import { Ajv } from 'ajv'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { bornMs, directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context, createRequest, created, deleteFully, rearming } from '../../../src/plugin/conformance/request.ts'
import { apiKey, refusal } from '../../support/daytona/fake.ts'
import { vendorPath } from '../../support/vendor.ts'
import { daytonaWorld } from './support.ts'

let daytona, provider, config
beforeEach(async () => ({ daytona, provider, config } = await daytonaWorld()))
afterEach(() => (vi.useRealTimers(), daytona.stop()))

const create = (changes) => provider.create(createRequest(provider, config, changes), context())
const make = async (changes) => created(await create(changes))
const read = (resource) => provider.read(resource, config, context())
const remove = (resource) => provider.remove(resource, config, context())
const sandboxOf = ({ immutableId }) => daytona.sandboxes.get(immutableId)
const lastCreate = () => daytona.requests.findLast(({ method, path }) => method === 'POST' && path === '/sandbox').body
const ttls = () => daytona.requests.flatMap(({ path }) => /\/ttl\/(\d+)$/.exec(path)?.[1] ?? []).map(Number)
const refresh = (resource, address, settings = config) =>
  provider.refreshAccess(resource, settings, context(), address && { kind: 'exec', provider: 'daytona', ...address })

it("returns a command's output, for a pool's check of the setup script", async () => {
  daytona.onExecute = (_, command) => `ran ${command}`
  const resource = await make()
  sandboxOf(resource).state = 'started'
  expect(await provider.outputOf(resource, ['echo', 'a b'], config, context())).toBe("ran 'echo' 'a b'")
})

describe('create', () => {
  it('sets the TTL, and turns off auto-stop, auto-pause and auto-delete', async () => {
    await make({ maximumLifetimeSeconds: 3601 })
    const timers = { ttlMinutes: 61, autoStopInterval: 0, autoPauseInterval: 0, autoDeleteInterval: -1 }
    expect(lastCreate()).toMatchObject({ ...timers, snapshot: 'daytona-small', public: false })
  })

  it.each([
    [{ type: 'daytona-large' }, { snapshot: 'daytona-large' }],
    [{ type: '2cpu-4gb' }, { cpu: 2, memory: 4, disk: 3, buildInfo: { dockerfileContent: 'FROM ubuntu:24.04\n' } }],
    [
      { image: 'node:24', diskGB: 8 },
      { cpu: 1, memory: 1, disk: 8, buildInfo: { dockerfileContent: 'FROM node:24\n' } },
    ],
  ])('asks for the machine %j', async (machine, body) => {
    await make({ machine })
    expect(lastCreate()).toMatchObject(body)
  })

  it.each([
    [{ type: 'nonesuch' }, 'type_unknown', 'daytona snapshot list'],
    [{ type: 'daytona-small', diskGB: 5 }, 'type_unknown', '--type 2cpu-4gb'],
    [{ image: 'node\nRUN true' }, 'image_unknown', 'ubuntu:24.04'],
  ])('rejects the machine %j with a next step', async (machine, code, advice) => {
    expect(await create({ machine })).toMatchObject({ kind: 'rejected', code, message: expect.stringContaining(advice) })
    expect(daytona.created).toBe(0)
  })

  it('finds its earlier sandbox behind a quota error, and otherwise tries elsewhere', async () => {
    daytona.quotas.cpu = 1
    const request = createRequest(provider, config)
    const restore = daytona.inject(({ method }) => method === 'POST' && 'lose-answer')
    expect(await provider.create(request, context())).toMatchObject({ kind: 'uncertain' })
    restore()
    expect(await provider.create(request, context())).toMatchObject({ kind: 'created' })
    expect(await create()).toMatchObject({ kind: 'rejected', code: 'quota', tryElsewhere: true })
    expect(daytona.created).toBe(1)
  })

  it('reports throttling with its delay', async () => {
    daytona.inject(({ method }) => method === 'POST' && refusal(429, 'Too Many Requests', { 'retry-after-sandbox-create': '7' }))
    expect(await create()).toMatchObject({ kind: 'rejected', rate: { throttled: true, retryAfterMs: 7000 } })
  })

  it.each([
    ['pulling_snapshot', 'starting'],
    ['started', 'ready'],
    ['build_failed', 'failed'],
    ['stopped', 'failed'],
  ])('reads the state %s as %s', async (state, readiness) => {
    const resource = await make()
    daytona.change(sandboxOf(resource), { state })
    expect(await read(resource)).toMatchObject({ found: { readiness, existence: 'exists' } })
  })
})

describe('absence', () => {
  it.each([true, false])('waits for a lagging listing, which tells a hidden sandbox (%s) from a deleted one', async (fails) => {
    const resource = await make()
    daytona.deletionsFail = fails
    const catchUp = daytona.freezeListing()
    expect(await remove(resource)).toMatchObject({ kind: 'accepted' })
    await expect.poll(() => sandboxOf(resource)?.state).not.toBe('destroying')
    expect([(await read(resource)).kind, (await remove(resource)).kind]).toEqual(['present', 'notBefore'])
    catchUp()
    const { kind, isHidden = false } = await read(resource)
    expect([kind, isHidden, (await remove(resource)).kind]).toEqual(['absent', fails, 'gone'])
    expect((await listAll(provider, config)).resources).toEqual([])
  })

  it('is not suggested by a listing during which a sandbox is used', async () => {
    const resources = [await make(), await make(), await make()]
    const useAll = () => resources.forEach((one) => daytona.change(sandboxOf(one), { lastActivityAt: '2999-01-01T00:00:00.000Z' }))
    daytona.inject(({ query }) => query.cursor && useAll())
    expect((await listAll(provider, { ...config, pageSize: 1 })).resources).toHaveLength(3)
  })

  it('finds a sandbox that is not listed yet, and deletes it only once it is', async () => {
    const catchUp = daytona.freezeListing()
    const request = createRequest(provider, config)
    const resource = created(await provider.create(request, context()))
    const attempt = { attemptToken: request.attemptToken, location: 'us', known: [] }
    expect(await provider.find(request.ref, config, context(), attempt)).toMatchObject({ found: [{ resource }] })
    expect([(await remove(resource)).kind, sandboxOf(resource).state]).toEqual(['notBefore', 'started'])
    catchUp()
    expect(await remove(resource)).toMatchObject({ kind: 'accepted' })
  })

  it.each([
    ['a failed listing', ({ path }) => path === '/sandbox' && refusal(503, 'Search is unavailable')],
    ['a listing without items', ({ path }) => path === '/sandbox' && { status: 200, body: {} }],
    ["a proxy's 404", ({ path }) => path !== '/sandbox' && { status: 404, body: '<h1>not found</h1>' }],
    ['an unknown route', ({ path }) => path !== '/sandbox' && refusal(404, `Cannot GET ${path}`)],
  ])('is unknown after %s', async (_, fault) => {
    const resource = await make()
    daytona.drop(sandboxOf(resource))
    const restore = daytona.inject(fault)
    expect([(await read(resource)).kind, (await remove(resource)).kind]).toEqual(['unknown', 'unknown'])
    restore()
    expect((await read(resource)).kind).toBe('absent')
  })

  it('is credited to a delete whose answer was lost once a read shows its effect, but not to the next', async () => {
    const resource = await make()
    daytona.inject(({ method }) => method === 'DELETE' && 'lose-answer')
    const { kind, request } = await remove(resource)
    expect([kind, request, (await remove(resource)).request]).toEqual(['accepted', undefined, 'none'])
  })

  it.each([
    ['a state change', refusal(409, 'Sandbox state change in progress'), 'notBefore'],
    ['a server error that deleted nothing', refusal(500, 'Internal error'), 'unknown'],
  ])('is not claimed by a delete after %s', async (_, fault, kind) => {
    const resource = await make()
    daytona.inject(({ method }) => method === 'DELETE' && fault)
    expect(await remove(resource)).toMatchObject({ kind })
  })

  it('leaves a later sandbox with the same name and labels alone', async () => {
    const resource = await make()
    const { name, labels } = sandboxOf(resource)
    await deleteFully({ provider, config }, resource)
    const later = daytona.launch({ name, labels })
    expect([(await remove(resource)).kind, later.state]).toEqual(['gone', 'started'])
  })
})

describe('the TTL', () => {
  it('is postponed, but never shortened or moved for an outdated holder', async () => {
    const resource = await make()
    await provider.rearm(resource, 7200, config, rearming(2))
    await provider.rearm(resource, 600, config, rearming(1))
    await expect(provider.rearm(resource, 9000, config, rearming(3, false))).rejects.toThrow('no longer owns')
    expect(ttls()).toEqual([120])
  })

  it('with onlyIfArmed, is postponed but not set again once it was disabled', async () => {
    const resource = await make()
    await provider.rearm(resource, 7200, config, { ...rearming(), onlyIfArmed: true })
    daytona.change(sandboxOf(resource), { autoDestroyAt: undefined })
    await provider.rearm(resource, 9000, config, { ...rearming(), onlyIfArmed: true })
    expect(ttls()).toEqual([120])
  })

  it("fails to move beyond the organization's maximum lifespan", async () => {
    const resource = await make()
    daytona.longestMinutes = 60
    await expect(provider.rearm(resource, 86_400, config, rearming())).rejects.toThrow('maximum lifespan')
  })

  it('follows the labels of a direct sandbox', async () => {
    const direct = directBoxes({ provider, config })
    const resource = await direct.make()
    expect(lastCreate().ttlMinutes).toBe(10 + 5)
    for (const changes of [{ state: 'running' }, { keep: true }, { state: 'released' }]) await direct.move(resource, changes)
    await direct.move(resource, {}, bornMs + 240_000)
    expect(ttls()).toEqual([10 + 720 + 5, 0, 5, 6 + 5])
    daytona.change(sandboxOf(resource), { autoDestroyAt: undefined })
    expect((await direct.read(resource)).guard).toMatchObject({ kind: 'unarmed' })
  })
})

describe('access', () => {
  it('keeps a token for half its life, and replaces it after that', async () => {
    const resource = await make()
    const { address } = await refresh(resource, (await read(resource)).found.address)
    expect(address).toMatchObject({ token: daytona.tokens.get(resource.immutableId), target: { hostKeys: 'ssh-ed25519 AAAAdummy' } })
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 29 * 60_000 })
    expect(await refresh(resource, address)).toEqual({ warning: null })
    vi.setSystemTime(Date.now() + 2 * 60_000)
    const [one, two] = await Promise.all([refresh(resource, address), refresh(resource, address)])
    expect([one.address.token, two.address.token]).toEqual(Array(2).fill(daytona.tokens.get(resource.immutableId)))
    expect(one.address.token).not.toBe(address.token)
  })

  it('issues no token without a host key to pin, or for a stopped sandbox', async () => {
    const resource = await make()
    daytona.gateway.hostKeys = undefined
    expect(await refresh(resource)).toEqual({ warning: expect.stringContaining('sshHostKeys') })
    expect(await refresh(resource, undefined, { ...config, sshHostKeys: ['ssh-rsa AAAA'] })).toMatchObject({ warning: null })
    daytona.change(sandboxOf(resource), { state: 'stopped' })
    expect(await refresh(resource)).toEqual({ warning: expect.stringContaining('is stopped') })
  })
})

describe('the API key', () => {
  it.each([
    ['an error that repeats it', () => refusal(400, `bad header ${apiKey}`)],
    ['a server error', () => refusal(500, `failed for ${apiKey}`)],
    ['a lost answer', () => 'lose-answer'],
  ])('is in no outcome or exception after %s', async (_, fault) => {
    const resource = await make()
    daytona.inject(fault)
    const outcomes = await Promise.all([
      create(),
      read(resource),
      remove(resource),
      refresh(resource),
      listAll(provider, config),
      provider.find('ref', config, context()),
      provider.doctor(config, context()),
      provider.rearm(resource, 9000, config, rearming()).catch((error) => error),
    ])
    const shown = inspect(outcomes, { depth: null, showHidden: true })
    expect(shown).toMatch(/redacted|no answer/)
    expect(shown).not.toContain(apiKey)
  })

  it('is read from a file on each call, and never stored', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'lh-daytona-key-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const apiKeyFile = join(folder, 'key')
    const scopeWith = (key) => (writeFileSync(apiKeyFile, `${key}\n`), provider.scope({ ...config, apiKeyFile }, context()))
    expect(await scopeWith('another-secret')).toMatchObject({ error: expect.stringContaining('does not contain a Daytona API key') })
    expect(daytona.requests).toEqual([])
    expect(await scopeWith('dtn_expired')).toMatchObject({ error: expect.stringContaining('rejected the API key') })
    expect(await scopeWith(apiKey)).toMatchObject({ kind: 'known' })
    expect(() => provider.parseConfig({ apiKeyVariable: apiKey })).toThrow(/^apiKeyVariable must be the upper-case name of a variable$/)
  })

  it('has no organization on a self-hosted server, which doctor calls unsupported', async () => {
    daytona.inject(({ path }) => path === '/api-keys/current' && { status: 200, body: { name: 'test', permissions: daytona.permissions } })
    const [{ level, message, remedy }] = await provider.doctor(config, context())
    expect([level, `${message}. ${remedy}`]).toEqual(['error', expect.stringMatching(/^(?!.*upgrade).*only the hosted service/)])
  })

  it('is checked by doctor, as are the snapshots', async () => {
    const problems = async (settings) => (await provider.doctor(settings, context())).filter(({ level }) => level !== 'ok')
    expect(await problems(config)).toEqual([])
    daytona.permissions = ['write:sandboxes']
    expect((await problems({ ...config, types: ['nonesuch'] })).map(({ message }) => message)).toEqual([
      'the API key lacks delete:sandboxes',
      'Snapshot nonesuch not found',
    ])
    expect(await remove(await make())).toEqual({ kind: 'denied', permission: 'delete:sandboxes (Forbidden)' })
  })
})

const specFile = vendorPath('daytona/openapi.json')

it.skipIf(!existsSync(specFile))("matches Daytona's specification (skipped without LEASEHOLD_TEST_VENDOR)", async () => {
  const resource = await make({ machine: { type: '2cpu-4gb' } })
  const direct = directBoxes({ provider, config })
  await direct.move(await direct.make(), { keep: true })
  await refresh(resource)
  await provider.find('ref', config, context())
  await deleteFully({ provider, config }, resource)

  const { paths, components } = JSON.parse(readFileSync(specFile, 'utf8'))
  components.schemas.CreateSandbox.additionalProperties = false
  const ajv = new Ajv({ strict: false, validateFormats: false })
  const errorsOf = (part, value) => {
    const schema = part?.content['application/json'].schema
    return schema && !ajv.validate({ ...schema, components }, JSON.parse(JSON.stringify(value))) ? ajv.errors : []
  }
  const operations = new Set()
  for (const { method, path, query, body, answer } of daytona.requests.filter((one) => one.path.startsWith('/sandbox'))) {
    const template = Object.keys(paths).find((one) => new RegExp(`^${one.replace(/\{\w+\}/g, '[^/]+')}$`).test(path))
    const { operationId, parameters, requestBody, responses } = paths[template][method.toLowerCase()]
    operations.add(operationId)
    expect(parameters.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.keys(query)))
    expect([operationId, errorsOf(requestBody, body), errorsOf(responses[answer.status], answer.body)]).toEqual([operationId, [], []])
  }
  expect(operations.size).toBe(7)
})
