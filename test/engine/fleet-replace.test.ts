import { expect, it } from 'vitest'
import { createDeclarations } from '../../src/engine/admin/backends/declared.ts'
import { updateBackend } from '../../src/engine/admin/backends/update.ts'
import { addHold, createFleet, listFindings, listFleetBoxes, replaceFleetBox, scaleFleet } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { loadWatched } from '../../src/engine/groups/watched.ts'
import { recordedDeadline } from '../../src/engine/keeping/deadline.ts'
import { extendLease } from '../../src/engine/leases/extend.ts'
import { createLease } from '../../src/engine/leases/index.ts'
import { drain } from '../support/drain.ts'
import { ann, root } from '../support/engine.ts'
import { eventsOf, fleetNamed, fleetOf } from '../support/fleets.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { advance, eachStore } from '../support/stores.ts'

const minute = 60_000
const refused = () => ({ kind: 'rejected', code: 'quota', message: 'the quota is used up' })

const boxesOf = (engine) => listFleetBoxes(engine.context, root, 'ci')
const explain = (engine, key) => explainKey(engine.context, root, key, new AbortController().signal)
const statesOf = async (engine) => (await boxesOf(engine)).map(({ state }) => state)
const causesOf = async (engine) => (await eventsOf(engine.context.store, 'removal.opened')).map(({ cause }) => cause)
const setImage = async (engine, image) => updateBackend(engine.context, root, (await fleetNamed(engine)).backend, { config: { image } })
const pass = async (engine, times, ms = minute) => {
  for (let step = 0; step < times; step++) {
    await advance(engine.context.store, ms)
    await drain(engine)
  }
}

eachStore('a fleet that looks after itself', (open) => {
  const startedEngine = startedEngines(open)
  const started = async () => {
    const world = await startedEngine()
    world.provider.parseConfig = (config) => ({ ...config })
    return world
  }

  it('replaces outdated boxes one at a time, also those of an earlier version, which the upgrade leaves alone', async () => {
    const { engine, provider } = await started()
    await fleetOf(engine, 3)
    await engine.context.store.write((tx) => tx.db.updateTable('instances').set({ made_from: null }).execute())
    await pass(engine, 1)
    expect([await statesOf(engine), provider.count('create')]).toEqual([['ready', 'ready', 'ready'], 3])
    const existing = []
    provider.onCreate = (request) => void existing.push([provider.boxes.size, request.config.image])
    await setImage(engine, 'new')
    expect(await fleetNamed(engine)).toMatchObject({ ready: 0, coming: 0, outdated: 3 })
    await pass(engine, 8)
    expect(existing).toEqual(Array.from({ length: 3 }, () => [3, 'new']))
    expect(await causesOf(engine)).toEqual(['fleet-outdated', 'fleet-outdated', 'fleet-outdated'])
    expect(await fleetNamed(engine)).toMatchObject({ state: 'running', ready: 3, outdated: 0, ending: 0 })
  })

  it("follows a declared fleet's own image, which overrides the backend's", async () => {
    const { engine, provider } = await started()
    provider.machineChoices = () => ({ images: [] })
    await fleetOf(engine, 1, { machine: { image: 'own' } })
    await setImage(engine, 'new')
    expect(await statesOf(engine)).toEqual(['ready'])
    await createDeclarations(engine.context, [], [{ project: 'default', name: 'ci', size: 1, machine: { image: 'next' } }])()
    expect(await statesOf(engine)).toEqual(['outdated'])
    await pass(engine, 2)
    expect(await fleetNamed(engine)).toMatchObject({ machine: { image: 'next' }, ready: 1, outdated: 0 })
  })

  it('gives no lease an outdated box', async () => {
    const { engine } = await started()
    await fleetOf(engine, 1)
    await setImage(engine, 'new')
    expect(await createLease(engine.context, ann, { fleet: 'ci' })).toMatchObject({
      lease: { state: 'provisioning' },
      warnings: [expect.stringContaining('is replacing its idle boxes')],
    })
  })

  it('keeps the old boxes while the new image fails, and uses them again when it is restored', async () => {
    const { engine, provider } = await started()
    await fleetOf(engine, 2)
    const before = await boxesOf(engine)
    provider.onCreate = refused
    await setImage(engine, 'broken')
    await pass(engine, 6)
    expect(await fleetNamed(engine)).toMatchObject({ state: 'held', outdated: 2 })
    await setImage(engine, null)
    await pass(engine, 1)
    expect(await boxesOf(engine)).toEqual(before)
    expect(await fleetNamed(engine)).toMatchObject({ state: 'running', ready: 2 })
  })

  it('replaces the idle box that an operator names, but none that is leased or held', async () => {
    const { engine } = await started()
    await fleetOf(engine, 3)
    const { lease } = await createLease(engine.context, ann, { fleet: 'ci' })
    await drain(engine)
    const [held, bad] = (await boxesOf(engine)).filter(({ state }) => state === 'ready')
    await addHold(engine.context, root, { targetType: 'instance', targetID: held.instanceID, reason: 'evidence' })
    const replace = (key, actor = root) => replaceFleetBox(engine.context, actor, 'ci', key)
    for (const key of [lease.instanceID, held.name]) await expect(replace(key)).rejects.toMatchObject({ code: 'in_use' })
    await expect(replace('nothing')).rejects.toMatchObject({ code: 'not_found' })
    await expect(replace(bad.name, ann)).rejects.toMatchObject({ code: 'forbidden' })
    expect(await replace(bad.cloudID)).toMatchObject({ box: { name: bad.name, state: 'replacing' }, warnings: [] })
    await pass(engine, 2)
    expect(await causesOf(engine)).toEqual(['fleet-replaced'])
    expect((await boxesOf(engine)).map(({ name }) => name)).not.toContain(bad.name)
    expect(await fleetNamed(engine)).toMatchObject({ ready: 3, taken: 1, setAside: 1 })
  })

  it('forecasts no replacement while it is paused', async () => {
    const { engine } = await started()
    await fleetOf(engine, 1)
    await scaleFleet(engine.context, root, 'ci', { paused: true })
    const [{ instanceID }] = await boxesOf(engine)
    await replaceFleetBox(engine.context, root, 'ci', instanceID)
    await pass(engine, 2)
    const firstEnd = async () => (await explain(engine, instanceID)).forecast.ends.find(({ by }) => by === 'fleet')
    expect(await firstEnd()).toMatchObject({ earliest: null, blockedBy: [{ kind: 'pause' }] })
    expect((await explain(engine, 'default/ci')).forecast).toMatchObject({
      summary: [expect.stringContaining('is paused'), expect.stringContaining('Will not be deleted while its fleet is paused')],
      next: [{ command: expect.stringContaining('fleet scale ci --resume') }],
    })
    await scaleFleet(engine.context, root, 'ci', { paused: false })
    expect(await firstEnd()).toMatchObject({ earliest: expect.any(String), blockedBy: [] })
  })

  it.each(['rejected', 'uncertain'])('shows the reason of the first %s create, until a later one works', async (kind) => {
    const { engine, provider } = await started()
    provider.onCreate = () => ({ ...refused(), kind, resource: null })
    expect((await createFleet(engine.context, root, { name: 'ci', size: 1 })).fleet.createError).toBeNull()
    await drain(engine)
    expect(await fleetNamed(engine)).toMatchObject({ state: 'running', createError: 'the quota is used up' })
    expect((await explain(engine, 'default/ci')).heldBack).toMatchObject([{ what: 'a failed box: the quota is used up' }])
    provider.onCreate = undefined
    await pass(engine, 5, 2 * minute)
    expect(await scaleFleet(engine.context, root, 'ci', { size: 2 })).toMatchObject({ ready: 1, createError: null })
  })

  it("leaves an earlier attempt's deadline alone when the lease of its box is extended", async () => {
    const { engine, provider } = await started()
    const { context } = engine
    await fleetOf(engine, 0)
    const outcomes = [{ kind: 'uncertain', message: 'no answer', resource: null }]
    provider.onCreate = () => outcomes.pop()
    const { lease } = await createLease(context, ann, { fleet: 'ci', ttlSeconds: 3600, createAttemptID: `cat_${'0'.repeat(32)}` })
    await pass(engine, 5, 2 * minute)
    const deadlines = async () => {
      const attempts = await context.store.read(({ db }) => db.selectFrom('attempts').selectAll().orderBy('number').execute())
      return (await loadWatched(context, attempts, await context.store.now())).map((one) => recordedDeadline(provider, one))
    }
    const [earlier, bound] = await deadlines()
    await extendLease(context, ann, lease.id, 3600)
    expect(await deadlines()).toEqual([earlier, bound + 60 * minute])
  })

  it('shows why the account is unreachable before any create call, until it is reached', async () => {
    const { engine, provider } = await started()
    await fleetOf(engine, 1)
    const scope = provider.scope.bind(provider)
    provider.scope = async () => ({ kind: 'unknown', error: 'connection refused' })
    await scaleFleet(engine.context, root, 'ci', { size: 2 })
    await drain(engine)
    expect([(await fleetNamed(engine)).createError, provider.count('create')]).toEqual([expect.stringContaining('connection refused'), 1])
    provider.scope = scope
    await pass(engine, 5, 2 * minute)
    expect(await fleetNamed(engine)).toMatchObject({ ready: 2, createError: null })
  })

  it.each([
    ['resumes by itself after errors', false, { state: 'running', ready: 2 }, 'resolved'],
    ['stays suspended if a person paused it', true, { state: 'held', ready: 0, retryAt: null }, 'open'],
  ])('%s', async (_, paused, fleet, finding) => {
    const { engine, provider } = await started()
    provider.onCreate = refused
    await createFleet(engine.context, root, { name: 'ci', size: 2 })
    await pass(engine, 4)
    expect((await fleetNamed(engine)).state).toBe('held')
    if (paused) await scaleFleet(engine.context, root, 'ci', { paused })
    const failed = provider.count('create')
    await pass(engine, 3, 5 * minute)
    expect(provider.count('create') - failed).toBe(paused ? 0 : 2)
    provider.onCreate = undefined
    await pass(engine, 6, 5 * minute)
    expect(await fleetNamed(engine)).toMatchObject(fleet)
    expect(await listFindings(engine.context, root, { limit: 10 })).toMatchObject([{ code: 'fleet-held', state: finding }])
  })
})
