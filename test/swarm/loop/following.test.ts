import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { PruneSettingsError } from '../../../src/swarm/loop/options.ts'
import type { EngineRequest } from '../../../src/swarm/docker/index.ts'
import {
  filesOf,
  imagesOn,
  pruneController,
  pruneScratch,
  serviceNames,
  stopClock,
  toldOf,
  writesOn,
  type AppSpec,
  type Scratch,
} from '../../support/prune-world.ts'
import { applicationRow } from '../../../src/store/swarm/applications.ts'
import type { Store } from '../../../src/store/store.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { advance, eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { until } from '../../support/until.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

const two = { a: { name: 'a' }, b: { name: 'b' } } as const

/** The same Swarm, but a request for a service hangs until it is released, even if the caller aborts. */
const hungOn = (fake: FakeSwarm) => {
  const hung = Promise.withResolvers<void>()
  let hangs = 0
  const call = async <T>(request: EngineRequest): Promise<{ status: number; body: T }> => {
    if (request.method === 'POST' && request.path === '/services/create') {
      hangs++
      await hung.promise
    }
    return fake.engine.call<T>(request)
  }
  return { engine: { call }, hung, hangs: () => hangs }
}

eachStore('an app set', (open) => {
  const world = async (options: Partial<Parameters<typeof pruneController>[2]> = {}) => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    scratch.repository('repo').commit({ ...filesOf('a'), ...filesOf('b') })
    return { store, fake, one: await pruneController(scratch, store, { swarms: { '': fake.engine }, ...options }) }
  }

  it('that breaks stays in use, reports that once, and is synced again when it is fixed', { timeout: 60_000 }, async () => {
    const { store, fake, one } = await world()
    scratch.appSet(two.a)
    await one.round()
    expect(serviceNames(fake)).toEqual(['a_app'])
    scratch.appSetText('applications:\n- name: a\n- name: b\n')
    await one.later(10_000)
    await one.later(10_000)
    const { appSet } = await one.prune.service.status()
    expect(appSet).toMatchObject({ stale: true, applications: 1, empty: false })
    expect(appSet.faults.length).toBeGreaterThan(0)
    // Running applications keep syncing meanwhile.
    scratch.repository('repo').commit(filesOf('a', 'app:2'))
    await one.later(180_000)
    expect(imagesOn(fake)).toEqual(['a_app app:2'])
    scratch.appSet(two.a, two.b)
    await one.later(10_000)
    expect(serviceNames(fake)).toEqual(['a_app', 'b_app'])
    expect((await one.prune.service.status()).appSet).toMatchObject({ stale: false, faults: [], applications: 2 })
    expect((await toldOf(store, 'default')).filter((code) => code !== 'applications.writing')).toEqual([
      'applications.loaded',
      'applications.unreadable',
      'applications.loaded',
    ])
  })

  it(
    'prevents startup if it is an unreadable file; an unreadable folder starts as not loaded, which differs from empty',
    { timeout: 60_000 },
    async () => {
      const { one: file } = await world()
      await expect(file.prune.start()).rejects.toThrow(PruneSettingsError)
      await file.prune.stop(0)
      const folder = join(scratch.folder, 'published')
      mkdirSync(folder)
      const { one, fake } = await world({ appSet: { mode: 'folder', folder, path: 'applications.yaml' } })
      await one.round()
      expect((await one.prune.service.status()).appSet).toMatchObject({
        loadedAt: null,
        stale: false,
        empty: false,
        faults: [{ message: 'file not found' }],
      })
      // An application that may be in the app set is not reported as missing.
      await expect(one.prune.service.application('a')).rejects.toMatchObject({ code: 'not_ready' })
      expect(writesOn(fake)).toEqual(['POST /configs/create'])
      scratch.appSet(two.a)
      writeFileSync(join(folder, 'applications.yaml'), readFileSync(scratch.appSetPath))
      await one.later(10_000)
      expect(serviceNames(fake)).toEqual(['a_app'])
      await expect(one.prune.service.application('b')).rejects.toMatchObject({ code: 'not_found' })
    },
  )

  it('in a repository is read at its newest commit', { timeout: 60_000 }, async () => {
    const set = scratch.repository('set-repo')
    scratch.appSet(two.a)
    const text = readFileSync(scratch.appSetPath, 'utf8')
    const commit = set.commit({ 'env/applications.yaml': text })
    const { one, fake } = await world({
      appSet: { mode: 'git', url: set.folder, revision: 'main', path: 'env/applications.yaml' },
      intervalMs: 180_000,
    })
    await one.round()
    expect(serviceNames(fake)).toEqual(['a_app'])
    expect((await one.prune.service.status()).appSet).toMatchObject({ mode: 'git', commit, applications: 1 })
  })

  it('that is empty is reported, and its deployed releases stay and are shown as departed', { timeout: 60_000 }, async () => {
    const { store, fake, one } = await world()
    scratch.appSet(two.a, two.b)
    await one.round()
    const before = fake.calls.length
    scratch.appSetText('applications: []')
    await one.later(10_000)
    await one.later(60_000)
    const status = await one.prune.service.status()
    expect(status.appSet).toMatchObject({ empty: true, applications: 0, faults: [] })
    expect(status.applications).toEqual([])
    expect(status.leftovers).toMatchObject([
      {
        unknown: null,
        left: [
          { release: 'a', application: 'a', reason: 'departed' },
          { release: 'b', application: 'b', reason: 'departed' },
        ],
      },
    ])
    expect(writesOn(fake, before)).toEqual([])
    expect(serviceNames(fake)).toEqual(['a_app', 'b_app'])
    expect(await toldOf(store, 'default')).toContain('applications.empty')
    expect(await toldOf(store, 'a')).toContain('application.removed')
    // An unreadable app set is not empty, so nothing is reported as departed because of it.
    scratch.appSetText('applications:')
    await one.later(60_000)
    expect((await one.prune.service.status()).leftovers).toMatchObject([{ unknown: mentions('app set', 'failed to load') }])
  })

  it('wakes a changed application at once, and resets its failures', { timeout: 60_000 }, async () => {
    const { fake, one } = await world()
    scratch.appSet({ name: 'a', repo: 'nowhere' }, two.b)
    await one.round()
    for (let failed = 1; failed < 4; failed++) await one.later(1_800_000)
    expect(await one.shown('a')).toMatchObject({ failures: 4, sync: 'unknown', health: 'unknown' })
    expect((await one.shown('a')).error).toMatch(/nowhere at main/)
    scratch.appSet(two.a, two.b)
    await one.later(10_000)
    expect(await one.shown('a')).toMatchObject({ failures: 0, error: null, sync: 'synced' })
    expect(serviceNames(fake)).toEqual(['a_app', 'b_app'])
  })

  it(
    'drops an application only when its work has ended, and starts a new one with the same name after that',
    { timeout: 60_000 },
    async () => {
      const { store, fake, one } = await world()
      await one.prune.stop(0)
      const { engine, hung, hangs } = hungOn(fake)
      const slow = await pruneController(scratch, store, { swarms: { '': engine } })
      const ticking = async (probe: () => Promise<boolean> | boolean, what: string): Promise<void> => {
        await until(async () => {
          await slow.prune.tick()
          return probe()
        }, what)
      }
      const appSetOf = async (...applications: AppSpec[]): Promise<void> => {
        scratch.appSet(...applications)
        const { triedAt } = (await slow.prune.service.status()).appSet
        await advance(store, 70_000)
        slow.clock.ms += 5000
        await ticking(async () => (await slow.prune.service.status()).appSet.triedAt !== triedAt, 'the app set is read')
      }
      scratch.appSet(two.a)
      await ticking(() => hangs() === 1, 'a service is asked for')
      await appSetOf(two.b)
      await ticking(async () => (await slow.shown('a')).state === 'draining', 'it is draining')
      await expect(slow.prune.service.apply('a', { actor: root })).rejects.toMatchObject({ code: 'not_found' })
      expect((await slow.prune.service.status()).pruneHeldBy).toContainEqual(
        expect.objectContaining({ application: 'a', reason: 'leaving' }),
      )
      // A new application with the same name must wait.
      await appSetOf({ name: 'a', automated: false })
      expect(await slow.shown('a')).toMatchObject({ state: 'draining', policy: { automated: true } })
      hung.resolve()
      await slow.round()
      await slow.round()
      expect(await slow.shown('a')).toMatchObject({ state: 'active', policy: { automated: false } })
      const codes = await toldOf(store, 'a')
      expect(codes.filter((code) => /added|removed/.test(code))).toEqual(['application.added', 'application.removed', 'application.added'])
    },
  )
  it('that loads just as one of its applications ends starts the next one with that name only once', { timeout: 60_000 }, async () => {
    const { store, fake, one } = await world()
    await one.prune.stop(0)
    const { engine, hung, hangs } = hungOn(fake)
    // Pause the first write after the ended application's row is deleted: the app set sync has then decided but not yet written.
    const beginning = Promise.withResolvers<void>()
    const reached = Promise.withResolvers<void>()
    let gate: 'open' | 'watching' | 'closed' = 'open'
    const gated: Store = {
      dialect: store.dialect,
      description: store.description,
      now: () => store.now(),
      read: (body) => store.read(body),
      close: () => store.close(),
      async write(body) {
        if (gate === 'closed') {
          gate = 'open'
          reached.resolve()
          await beginning.promise
        }
        const written = await store.write(body)
        if (gate === 'watching' && (await store.read((session) => applicationRow(session, 'default', 'a'))) === undefined) gate = 'closed'
        return written
      },
    }
    const slow = await pruneController(scratch, gated, { swarms: { '': engine } })
    const ticking = (probe: () => Promise<boolean> | boolean, what: string): Promise<unknown> =>
      until(async () => {
        await slow.prune.tick()
        return probe()
      }, what)
    scratch.appSet(two.a)
    await ticking(() => hangs() === 1, 'a service is asked for')
    for (const [applications, loaded] of [
      [[], 'it is draining'],
      [[two.a], 'it is declared again'],
    ] as const) {
      scratch.appSet(...applications)
      await advance(store, 10_000)
      await ticking(async () => {
        const { appSet } = await slow.prune.service.status()
        return appSet.applications === applications.length && (await slow.shown('a')).state === 'draining'
      }, loaded)
    }
    gate = 'watching'
    hung.resolve()
    await reached.promise
    await advance(store, 10_000)
    await slow.prune.tick()
    // Long enough to read the file and decide again, if nothing prevented that.
    for (let turn = 0; turn < 200; turn++) await new Promise((resolve) => setImmediate(resolve))
    beginning.resolve()
    await slow.round()
    expect((await slow.shown('a')).state).toBe('active')
    const codes = await toldOf(store, 'a')
    expect(codes.filter((code) => /added|removed/.test(code))).toEqual(['application.added', 'application.removed', 'application.added'])
  })
})
