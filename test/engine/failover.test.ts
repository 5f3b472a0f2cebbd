/** Failovers of a real PostgreSQL server: a promoted standby starts a new timeline, with or without the latest commits. */
import { afterEach, expect, inject, it } from 'vitest'
import { silentLog } from '../../src/engine/context.ts'
import { installationOf } from '../../src/engine/installation/index.ts'
import { createLocationCheck } from '../../src/engine/installation/location-check.ts'
import { openPostgresStore } from '../../src/store/postgres/index.ts'
import { listStops } from '../../src/store/stops.ts'
import { startPostgres } from '../support/services/postgres.ts'
import { serviceOr } from '../support/services/skip.ts'

serviceOr(
  'PostgreSQL',
  inject('postgres').url !== null,
  'apt-get install postgresql',
)('a PostgreSQL failover', () => {
  const undo: (() => Promise<void>)[] = []
  afterEach(async () => {
    for (const step of undo.splice(0).toReversed()) await step()
  })
  const start = async () => {
    const server = await startPostgres()
    const store = await openPostgresStore(server.url)
    undo.push(
      () => server.stop(),
      () => store.close(),
    )
    const { installation_id: id } = await installationOf(store)
    const coordinator = async (synchronous: boolean) => {
      const one = createLocationCheck(store, id, silentLog, false, synchronous)
      await one.start()
      return one
    }
    const stops = async () => (await store.read(listStops)).map(({ why }) => why)
    const events = async () => (await store.read(({ db }) => db.selectFrom('events').select('code').execute())).map(({ code }) => code)
    return { server, coordinator, stops, events }
  }

  it('does not stop removals if the last commit of every running coordinator survived', async () => {
    const { server, coordinator, stops, events } = await start()
    const running = [await coordinator(true), await coordinator(true)]
    await server.failover('latest')
    for (const one of [...running, ...running]) await one.check()
    await coordinator(true)
    expect([await stops(), await events()]).toEqual([[], ['installation.failover-accepted']])
  })

  it('stops removals and alerts without the setting', async () => {
    const { server, coordinator, stops, events } = await start()
    const one = await coordinator(false)
    await server.failover('latest')
    await one.check()
    expect([await stops(), await events()]).toEqual([
      [expect.stringContaining('timeline 1 to 2')],
      ['installation.stopped', 'finding.opened'],
    ])
  })

  it('stops removals if no coordinator ran through it', async () => {
    const { server, coordinator, stops } = await start()
    await coordinator(true)
    await server.failover('latest')
    await coordinator(true)
    expect(await stops()).toHaveLength(1)
  })

  it.each(['the same', 'another'])('stops removals if it lost a commit of %s coordinator', async (whose) => {
    const { server, coordinator, stops } = await start()
    const [first, second] = [await coordinator(true), await coordinator(true)]
    await server.snapshot()
    await (whose === 'the same' ? first : second).check()
    await server.failover('snapshot')
    await first.check()
    expect(await stops()).toHaveLength(whose === 'the same' ? 1 : 0)
    await second.check()
    expect(await stops()).toHaveLength(1)
  })
})
