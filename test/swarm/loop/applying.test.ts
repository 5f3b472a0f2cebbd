/** Applies through the loop: waves, drift, rollbacks, leftovers, and a crash at any call. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { sql } from 'kysely'
import { createSwarm } from '../../../src/swarm/docker/index.ts'
import {
  compose,
  filesOf,
  imagesOn,
  pruneController,
  pruneScratch,
  releaseFile,
  serviceNames,
  stopClock,
  toldOf,
  writesOn,
  type Scratch,
} from '../../support/prune-world.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

const { signal } = new AbortController()
const waves = { 'a.releases.yaml': releaseFile({ base: { wave: 1 }, front: { wave: 2 } }), 'base.yml': compose(), 'front.yml': compose() }

eachStore('an apply', (open) => {
  const world = async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    return { store, fake, one: await pruneController(scratch, store, { swarms: { '': fake.engine } }) }
  }

  it('starts a wave only when the previous one is healthy, also in later reconciliations', { timeout: 90_000 }, async () => {
    const { fake, one } = await world()
    scratch.repository('repo').commit(waves)
    scratch.appSet({ name: 'a', policy: { timeout: '1m' } })
    fake.tasks.set('base_app', [{ state: 'failed', error: 'exit 1' }])
    await one.round()
    expect(serviceNames(fake)).toEqual(['base_app'])
    expect((await one.shown('a')).error).toMatch(/wave 2 was not started: service base_app: 0 of 1 running; 1 failed: exit 1.*60 s/)
    expect(await one.shown('a')).toMatchObject({ sync: 'out-of-sync', health: 'missing', failures: 1 })
    // The first wave is recorded as deployed, but the barrier still applies.
    await one.later(180_000)
    expect(serviceNames(fake)).toEqual(['base_app'])
    fake.tasks.delete('base_app')
    await one.later(360_000)
    expect(serviceNames(fake)).toEqual(['base_app', 'front_app'])
    expect(await one.shown('a')).toMatchObject({ sync: 'synced', health: 'healthy', failures: 0, error: null })
  })

  it('starts no wave after a failed one', { timeout: 90_000 }, async () => {
    const { fake, one } = await world()
    scratch.repository('repo').commit(waves)
    scratch.appSet({ name: 'a' })
    // Something else takes the name during the apply.
    const swarm = createSwarm(fake.engine)
    fake.between = (call) => {
      if (call !== 'POST /networks/create' || serviceNames(fake).length > 0) return
      fake.between = null
      void swarm.services.create({ Name: 'base_app', Labels: {}, TaskTemplate: { ContainerSpec: { Image: 'x' } } }, { signal })
    }
    await one.round()
    expect(serviceNames(fake)).toEqual(['base_app'])
    expect((await one.shown('a')).error).toMatch(/base/)
    expect(imagesOn(fake)).toEqual(['base_app x'])
  })

  it('with wait fails if the release does not become healthy; without wait, that is only shown', { timeout: 90_000 }, async () => {
    const { store, fake, one } = await world()
    scratch.repository('repo').commit({ ...filesOf('w'), ...filesOf('n') })
    for (const name of ['w_app', 'n_app']) fake.tasks.set(name, [{ state: 'failed', error: 'exit 1' }])
    // One at a time, because a wait here advances the shared clock.
    scratch.appSet({ name: 'n' })
    await one.round()
    scratch.appSet({ name: 'w', policy: { wait: true, timeout: '30s' } }, { name: 'n' })
    await one.later(10_000)
    expect(await one.shown('w')).toMatchObject({ sync: 'synced', health: 'degraded', failures: 1 })
    expect(await one.shown('n')).toMatchObject({ sync: 'synced', health: 'degraded', failures: 0, error: null })
    expect(await toldOf(store, 'n')).toContain('application.degraded')
    fake.tasks.clear()
    await one.later(180_000)
    expect(await one.shown('w')).toMatchObject({ health: 'healthy', failures: 0 })
    expect((await toldOf(store, 'n')).at(-1)).toBe('application.healthy')
  })

  it('corrects drift with live drift detection or on request, and otherwise only reports it', { timeout: 90_000 }, async () => {
    const { store, fake, one } = await world()
    scratch.repository('repo').commit({ ...filesOf('told'), ...filesOf('live') })
    scratch.appSet({ name: 'told' }, { name: 'live', more: { driftDetection: 'live' } })
    await one.round()
    const { services } = createSwarm(fake.engine)
    const byHand = async (): Promise<void> => {
      for (const { id, version, spec } of fake.objects('service')) {
        const text = JSON.stringify(spec).replaceAll('app:1', 'app:hand')
        await services.update(id, version, JSON.parse(text) as typeof spec & { Labels: Record<string, string> }, { signal })
      }
    }
    await byHand()
    await one.later(180_000)
    expect(imagesOn(fake)).toEqual(['live_app app:1', 'told_app app:hand'])
    expect(await one.shown('told')).toMatchObject({ sync: 'synced', drift: 'detected', failures: 0, error: null })
    expect(await one.shown('live')).toMatchObject({ sync: 'synced', drift: 'none' })
    expect(await toldOf(store, 'told')).toContain('application.drifted')
    await one.prune.service.apply('told', { actor: root })
    await one.round()
    expect(imagesOn(fake)).toEqual(['live_app app:1', 'told_app app:1'])
    // An external change between the last snapshot and the request is detected too.
    await byHand()
    one.clock.ms += 1
    await one.prune.service.apply('told', { actor: root })
    await one.round()
    expect(imagesOn(fake)).toContain('told_app app:1')
    expect((await one.shown('told')).ended).toMatchObject({ outcome: 'applied' })
    expect(await toldOf(store, 'told')).toContain('application.drift-ended')
  })

  it('deletes nothing that is no longer declared, and shows all of it', { timeout: 90_000 }, async () => {
    const { fake, one } = await world()
    const repository = scratch.repository('repo')
    const both = { services: { app: { image: 'app:1' }, extra: { image: 'app:1' } } }
    repository.commit({
      'a.releases.yaml': releaseFile({ kept: {}, dropped: {} }),
      'kept.yml': JSON.stringify(both),
      'dropped.yml': compose(),
    })
    scratch.appSet({ name: 'a' })
    const { services, configs } = createSwarm(fake.engine)
    const stack = { 'com.docker.stack.namespace': 'strangers' }
    await services.create({ Name: 'strangers_x', Labels: stack, TaskTemplate: { ContainerSpec: { Image: 'x' } } }, { signal })
    await configs.create({ Name: 'leasehold.rel.aaaaaaaaaaaa', Labels: { 'leasehold.record': 'head' }, Data: 'aGk=' }, { signal })
    await one.round()
    expect(serviceNames(fake)).toEqual(['dropped_app', 'kept_app', 'kept_extra', 'strangers_x'])
    repository.commit({ 'a.releases.yaml': releaseFile({ kept: {} }), 'kept.yml': compose() })
    const before = fake.calls.length
    await one.later(180_000)
    await one.later(60_000)
    expect(serviceNames(fake)).toEqual(['dropped_app', 'kept_app', 'kept_extra', 'strangers_x'])
    expect(fake.calls.slice(before).filter((call) => call.startsWith('DELETE'))).toEqual([])
    const shown = await one.shown('a')
    expect(shown.releases[0]?.orphaned).toContainEqual({ kind: 'service', name: 'kept_extra' })
    expect(shown).toMatchObject({ error: null, failures: 0, declared: ['kept'] })
    const [leftovers] = (await one.prune.service.status()).leftovers
    expect(leftovers).toMatchObject({
      left: [{ reason: 'orphaned', release: 'dropped', application: 'a' }],
      unmanaged: [{ release: 'strangers', controller: null }],
      poison: [{ name: 'leasehold.rel.aaaaaaaaaaaa' }],
    })
    expect((await one.prune.service.diff('a')).text).toMatch(/orphaned {3}release dropped/)
    // Later reconciliations write nothing for it.
    const quiet = fake.calls.length
    await one.later(180_000)
    expect(writesOn(fake, quiet)).toEqual([])
  })

  it('stores no secret in the database, from a value or from a file', { timeout: 90_000 }, async () => {
    const { store, one } = await world()
    const text = JSON.stringify({
      services: { app: { image: 'app:1', environment: { DB_PASSWORD: 'hunter22-value' }, secrets: ['token'] } },
      secrets: { token: { file: './token.txt' } },
    })
    scratch.repository('repo').commit({ ...filesOf('a'), 'a.yml': text, 'token.txt': 'hunter22-content' })
    scratch.appSet({ name: 'a', automated: false })
    await one.round()
    await one.prune.service.apply('a', { actor: root })
    await one.round()
    expect(await one.shown('a')).toMatchObject({ sync: 'synced' })
    for (const table of ['applications', 'app_sets', 'events', 'audit']) {
      const { rows } = await store.read(({ db }) => sql<Record<string, unknown>>`select * from ${sql.table(table)}`.execute(db))
      expect(rows.length, table).toBeGreaterThan(0)
      expect(JSON.stringify(rows), table).not.toMatch(/hunter22/)
    }
    // The masked field is present, so the test would detect a leak.
    expect(JSON.stringify(await one.prune.service.diff('a'))).toContain('token')
  })

  it.each(['die-before', 'die-after', 'lose-answer'] as const)(
    'that dies at any call is finished by the next process, without duplicates: %s',
    { timeout: 170_000 },
    async (fault) => {
      const store = await open()
      await stopClock(store)
      const repository = scratch.repository('repo')
      let version = 0
      const fake = new FakeSwarm()
      scratch.repository('repo').commit(filesOf('a', 'app:0'))
      scratch.appSet({ name: 'a' })
      const clock = { ms: 1_000_000 }
      let one = await pruneController(scratch, store, { swarms: { '': fake.engine }, clock })
      await one.round()
      for (let at = 6; at < 60; at += 5) {
        version++
        repository.commit(filesOf('a', `app:${version}`))
        clock.ms += 2000
        const from = fake.calls.length
        fake.plan(fault, at)
        await one.prune.service.apply('a', { actor: root })
        await one.round()
        const reached = fake.calls.length - from >= at
        fake.revive()
        if (fault !== 'lose-answer') {
          // Record in the database that the process died.
          await store.write(async (tx) => {
            await tx.db.updateTable('app_sets').set({ lock_owner: null, lock_until: null }).execute()
            await tx.db.updateTable('controller_leases').set({ lock_owner: null, lock_until: null }).execute()
          })
          one = await pruneController(scratch, store, { swarms: { '': fake.engine }, clock })
        }
        await one.round()
        await one.later(1_800_000)
        expect(imagesOn(fake), `${fault} at ${at}`).toEqual([`a_app app:${version}`])
        expect(await one.shown('a')).toMatchObject({ sync: 'synced', drift: 'none', error: null, failures: 0, request: null })
        if (!reached) break
      }
      expect(version).toBeGreaterThan(2)
    },
  )
})
