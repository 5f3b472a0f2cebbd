import { afterEach, expect, test } from 'vitest'
import { advance, eachStore } from '../support/stores.ts'
import { makeBench } from './support.ts'

eachStore("a holder's own leases and commands", (open) => {
  let bench
  afterEach(() => bench.close())

  test('only the holder records a run, without arguments, and not long after the lease has ended', async () => {
    const store = await open()
    bench = await makeBench(store)
    const [ann, bob] = [await bench.token('user', 'default', 'ann'), await bench.token('user', 'default', 'bob')]
    const { lease, leaseToken } = (await bench.call('POST', '/v1/leases', {}, { token: ann })).body
    const mine = async (token) => (await bench.call('GET', '/v1/leases?mine=true', undefined, { token })).body.leases.length
    expect([await mine(ann), await mine(bob), await mine(bench.admin)]).toEqual([1, 0, 0])

    const ended = { durationMs: 1500, exitStatus: 2 }
    const record = async (token, program = 'make') =>
      (await bench.call('POST', `/v1/leases/${lease.id}/runs`, { program, ended }, { token })).status
    expect([await record(bob), await record(ann, 'make TOKEN=x'), await record(ann)]).toEqual([403, 400, 200])
    await bench.call('POST', `/v1/leases/${lease.id}/release`, {})
    expect(await record(leaseToken)).toBe(200)
    await advance(store, 3_601_000)
    expect(await record(leaseToken)).toBe(409)
    const { events } = (await bench.call('GET', `/v1/events?target=${lease.id}`)).body
    expect(events.filter(({ code }) => code === 'run.ended')).toMatchObject([
      { actor: 'ann', message: 'Command make exited with status 2 after 1.5 s' },
      { actor: `lease:${lease.id}` },
    ])
  })
})
