import { expect, it, onTestFinished } from 'vitest'
import { createEngineQueue, engineSlots } from '../../src/engine/budget/engine-queue.ts'
import { createLease, getLease, releaseLease } from '../../src/engine/leases/index.ts'
import { drain } from '../support/drain.ts'
import { ann, leaseOn, manualEngine } from '../support/engine.ts'
import { scratchFolder } from '../support/git.ts'
import { scriptedProvider, testScope } from '../support/scripted-provider.ts'
import { eachStore } from '../support/stores.ts'

const never = new AbortController().signal
const fill = (queue, work) => Promise.all(Array.from({ length: engineSlots }, () => queue(work, testScope, never)))

it('admits callers in order, drops a cancelled one, and keeps other queues open', async () => {
  const queue = createEngineQueue()
  const [first] = await fill(queue, 'create')
  const cancel = new AbortController()
  const waiting = [cancel.signal, never].map((signal) => queue('create', testScope, signal))
  cancel.abort()
  expect(await queue('remove', testScope, never)).toMatchObject({ hasWaited: false })
  expect(await queue('create', 'another', never)).toMatchObject({ hasWaited: false })
  first.end()
  expect(await Promise.all(waiting)).toMatchObject([null, { hasWaited: true }])
})

it('shares its slots through a folder', async () => {
  const { folder, remove } = scratchFolder()
  onTestFinished(remove)
  const [first, ...others] = await fill(createEngineQueue(folder), 'remove')
  const queue = createEngineQueue(folder)
  expect(await queue('remove', testScope, AbortSignal.timeout(50))).toBeNull()
  first.end()
  const turn = await queue('remove', testScope, never)
  expect(turn).not.toBeNull()
  for (const one of [turn, ...others]) one.end()
})

eachStore('work that waits for an Engine', (open) => {
  const begin = async () => {
    const provider = Object.assign(scriptedProvider(), { isEngine: true })
    const engine = await manualEngine(await open(), provider)
    const { context } = engine
    /** Drains the engine, and calls `meanwhile` while its work waits for a slot. */
    const whileQueued = async (work, meanwhile) => {
      const { engineQueue } = context
      const turns = await fill(engineQueue, work)
      const queued = Promise.withResolvers()
      context.engineQueue = (...given) => {
        queued.resolve()
        return engineQueue(...given)
      }
      const draining = drain(engine)
      await queued.promise
      await meanwhile()
      for (const turn of turns) turn.end()
      await draining
    }
    return { provider, engine, context, whileQueued }
  }

  it.each([true, false])('creates nothing if it was cancelled meanwhile: %s', async (isCancelled) => {
    const { provider, context, whileQueued } = await begin()
    const { lease } = await createLease(context, ann, {})
    await whileQueued('create', () => isCancelled && releaseLease(context, ann, lease.id, {}))
    expect(provider.count('create')).toBe(isCancelled ? 0 : 1)
  })

  it.each([true, false])('reads the box only in its turn, and leaves it if it was labelled keep meanwhile: %s', async (isKept) => {
    const { provider, engine, context, whileQueued } = await begin()
    const lease = await leaseOn(engine)
    await releaseLease(context, ann, lease.id, {})
    await whileQueued('remove', () => {
      if (isKept) provider.boxes.get(lease.cloudID).labels = { 'do-not-delete': 'true' }
    })
    expect((await getLease(context, ann, lease.id)).cleanup.state).toBe(isKept ? 'held' : 'gone')
    expect(provider.boxes.size).toBe(Number(isKept))
  })
})
