/** A backend's health record, as `status`, `doctor` and the metrics show it. */
import { describe, expect, it } from 'vitest'
import { createProject, readStatus } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { drain, startEngine } from '../support/drain.ts'
import { elapse } from '../support/elapse.ts'
import { root } from '../support/engine.ts'
import { cliOn } from './cli.ts'
import { hetzner, simulated } from './clouds.ts'
import { codes, wrapProvider } from './support.ts'

const status = (e, actor = root) => readStatus(e.engine.context, actor, { version: 'test', expiryPaused: null })
const failing = async (e) => (await status(e)).failingBackends.map(({ work, error }) => `${work}: ${error}`)
const record = async (e) => (await e.store.read(({ db }) => db.selectFrom('backends').select('health').executeTakeFirst())).health
const fault = (e, operation, effect, more = {}) =>
  e.cloud.addFault({ operation, effect, count: null, lengthMs: null, page: null, location: null, kind: null, ...more })
const refuse = (e, code) => wrapProvider(e, () => ({ create: async () => ({ kind: 'rejected', code, message: `refused with ${code}` }) }))
const unreadable = { scope: async () => ({ kind: 'unknown', error: 'no route to the API' }) }
const sweepsOff = ({ engine: { context } }) => {
  const { sweepSettings } = context
  context.sweepSettings = (name) => ({ ...sweepSettings(name), mode: { value: 'off', origin: 'test' } })
  return () => Object.assign(context, { sweepSettings })
}
const twoChecks = (e) => e.pass(4, 2)
const failReads = (e) => ['list', 'get'].map((operation) => fault(e, operation, 'error-before'))

describe('creates', () => {
  it('that are all denied come first in status, are in doctor and the metrics, and end with a create that succeeds', async () => {
    const e = await simulated()
    const cli = await cliOn(e)
    fault(e, 'create', 'denied')
    await e.lease()
    expect(await failing(e)).toEqual([])
    await e.lease()
    expect((await cli.run('status')).out).toMatch(/^failing +creates of backend default\/cloud, first failure .*permission .* is missing/)
    expect((await cli.run('status')).out).toMatch(/^needs review +no findings, but 1 failure to check$/m)
    expect(await cli.run('doctor')).toMatchObject({ status: 1, out: expect.stringContaining('creates have been failing since') })
    expect(await cli.scrape()).toContain('leasehold_backend_failing{project="default",backend="cloud",work="creates"} 1')
    await createProject(e.engine.context, root, 'other')
    expect((await status(e, { ...root, project: 'other' })).failingBackends).toEqual([])
    e.cloud.clearFaults()
    await e.sweep()
    expect(await failing(e)).toHaveLength(1)
    await e.lease()
    expect([await failing(e), await record(e)]).toEqual([[], null])
    expect(await cli.scrape()).not.toMatch(/^leasehold_backend_failing.* 1$/m)
  })

  it('with rejected credentials fail at once for any type, and are dropped after a day', async () => {
    const e = await hetzner()
    await elapse(e.store, 0)
    refuse(e, 'credentials_invalid')
    await e.lease({ machine: { type: 'ccx63' } })
    expect(await failing(e)).toEqual([expect.stringMatching(/^creates: .*refused with credentials_invalid/)])
    await elapse(e.store, 23 * 3_600_000)
    expect(await failing(e)).toHaveLength(1)
    await elapse(e.store, 3_600_000)
    expect(await failing(e)).toEqual([])
  })

  it.each([
    [{}, 1],
    [{ machine: { type: 'ccx63' } }, 0],
  ])('without quota for %j are %d failure', async (input, failures) => {
    const e = await hetzner()
    refuse(e, 'quota_exceeded')
    for (let round = 0; round < 3; round++) expect((await e.lease(input)).state).toBe('failed')
    expect(await failing(e)).toHaveLength(failures)
  })

  it('that wait for an unreadable account are failing until it is read', async () => {
    const e = await simulated()
    const undo = wrapProvider(e, () => unreadable)
    const { id } = await e.start()
    await e.pass(2)
    expect([(await e.view(id)).state, await failing(e)]).toEqual(['provisioning', [expect.stringMatching(/^creates: .*no route/)]])
    undo()
    await e.when(id, ({ state }) => state === 'active')
    expect(await failing(e)).toEqual([])
  })
})

describe('reads', () => {
  it.each([
    ['every listing and read fails', (e) => failReads(e) && (() => e.cloud.clearFaults())],
    ['the account cannot be read', (e) => wrapProvider(e, () => unreadable)],
  ])('are failing within two lease checks if %s, and recover with the next', async (_name, fail) => {
    const e = await simulated()
    await e.lease()
    const undo = fail(e)
    await twoChecks(e)
    const [first] = (await status(e)).failingBackends
    expect(first).toMatchObject({ work: 'reads', backend: 'cloud' })
    await twoChecks(e)
    expect((await status(e)).failingBackends).toEqual([first])
    undo()
    await e.pass(2, 2)
    expect([await failing(e), await record(e)]).toEqual([[], null])
  })

  it('of lease checks are dropped with the last lease', async () => {
    const e = await simulated()
    const lease = await e.lease()
    sweepsOff(e)
    failReads(e)
    await twoChecks(e)
    expect(await failing(e)).toHaveLength(1)
    await e.abandon(lease)
    expect(await failing(e)).toEqual([])
  })

  it.each(['full', 'machine'])('fail a sweep of %s groups if every listing is denied, without a circuit breaker', async (group) => {
    const e = await simulated({ group })
    const cli = await cliOn(e)
    fault(e, 'list', 'denied')
    await e.sweep(4)
    const sweep = cli.run('sweep')
    await e.eventually('the sweep has answered', () => Promise.race([sweep, e.store.now().then(() => false)]), 0)
    expect(await sweep).toMatchObject({ status: 7, out: expect.stringContaining('permission') })
    expect([await failing(e), (await status(e)).circuits]).toEqual([[expect.stringMatching(/^reads: .*denied/)], []])
    expect((await cli.queue()).map(({ command }) => command).join()).not.toContain('dismiss')
    const sweepsOn = sweepsOff(e)
    expect(await failing(e)).toEqual([])
    sweepsOn()
    e.cloud.clearFaults()
    await e.sweep()
    expect([await record(e), await codes(e)]).toEqual([null, []])
  })

  it('are not failing if one kind among several is denied', async () => {
    const e = await simulated()
    fault(e, 'list', 'denied', { kind: 'disk' })
    await e.sweep(3)
    expect([await failing(e), (await codes(e)).length]).toEqual([[], 1])
  })
})

describe('a sound account', () => {
  it('has no record after a day of throttling', async () => {
    const e = await simulated()
    await e.lease({ ttlSeconds: 86_400 })
    for (const operation of ['create', 'list', 'get']) fault(e, operation, 'throttle')
    for (let hour = 0; hour < 23; hour += 2) {
      await e.start()
      await e.pass(120, 60)
      await e.sweep()
      expect(await record(e)).toBeNull()
    }
  })

  it('is not failing after single failed calls', async () => {
    const e = await simulated()
    await e.lease()
    for (let round = 0; round < 3; round++) {
      for (const operation of ['list', 'get']) fault(e, operation, 'error-before', { count: 1 })
      await e.pass(2, 2)
      expect(await failing(e)).toEqual([])
      await e.pass(2, 2)
    }
  })

  it('is not failing while another replica reaches it', async () => {
    const e = await simulated()
    await e.lease()
    const providers = [...e.engine.context.providers.values()].map((provider) => ({ ...provider, ...unreadable }))
    const other = await createEngine({ store: e.store, providers, log: silentLog, version: 'test', watchClocks: false })
    await startEngine(other)
    const checkOnOther = async (replicas) => {
      const now = await elapse(e.store, 120_000)
      await e.store.write(({ db }) => db.updateTable('replicas').set({ alive_at: now }).execute())
      for (const engine of replicas) await engine.served.refresh()
      await other.runDue('all')
      await drain(other)
    }
    for (let round = 0; round < 3; round++) await checkOnOther([e.engine, other])
    expect(await record(e)).toBeNull()
    await e.engine.stop(0)
    for (let round = 0; round < 3; round++) await checkOnOther([other])
    expect(await failing(e)).toEqual([expect.stringMatching(/^reads: .*no route/)])
  })
})
