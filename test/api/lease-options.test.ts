/** The options that save a caller requests or bytes. */
import { afterEach, expect, test } from 'vitest'
import { preferredWaitMs } from '../../src/api/prefer.ts'
import { gate } from '../support/scripted-provider.ts'
import { eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'
import { makeBench } from './support.ts'

test('Prefer: wait takes whole seconds only', () => {
  expect(['wait=30', 'wait="30"', 'respond-async, Wait = 30; x'].map(preferredWaitMs)).toEqual([30_000, 30_000, 30_000])
  expect(['wait=1m', 'wait=1.5', 'wait=-1', 'await=3', undefined].map(preferredWaitMs)).toEqual([0, 0, 0, 0, 0])
})

eachStore('lease requests', (open) => {
  let bench
  afterEach(() => bench.close())
  const release = async (id, prefer?) =>
    (await bench.call('POST', `/v1/leases/${id}/release`, {}, { headers: prefer ? { prefer } : {} })).body.lease.cleanup.state
  /** Partial leases do not match the published schema, which `bench.call` checks. */
  const list = async (query, token = bench.admin) =>
    (await bench.api.inject({ url: `/v1/leases?${query}`, headers: { authorization: `Bearer ${token}` } })).json()

  test('a list returns each field as the full list has it, and only to those who may see it', async () => {
    bench = await makeBench(await open())
    const { leaseToken } = await bench.lease({ labels: { team: 'web' } })
    await release((await bench.lease()).lease.id, 'wait=50')
    const { leases } = await list('')
    for (const field of Object.keys(leases[0]))
      expect((await list(`fields=${field}`)).leases).toEqual(leases.map((lease) => ({ id: lease.id, [field]: lease[field] })))
    expect((await list('fields=state,owner&state=active')).leases).toEqual([{ id: leases[1].id, state: 'active', owner: 'admin' }])
    expect((await list('fields=id&label=team=web')).leases).toEqual([{ id: leases[1].id }])
    expect((await list('fields=id', await bench.token('user', 'other'))).leases).toEqual([])
    expect(await list('fields=id', leaseToken)).toMatchObject({ error: 'forbidden' })
    expect(await list('fields=request_hash')).toMatchObject({ error: 'bad_request', message: expect.stringContaining('fields') })
  })

  test('a release waits for the deletion only with Prefer: wait', async () => {
    bench = await makeBench(await open())
    const { id } = (await bench.lease()).lease
    const deleting = gate()
    bench.provider.onRemove = () => deleting.promise
    const waiting = release(id, 'wait=50')
    await until(() => bench.provider.calls.some(({ op }) => op === 'remove'), 'the delete call has begun')
    expect([await release(id), await release(id, 'wait=1')]).toEqual(['removing', 'removing'])
    deleting.open()
    expect(await waiting).toBe('gone')
  })

  test('a waiting release is answered when a freeze blocks the deletion', async () => {
    bench = await makeBench(await open())
    const { id } = (await bench.lease()).lease
    await bench.call('POST', '/v1/freezes', { scope: '*', reason: 'test' })
    expect([await release(id, 'wait=50'), bench.provider.boxes.size]).toEqual(['held', 1])
  })

  test('a burst of heartbeats refreshes the access of every box once', async () => {
    bench = await makeBench(await open())
    const [asked, answering] = [[], gate()]
    bench.provider.refreshAccess = async ({ nativeId }) => {
      asked.push(nativeId)
      await answering.promise
      return { warning: null }
    }
    const leases = await Promise.all(Array.from({ length: 40 }, async () => (await bench.lease()).lease))
    await Promise.all([...leases, ...leases].map(({ id }) => bench.call('POST', `/v1/leases/${id}/heartbeat`, {})))
    await until(() => asked.length === 16, 'the first refreshes have begun')
    answering.open()
    await until(() => asked.length >= leases.length, 'every box is refreshed')
    expect([asked.length, new Set(asked)]).toEqual([leases.length, new Set(leases.map(({ cloudID }) => cloudID))])
  })
})
