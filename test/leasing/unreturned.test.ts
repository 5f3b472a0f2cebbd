import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { warnBeforeTtl, warnReaderBeforeTtl } from '../../src/leasing/ttl-warning.ts'
import { fetchAdvice } from '../../src/leasing/unreturned.ts'

const minute = 60_000
beforeEach(() => void vi.useFakeTimers({ now: 0 }))
afterEach(() => void vi.useRealTimers())

it.each([
  [true, false, [0, 1, 1, 2]],
  [false, false, [0, 0, 0, 0]],
  [true, true, [0, 0, 0, 0]],
])('warns once before each TTL of a box that ends by itself (%s), unless it is held (%s)', (ends, held, counts) => {
  const [warn, lease] = [vi.fn<() => void>(), { id: 'lh_0123456789ab', ttlSeconds: 3600, held }]
  warnBeforeTtl({ lease, holder: { reporter: { warn } }, endsAt: () => lease.ttlSeconds * 1000, endsByItself: () => ends })
  const after = (minutes) => {
    vi.advanceTimersByTime(minutes * minute)
    return warn.mock.calls.length
  }
  const first = [after(49), after(5)]
  lease.ttlSeconds *= 2
  expect([...first, after(50), after(10)]).toEqual(counts)
})

it('warns of a short TTL only after a watch could have renewed it', () => {
  const [warn, lease] = [vi.fn<() => void>(), { id: 'lh_0123456789ab', ttlSeconds: 40 }]
  warnBeforeTtl({ lease, holder: { reporter: { warn } }, endsAt: () => 40_000, endsByItself: () => true }, { renewsBelowSeconds: 20 })
  vi.advanceTimersByTime(29_000)
  expect(warn).not.toHaveBeenCalled()
  vi.advanceTimersByTime(1000)
  expect(warn).toHaveBeenCalledOnce()
})

const follow = () => {
  const [warn, stored] = [vi.fn<() => void>(), { id: 'lh_0123456789ab', state: 'active', ttlSeconds: 3600 }]
  const get = vi.fn<() => Promise<object>>(async () => ({ lease: { ...stored } }))
  const holder = { reporter: { warn }, client: { get } }
  const handle = { lease: { ...stored }, holder, endsAt: () => handle.lease.ttlSeconds * 1000, endsByItself: () => true }
  warnReaderBeforeTtl(handle)
  const at = async (minutes) => {
    await vi.advanceTimersByTimeAsync(minutes * minute - Date.now())
    return warn.mock.calls.length
  }
  return { stored, get, at }
}

it('warns a follower again after it has extended the lease, as advised', async () => {
  const { stored, at } = follow()
  expect([await at(49), await at(55)]).toEqual([0, 1])
  stored.ttlSeconds *= 2
  expect([await at(109), await at(111)]).toEqual([1, 2])
})

it('does not warn a follower of a TTL that was extended early', async () => {
  const { stored, get, at } = follow()
  stored.ttlSeconds *= 2
  expect([await at(109), get.mock.calls.length, await at(111)]).toEqual([0, 1, 1])
})

it('warns a follower of the known TTL if the lease cannot be read', async () => {
  const { get, at } = follow()
  get.mockRejectedValue(new Error('no answer'))
  expect([await at(49), await at(55)]).toEqual([0, 1])
})

const killed = { boxState: 'running', createdAt: '1969-12-31T10:00:00Z', expiresAt: '1969-12-31T23:00:00Z' }

it.each([
  ['a live lease', { expiresAt: '1970-01-02T00:00:00Z' }, 'run'],
  ['an expired lease', {}, 'cp'],
  ['a killed run in its grace period', { ...killed, ttlSeconds: 86_400 }, 'run'],
  ['a killed run after its grace period', { ...killed, ttlSeconds: 86_400, expiresAt: '1969-12-31T11:00:00Z' }, 'cp'],
  ['a killed run after its TTL', { ...killed, ttlSeconds: 13 * 3600 }, 'cp'],
  ['a kept lease', { keep: true }, 'run'],
  ['a retained box', { retainedAt: '1969-12-30T00:00:00Z' }, 'run'],
])('suggests a command that can reach the edits of %s', (_, facts, command) => {
  const lease = { provider: 'docker', state: 'active', keep: false, retainedAt: null, expiresAt: '1969-12-31T00:00:00Z', ...facts }
  const claims = { read: () => ({ kind: 'claim', claim: { labels: { boxState: facts.boxState } } }) }
  expect(fetchAdvice({ direct: {}, claims }, lease)).toContain(`"leasehold ${command} `)
})
