/** The backstop never stops a box that is leased, retained or held, and no box is leased for longer than its backstop allows. */
import { afterEach, expect, it } from 'vitest'
import { addHold, adoptInstallation } from '../../src/engine/admin/index.ts'
import type { Engine } from '../../src/engine/engine.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { copyDatabase } from '../support/copies.ts'
import { ann, leaseOn, leaseWhen, makeEngine, root } from '../support/engine.ts'
import { boxesAtRest, fleetOf } from '../support/fleets.ts'
import { t0 } from '../support/lease-suite.ts'
import { gate, wipingProvider } from '../support/scripted-provider.ts'
import { eachStore, setClock, type TestDatabase } from '../support/stores.ts'
import { until } from '../support/until.ts'

const daySeconds = 86_400
const unavailable = (): Promise<void> => Promise.reject(new Error('HTTP 503'))

/** Boxes whose backstops behave like Docker's: moves are ordered, and a wipe restarts them. */
const clockedBoxes = () => {
  const provider = wipingProvider()
  const clocks = new Map<string | null, { endsAt: number; order: number; lifetimeMs: number }>()
  const boxes = {
    provider,
    now: t0,
    /** The seconds of each finished move, successful or not. */
    tried: [] as number[],
    beforeMove: async (_seconds: number): Promise<void> => {},
    secondsLeft: (lease: LeaseView): number => ((clocks.get(lease.cloudID)?.endsAt ?? 0) - boxes.now) / 1000,
    pass: (engine: Engine, seconds: number): Promise<void> => setClock(engine.context.store, (boxes.now += seconds * 1000)),
  }
  const start = (id: string, lifetimeMs: number): undefined => void clocks.set(id, { endsAt: boxes.now + lifetimeMs, order: 0, lifetimeMs })
  provider.onCreate = (request) => start(`${request.ref}-${request.attemptNumber}`, request.maximumLifetimeSeconds * 1000)
  provider.onClear = ({ nativeId }) => start(nativeId, clocks.get(nativeId)?.lifetimeMs ?? 0)
  provider.rearm = async ({ nativeId }, seconds, _config, { order }) => {
    try {
      await boxes.beforeMove(seconds)
      const clock = clocks.get(nativeId)
      if (!clock || clock.endsAt <= boxes.now) throw new Error('it does not run')
      if (clock.order > order) throw new Error('it was already set for a later lease')
      Object.assign(clock, { order, endsAt: boxes.now + seconds * 1000 })
    } finally {
      boxes.tried.push(seconds)
    }
  }
  return boxes
}

const leaseFor = async (engine: Engine, seconds: number): Promise<LeaseView> => {
  await boxesAtRest(engine.context.store)
  return leaseOn(engine, { fleet: 'ci', ttlSeconds: seconds, idleTimeoutSeconds: seconds })
}

const giveBack = async (engine: Engine, lease: LeaseView): Promise<void> => {
  await releaseLease(engine.context, ann, lease.id, {})
  await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'returned')
}

const watchTimes = async ({ context }) =>
  (await context.store.read(({ db }) => db.selectFrom('attempts').select('watch_at').execute())).map((row) => row.watch_at)

eachStore("the backstop of a fleet's box", (_open, database) => {
  const undo: (() => Promise<void>)[] = []
  afterEach(async () => {
    for (const step of undo.splice(0).toReversed()) await step()
  })
  const started = async (boxes: ReturnType<typeof clockedBoxes>, db: TestDatabase): Promise<Engine> => {
    const store = await db.open()
    await setClock(store, boxes.now)
    const engine = await makeEngine(store, boxes.provider)
    undo.push(async () => {
      await engine.stop()
      await store.close()
    })
    await engine.start()
    return engine
  }
  const stopNewest = async (): Promise<void> => undo.pop()?.()

  it.each([true, false])(
    'must be extended after a wipe before the box is leased, whatever was recorded earlier (extended: %s)',
    async (moves) => {
      const boxes = clockedBoxes()
      const engine = await started(boxes, await database())
      await fleetOf(engine, 0, { ttlSeconds: 60 })
      const first = await leaseFor(engine, 60)
      await giveBack(engine, first)
      const second = await leaseFor(engine, 7200)
      expect(second.instanceID).toBe(first.instanceID)
      await boxesAtRest(engine.context.store)
      if (!moves) boxes.beforeMove = unavailable
      await giveBack(engine, second)
      const third = await leaseFor(engine, 3600)
      expect(boxes.secondsLeft(third)).toBeGreaterThanOrEqual(3600)
      expect(third.instanceID === first.instanceID).toBe(moves)
    },
  )

  it('is retried in time if a call fails for a box retained 20 s before its end', async () => {
    const boxes = clockedBoxes()
    const engine = await started(boxes, await database())
    await fleetOf(engine, 0)
    const lease = await leaseFor(engine, 600)
    await boxesAtRest(engine.context.store)
    await boxes.pass(engine, 580)
    boxes.beforeMove = unavailable
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    await until(() => boxes.tried.includes(365 * daySeconds), 'the call has failed')
    boxes.beforeMove = async () => {}
    await expect.poll(async () => (await watchTimes(engine))[0] - (await engine.context.store.now())).toBe(10_000)
    await boxes.pass(engine, 10)
    engine.context.signals.wake('backstop')
    await expect.poll(() => boxes.secondsLeft(lease)).toBe(365 * daySeconds)
  })

  it('of a held box is not shortened by a late call for its lease (I10)', async () => {
    const boxes = clockedBoxes()
    const engine = await started(boxes, await database())
    await fleetOf(engine, 1)
    const [called, slow] = [gate(), gate()]
    boxes.beforeMove = async (seconds) => {
      if (seconds >= daySeconds) return
      called.open()
      await slow.promise
    }
    const lease = await leaseFor(engine, 45)
    await called.promise
    await addHold(engine.context, root, { targetType: 'lease', targetID: lease.id, reason: 'evidence' })
    await releaseLease(engine.context, ann, lease.id, { delete: true })
    await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'held')
    slow.open()
    await until(() => boxes.tried.includes(45 + 300), 'the late call has ended')
    expect(boxes.secondsLeft(lease)).toBeGreaterThanOrEqual(daySeconds)
  })

  it('is extended by a restored database after adoption, although the original had kept using the box', async () => {
    const boxes = clockedBoxes()
    const db = await database()
    const before = await started(boxes, db)
    await fleetOf(before, 0)
    const lease = await leaseFor(before, 600)
    await stopNewest()
    const backup = await copyDatabase(db.target)
    undo.push(() => backup.drop())
    const original = await started(boxes, db)
    await giveBack(original, lease)
    expect((await leaseFor(original, 7200)).instanceID).toBe(lease.instanceID)
    await boxesAtRest(original.context.store)
    await stopNewest()
    boxes.now += 3_600_000
    const restored = await started(boxes, backup)
    await leaseWhen(restored, lease.id, (view) => view.cleanup.state === 'held')
    // Control: until adoption the original controls the backstop.
    expect(boxes.secondsLeft(lease)).toBe(3600 + 300)
    await adoptInstallation(restored.context, root, { reason: 'the original is gone', original: 'stopped' })
    // Adoption holds it for a day.
    await expect.poll(() => boxes.secondsLeft(lease)).toBe(daySeconds + 3600)
  })
})
