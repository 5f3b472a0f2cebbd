/** A Swarm with managed releases is removed from the settings. */
import { describe, expect, it } from 'vitest'
import { PruneSettingsError } from '../../../src/swarm/loop/options.ts'
import type { EngineCalls } from '../../../src/swarm/docker/index.ts'
import type { Store } from '../../../src/store/store.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { serviceNames } from '../../support/prune-world.ts'
import { eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

const world = async (store?: Store) => {
  const west = new FakeSwarm()
  const controller = { swarms: { west: west.engine } as Record<string, EngineCalls> }
  const w = await pruneWorld({ apps: [{ name: 'shop', swarm: 'west' }], controller, ...(store && { store }) })
  return {
    ...w,
    west,
    startWith(swarms: Record<string, EngineCalls>, ...abandon: string[]) {
      controller.swarms = swarms
      return w.restart({}, { abandon })
    },
    async findings() {
      const rows = await w.store.read(({ db }) => db.selectFrom('findings').select('code').where('state', '=', 'open').execute())
      return rows.map((row) => row.code)
    },
    async abandoned() {
      const rows = await w.store.read(({ db }) => db.selectFrom('audit').select('body').where('body', 'like', '%swarm-abandon%').execute())
      return rows.map((row): unknown => JSON.parse(row.body))
    },
  }
}

eachStore('a Swarm that is dropped from the settings', (open) => {
  it('keeps the controller from starting until it is abandoned, which is audited and deletes nothing', { timeout: 120_000 }, async () => {
    const w = await world(await open())
    w.declare()
    await w.pass()
    await expect(w.startWith({})).rejects.toThrow(new RegExp(`west.*still has shop.*--abandon ${w.west.clusterId}`))
    await expect(w.startWith({}, 'east')).rejects.toThrow(PruneSettingsError)
    expect(await w.findings()).toEqual(['undeclared'])
    await w.startWith({}, 'west')
    await w.startWith({})
    expect(await w.abandoned()).toMatchObject([{ clusterId: w.west.clusterId, releases: ['shop'] }])
    expect([serviceNames(w.west), await w.findings()]).toEqual([['shop_app'], []])
  })
})

describe('a Swarm with releases', { timeout: 120_000 }, () => {
  it('may be renamed or unreachable, is not abandoned while it is configured, and may be removed once it is pruned', async () => {
    const w = await world()
    w.west.plan('die-before', 1)
    await w.startWith({ west: w.west.engine }, 'west')
    await expect(w.startWith({ left: w.west.engine })).rejects.toThrow('"left" may be that Swarm')
    w.west.revive()
    w.declare()
    await w.startWith({ left: w.west.engine }, 'west')
    await w.pass(4)
    await w.startWith({})
    expect([serviceNames(w.west), await w.abandoned()]).toEqual([[], []])
  })

  it('is reported while its name points to another Swarm, until it is back or abandoned', async () => {
    const w = await world()
    const other = new FakeSwarm().engine
    w.declare({ name: 'shop', swarm: 'west', automated: false })
    await w.startWith({ west: other })
    expect(await w.findings()).toEqual(['swarm-stranded'])
    await w.startWith({ old: w.west.engine, west: other })
    expect(await w.findings()).toEqual([])
    await w.startWith({ west: other }, w.west.clusterId)
    expect([await w.findings(), (await w.abandoned()).length]).toEqual([[], 1])
  })
})
