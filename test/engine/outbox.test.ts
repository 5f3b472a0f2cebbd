import { afterEach, expect, it } from 'vitest'
import { createToken, runDoctor } from '../../src/engine/admin/index.ts'
import { openOutbox } from '../../src/engine/notify/outbox.ts'
import { reasonIn } from '../../src/cli/serve/receivers.ts'
import { reportFinding } from '../../src/engine/record.ts'
import { slackBody } from '../../src/model/notify/messages.ts'
import { makeBench, root } from '../api/support.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'

eachStore('the notification outbox', (openStore) => {
  let bench
  afterEach(() => bench.close())
  const start = async (changes = {}) => {
    bench = await makeBench(await openStore(), { start: false })
    await setClock(bench.store, await bench.store.now())
    const got = []
    const receiver = { name: 'a', type: 'webhook', events: ['token.*'], projects: null, before: async () => {}, ...changes }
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

  it('sends Slack one message a second, and one digest for the findings of a sweep', async () => {
    const { receiver, happen, deliver } = await start({ type: 'slack', events: ['token.*', 'finding.*'] })
    const sent = []
    receiver.send = async (notification) => void sent.push(JSON.parse(slackBody(notification)))
    await bench.store.write(async (tx) => {
      const about = { code: 'contradiction', project: 'default', scope: null, message: 'a clone', evidence: {} }
      for (let made = 0; made < 230; made++) await reportFinding(tx, { ...about, target: { type: 'resource', id: `m${made}`, name: 'm' } })
    })
    await advance(bench.store, 1)
    for (const name of ['one', 'two']) await happen(name)
    const counts = []
    for (const ms of [0, 999, 1, 0, 1000, 1000]) counts.push((await advance(bench.store, ms), await deliver(), sent.length))
    expect(counts).toEqual([1, 1, 2, 2, 3, 3])
    const [{ text, blocks }] = sent
    expect([text, blocks.length]).toEqual(['Digest: 230 contradiction findings opened', 23])
    expect(blocks.at(-1).text.text).toContain('220 more')
  })

  it('sets aside an event that is refused for good, but keeps those of a broken target and reports it as stuck', async () => {
    const { got, receiver, outbox, happen, deliver } = await start({ events: ['*'] })
    const refuse = (status, message) => () => Promise.reject(Object.assign(new Error(message), { status }))
    receiver.before = () => ((receiver.before = async () => {}), refuse(400, 'invalid_payload')())
    for (const name of ['bad', 'good']) await happen(name)
    await deliver()
    await deliver()
    expect([got, await outbox.targets()]).toMatchObject([['good'], [{ failures: 0, setAside: { count: 1, error: 'invalid_payload' } }]])
    const { events } = (await bench.call('GET', '/v1/events?code=notification.*&level=warning')).body
    expect([events, await outbox.troubles(root)]).toMatchObject([[{ payload: { target: 'a', events: 1 } }], [{ state: 'refused' }]])
    receiver.before = refuse(410, 'channel_is_archived')
    await happen('waits')
    for (let tries = 0; tries < 3; tries++) await advance(bench.store, 60_000).then(deliver)
    const check = (await runDoctor(bench.engine.context, root, null, outbox.troubles)).at(-1)
    expect(check).toMatchObject({ name: 'notifications: a', level: 'error', message: expect.stringContaining('channel_is_archived') })
    expect(await outbox.troubles({ ...root, project: 'default' })).toEqual([])
    receiver.before = async () => {}
    await advance(bench.store, 86_400_000).then(deliver)
    expect([got, await outbox.troubles(root)]).toEqual([['good', 'waits'], []])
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

it.each([
  ['channel_is_archived\n', 'channel_is_archived'],
  ['Route POST:/hooks/canary?key=hunter2 not found', 'Route POST:/***/***?key=*** not found'],
  ['<html>Bad Gateway</html>', ''],
])("shows the receiver's reason %j without its address", (answer, shown) =>
  expect(reasonIn(answer, new URL('https://example.org/hooks/canary?key=hunter2'))).toBe(shown),
)
