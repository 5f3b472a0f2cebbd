/** Which credentials and which image reach the Engine. The registry is simulated; `real-swarm.test.ts` uses a real one. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { describe, expect, it, onTestFinished } from 'vitest'
import { registryOf } from '../../../src/lib/docker/registry.ts'
import type { EngineCalls, EngineRequest } from '../../../src/swarm/docker/index.ts'
import { loginsFrom } from '../../../src/lib/docker/logins.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import type { ApplyInput } from '../../../src/swarm/apply/release.ts'
import { scratchFolder } from '../../support/git.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { imagesOn, releaseFile } from '../../support/prune-world.ts'
import { applyTest, planTest, type Declared } from '../../support/swarm-apply.ts'
import { EngineSaysNo, FakeSwarm } from '../../support/swarm-engine.ts'
import { testContext } from '../../support/swarm-releases.ts'

const password = 'pä:ss~~~???'
const auth = Buffer.from(`ci:${password}`).toString('base64')
const corp = { username: 'ci', password, serveraddress: 'corp.example' }
const [first, second] = [`sha256:${'1'.repeat(64)}`, `sha256:${'2'.repeat(64)}`]

const decode = (header: string | undefined): unknown => header && JSON.parse(Buffer.from(header, 'base64url').toString())

const home = (config: unknown) => {
  const { folder, remove } = scratchFolder()
  onTestFinished(remove)
  const write = (name: string, text: string): void => writeFileSync(join(folder, name), text, { mode: 0o755 })
  mkdirSync(join(folder, '.docker'))
  if (config !== null) write('.docker/config.json', typeof config === 'string' ? config : JSON.stringify(config))
  const environment = { HOME: folder, CREDENTIALS_DIRECTORY: folder, PATH: folder }
  const login = async (registry: string, secret?: string): Promise<unknown> => {
    const result = await loginsFrom(environment, secret)(registry, new AbortController().signal)
    return result.kind === 'found' ? decode(result.header) : result
  }
  return { environment, write, login, helper: (name: string, body: string) => write(`docker-credential-${name}`, `#!/bin/sh\n${body}`) }
}

const app = (image: string, replicas = 1): Declared => ({
  name: 'web',
  compose: JSON.stringify({ services: { app: { image, deploy: { replicas } } } }),
})

const world = async (config: unknown = { auths: { 'corp.example': { auth } } }) => {
  const fake = new FakeSwarm()
  const registry = { digest: first, error: null as string | null, warnings: null as string[] | null }
  const sent: [string, unknown][] = []
  const engine: EngineCalls = {
    async call<T>(request: EngineRequest) {
      const [call] = /^\/distribution|(?<=^\/services\/.*)(create|update)$/.exec(request.path) ?? []
      if (call !== undefined || request.registryAuth !== undefined) sent.push([call ?? request.path, decode(request.registryAuth)])
      if (call === undefined) return fake.engine.call<T>(request)
      if (call === '/distribution' && registry.error !== null) throw new EngineSaysNo(401, registry.error)
      const body =
        call === '/distribution'
          ? { Descriptor: { digest: registry.digest } }
          : { ...(await fake.engine.call<object>(request)).body, Warnings: registry.warnings }
      return { status: 200, body: body as T }
    },
  }
  const context = await testContext(engine)
  const logins = loginsFrom(home(config).environment)
  const apply = (declared: Declared, drift: ApplyInput['drift'] = 'leave') => applyTest(context, declared, { logins, drift })
  return { fake, context, registry, apply, sent: () => sent.splice(0) }
}

describe('the registry of an image', () => {
  it.each([
    ['nginx', 'docker.io'],
    ['corp.example:5000', 'docker.io'],
    ['team/corp.example/app:1', 'docker.io'],
    ['index.docker.io/library/nginx', 'docker.io'],
    [`corp.example/app:1@${first}`, 'corp.example'],
    ['other.example/corp.example/app', 'other.example'],
    ['localhost/app', 'localhost'],
    ['Corp/app', 'Corp'],
    ['[::1]:5000/app', '[::1]:5000'],
    ['corp.example@other.example/app', null],
    ['corp.example/../other.example/app', null],
    ['corp.example/app\n', null],
    [first, null],
  ])('%j is %s', (image, registry) => expect(registryOf(image)).toBe(registry))
})

describe('registry credentials', () => {
  const none = { kind: 'none' }

  it('match host and port exactly', async () => {
    const { login } = home({ auths: { 'corp.example': { auth }, 'https://index.docker.io/v1/': { identitytoken: 't' } } })
    expect(await login('corp.example')).toEqual(corp)
    expect(await login('docker.io')).toEqual({ identitytoken: 't', serveraddress: 'https://index.docker.io/v1/' })
    for (const other of ['corp.example:5000', 'corp.example.org', 'a.corp.example', 'constructor']) expect(await login(other)).toEqual(none)
  })

  it('come from a helper, which is asked only about registries that the file lists', async () => {
    const { login, helper } = home({ credsStore: 'any', auths: { 'a.example': {} }, credHelpers: { 'b.example': 'b', 'c.example': 'c' } })
    helper('any', `read host; echo '{"Username":"'$host'","Secret":"s"}'`)
    helper('b', `echo '{"Username":"<token>","Secret":"t"}'`)
    helper('c', 'echo credentials not found in native keychain; exit 1')
    expect(await login('a.example')).toEqual({ username: 'a.example', password: 's', serveraddress: 'a.example' })
    expect(await login('b.example')).toEqual({ identitytoken: 't', serveraddress: 'b.example' })
    expect([await login('c.example'), await login('other.example')]).toEqual([none, { ...none, unaskedStore: 'any' }])
  })

  it('come only from the referenced secret if there is one', async () => {
    const { login, write } = home({ auths: { 'other.example': { auth } } })
    write('team', JSON.stringify({ auths: { 'corp.example': { auth } } }))
    expect([await login('corp.example', 'team'), await login('other.example', 'team')]).toEqual([corp, none])
    expect(await login('other.example', 'missing')).toMatchObject({ kind: 'failed', why: expect.stringContaining('mount the secret') })
    expect(await home(null).login('corp.example')).toEqual(none)
  })

  it.each([
    ['{"auths": hunter2}', 'not a JSON object'],
    [{ auths: { 'corp.example': { auth: 'hunter2!' } } }, 'not base64'],
    [{ credHelpers: { 'corp.example': '../hunter2' } }, 'invalid name'],
    [{ credHelpers: { 'corp.example': 'absent' } }, 'ENOENT'],
    [{ credHelpers: { 'corp.example': 'failing' } }, 'exit status 3'],
    [{ credHelpers: { 'corp.example': 'garbled' } }, 'invalid output'],
  ])('fail without quoting the input: %j', async (config, why) => {
    const { login, helper } = home(config)
    helper('failing', 'echo hunter2; echo hunter2 >&2; exit 3')
    helper('garbled', 'echo hunter2')
    const result = await login('corp.example')
    expect(result).toEqual({ kind: 'failed', why: expect.stringContaining(why) })
    expect(JSON.stringify(result)).not.toContain('hunter2')
  })

  it('are sent with the lookup, the create and the update, and are not stored in records', async () => {
    const w = await world()
    await w.apply(app('corp.example/app:1'))
    await w.apply(app('corp.example/app:1', 2))
    expect(w.sent()).toEqual(['/distribution', 'create', 'update'].map((call) => [call, corp]))
    const records = w.fake.objects('config').map(({ spec }) => {
      const data = Buffer.from(String(spec['Data']), 'base64')
      return (data[0] === 0x1f ? gunzipSync(data) : data).toString()
    })
    const stored = JSON.stringify([records, w.fake.objects('config'), await planTest(w.context, app('corp.example/app:2'))])
    expect(stored).toContain('corp.example/app:1')
    for (const secret of [password, auth]) expect(stored).not.toContain(secret)
  })

  it('are cleared when the image moves to another registry, and left alone within one', async () => {
    const w = await world()
    await w.apply(app('corp.example/app:1'))
    w.sent()
    await w.apply(app('other.example/app:1'))
    await w.apply(app('other.example/app:2'))
    expect(w.sent()).toEqual([
      ['/distribution', undefined],
      ['update', {}],
      ['/distribution', undefined],
      ['update', undefined],
    ])
  })

  it('refuse the apply before any write if they cannot be read', async () => {
    const w = await world('{')
    expect(await w.apply(app('corp.example/app:1'))).toEqual({ kind: 'refused', why: [expect.stringContaining('registry corp.example')] })
    expect(w.fake.objects('config').filter(({ name }) => name.startsWith('leasehold.re'))).toEqual([])
  })
})

describe('a tag', () => {
  it('is pinned without drift, and resolved again only when the image changes', async () => {
    const w = await world()
    await w.apply(app('app'))
    w.registry.digest = second
    w.sent()
    expect(await planTest(w.context, app('app'))).toMatchObject({ sync: 'synced', drift: { state: 'none' } })
    expect([await w.apply(app('app'), 'repair'), w.sent()]).toMatchObject([{ kind: 'unchanged' }, []])
    await w.apply(app('app', 2))
    expect(imagesOn(w.fake)).toEqual([expect.stringContaining(`@${first}`)])
    await w.apply(app('app:2'))
    expect(imagesOn(w.fake)).toEqual([`web_app app:2@${second}`])
    await w.apply(app(`app:2@${first}`))
    expect(imagesOn(w.fake)).toEqual([`web_app app:2@${first}`])
    await w.apply(app('app:2'))
    expect(imagesOn(w.fake)).toEqual([`web_app app:2@${second}`])
  })

  it('is deployed with a warning if the lookup fails, and the Engine’s warnings are reported', async () => {
    const w = await world()
    Object.assign(w.registry, { error: `denied for ${password}\nand ${auth}`, warnings: ['low\nmemory\n'] })
    for (const image of ['corp.example/app:1', 'corp.example/app:2']) {
      const notes = [expect.stringMatching(/^warning: .* \(denied for \*\*\* and \*\*\*\)$/), 'warning: service web_app: low memory']
      expect(await w.apply(app(image))).toMatchObject({ kind: 'deployed', notes })
      expect(imagesOn(w.fake)).toEqual([`web_app ${image}`])
    }
  })

  it('is retried after a failed pull only by a manual apply, and only once it resolves', async () => {
    const w = await world()
    const declared = app('corp.example/app:1')
    w.registry.error = 'unauthorized'
    await w.apply(declared)
    w.fake.tasks.set('web_app', [{ state: 'rejected', error: 'No such image: corp.example/app:1' }])
    expect(await w.apply(declared, 'repair')).toMatchObject({ kind: 'unchanged', notes: [expect.stringContaining('unauthorized')] })
    w.registry.error = null
    expect(await w.apply(declared, 'converge')).toMatchObject({ kind: 'unchanged' })
    expect(await w.apply(declared, 'repair')).toMatchObject({ kind: 'deployed', revision: 1, wrote: [{ name: 'web_app' }] })
    expect([imagesOn(w.fake), w.sent().at(-1)]).toEqual([[`web_app corp.example/app:1@${first}`], ['update', corp]])
    w.fake.tasks.set('web_app', [{ state: 'failed', error: 'task: non-zero exit (1)' }])
    expect(await w.apply(declared, 'repair')).toMatchObject({ kind: 'unchanged' })
  })
})

describe('an update that a failed pull has paused', () => {
  const rejected = { state: 'rejected', desiredState: 'shutdown', error: 'No such image: corp.example/app:2' }
  const old = { old: true }
  const stalled = [mentions('web_app', rejected.error, '"docker service update --force --with-registry-auth web_app"')]
  const stack = (tag: number, deploy: object, level = 'info'): Declared => ({
    name: 'web',
    compose: JSON.stringify({
      services: { app: { image: `corp.example/app:${tag}`, deploy }, other: { image: 'other', environment: { level } } },
    }),
  })
  const paused = async (deploy: object, tasks: object[]) => {
    const w = await world()
    w.fake.nodes = 3
    for (const tag of [1, 2]) await w.apply(stack(tag, deploy))
    w.fake.pause('web_app')
    w.fake.tasks.set('web_app', tasks)
    return { ...w, repair: (level?: string) => w.apply(stack(2, deploy, level), 'repair') }
  }

  it.each([
    ['its first replica fails', { replicas: 3 }, [rejected, old, old]],
    ['the retry has not failed yet', { replicas: 3 }, [rejected, old, old, { state: 'preparing' }]],
    ['another node has updated', { mode: 'global' }, [{}, rejected, old]],
  ])('is left alone while %s, and the other services are written', async (_, deploy, tasks) => {
    const w = await paused(deploy, tasks)
    expect(await w.repair()).toMatchObject({ kind: 'unchanged', wrote: [], stalled })
    expect(await w.repair('debug')).toMatchObject({ kind: 'deployed', wrote: [{ name: 'web_other' }], stalled })
  })

  it('is not resumed by a change while the tasks cannot be listed', async () => {
    const w = await paused({ replicas: 3 }, [rejected, old, old])
    w.sent()
    w.fake.between = (call) => {
      if (call === 'GET /tasks') throw new EngineSaysNo(500, 'no leader')
    }
    const outcome = await w.apply(stack(2, { replicas: 3, labels: { team: 'web' } }))
    expect([outcome, w.sent()]).toEqual([{ kind: 'unknown', error: mentions('tasks could not be listed') }, []])
  })

  it.each([
    ['the replica runs', (w) => w.fake.tasks.get('web_app').push({})],
    ['the tag has another digest', (w) => Object.assign(w.registry, { digest: second })],
  ])('is resumed once %s', async (_, fix) => {
    const w = await paused({ replicas: 3 }, [rejected, old, old])
    fix(w)
    expect(await w.repair()).toMatchObject({ wrote: [{ name: 'web_app' }], stalled: [] })
  })

  it.each([
    ['its replica retries', [{ state: 'preparing' }, old, old], 1],
    ['its replica runs', [{}, old, old], 1],
    ['every replica was updated since', [{}, {}, {}], 0],
    ['a listed crash explains the pause', [{ state: 'failed', desiredState: 'shutdown' }, old, old], 0],
  ])('is reported only if unexplained, when no rejected task is listed and %s', async (_, tasks, count) => {
    const w = await paused({ replicas: 3 }, tasks)
    const forgotten = mentions('no longer lists', '"docker service update --force --with-registry-auth web_app"')
    expect(await w.repair()).toMatchObject({ kind: 'unchanged', wrote: [], stalled: Array(count).fill(forgotten) })
  })

  it('fails a manual apply but no automated sync, and shows in the status and the plan', { timeout: 60_000 }, async () => {
    const w = await pruneWorld({ apps: [] })
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ web: {} }), 'web.yml': stack(2, { replicas: 3 }).compose })
    w.declare({ name: 'shop' })
    await w.pass()
    w.fake.pause('web_app')
    w.fake.tasks.set('web_app', [rejected, old, old])
    await w.pass()
    const { service } = w.prune()
    const healthReason = mentions('2 still running an earlier one', rejected.error)
    expect(await service.application('shop')).toMatchObject({ error: null, releases: [{ healthReason }] })
    const [{ plan }] = await service.plan('shop')
    expect(plan).toMatchObject({ changes: true, text: stalled[0] })
    await service.apply('shop', { actor: root, approve: plan.hash })
    await w.settle()
    expect((await service.application('shop')).ended).toMatchObject({ outcome: 'failed', text: stalled[0] })
    expect(JSON.stringify(await service.plan('shop'))).not.toContain('is left as it is')
    w.repo.commit({ 'web.yml': stack(2, { replicas: 3, labels: { team: 'web' } }).compose })
    expect(JSON.stringify(await service.plan('shop'))).toContain('web_app is left as it is')
  })
})

it('refuses the plan until the registryAuth secret is mounted', { timeout: 60_000 }, async () => {
  let folder = ''
  const logins = (secret) => loginsFrom({ CREDENTIALS_DIRECTORY: folder }, secret)
  const w = await pruneWorld({ apps: [], controller: { logins } })
  folder = w.scratch.folder
  w.declare({ name: 'shop', automated: false, more: { registryAuth: 'team' } })
  await w.pass()
  const refused = async () => (await w.prune().service.plan('shop'))[0].plan.refused
  expect(await refused()).toEqual([expect.stringContaining('mount the secret team')])
  writeFileSync(join(folder, 'team'), '{}')
  expect(await refused()).toEqual([])
})
