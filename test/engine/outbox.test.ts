import { afterEach, expect, it } from 'vitest'
import { createToken } from '../../src/engine/admin/index.ts'
import { openOutbox } from '../../src/engine/notify/outbox.ts'
import { makeBench, root } from '../api/support.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'

eachStore('the notification outbox', (openStore) => {
  let bench
  afterEach(() => bench.close())
  const start = async (changes = {}) => {
    bench = await makeBench(await openStore(), { start: false })
    await setClock(bench.store, await bench.store.now())
    const got = []
    const receiver = { name: 'a', type: 'slack', events: ['token.*'], projects: null, before: async () => {}, ...changes }
    receiver.send = async ({ targets }) => (await receiver.before(), void got.push(targets[0].name))
    const outbox = await openOutbox(bench.engine.context, [receiver])
    const happen = (name, project = null) => createToken(bench.engine.context, root, { name, role: 'user', project })
    return { got, receiver, outbox, happen, deliver: () => outbox.deliver(receiver) }
  }

  it('sends the chosen events since it was configured, once and in order, across pages', async () => {
    const { got, happen, deliver } = await start({ projects: ['other'] })
    const names = Array.from({ length: 110 }, (_, index) => `t${index}`)
    await happen('elsewhere', 'default')
    await happen('everywhere')
    await bench.call('POST', '/v1/holds', { targetType: 'project', targetID: 'other', reason: 'another code' })
    for (const name of names) await happen(name, 'other')
    expect([await deliver(), await deliver(), await deliver(), got]).toEqual([true, false, false, names])
  })

  it('retries a failure when the receiver asks, and keeps later events behind it', async () => {
    const { got, receiver, outbox, happen, deliver } = await start()
    receiver.before = () => Promise.reject(Object.assign(new Error('HTTP 429'), { retryAfterMs: 60_000 }))
    await happen('one')
    await deliver()
    expect(await outbox.targets()).toMatchObject([{ failures: 1, error: 'HTTP 429', deliveredAt: null }])
    receiver.before = async () => {}
    await happen('two')
    await advance(bench.store, 59_000)
    await deliver()
    expect(got).toEqual([])
    await advance(bench.store, 2000)
    await deliver()
    expect([got, await outbox.targets()]).toMatchObject([['one', 'two'], [{ failures: 0, error: null, retryAt: null }]])
  })

  it('lets another replica take over only after the lock has expired', async () => {
    const { got, receiver, happen, deliver } = await start()
    const other = await openOutbox({ ...bench.engine.context, replicaId: 'other' }, [receiver])
    const [sending, stalled] = [Promise.withResolvers(), Promise.withResolvers()]
    receiver.before = () => (sending.resolve(), stalled.promise)
    await happen('one')
    await happen('two')
    const first = deliver()
    await sending.promise
    receiver.before = async () => {}
    await other.deliver(receiver)
    expect(got).toEqual([])
    await advance(bench.store, 16_000)
    await other.deliver(receiver)
    stalled.resolve()
    await first
    await deliver()
    expect(got).toEqual(['one', 'two', 'one'])
  })
})
