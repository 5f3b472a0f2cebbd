/** Replicas that ended without recording a shutdown. */
import { uptime } from 'node:os'
import { expect, it } from 'vitest'
import { readStatus } from '../../src/engine/admin/index.ts'
import { releaseDeadReplicas, register } from '../../src/engine/background/replica.ts'
import { compactOld, defaultRetain } from '../../src/engine/background/retention.ts'
import { isKnownDead, markAlive } from '../../src/store/replicas.ts'
import { root } from '../support/engine.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { advance, eachStore } from '../support/stores.ts'

const day = 86_400_000

eachStore('a replica on another machine', (open) => {
  const started = startedEngines(open)

  it("with this machine's id is dead only if it has been silent since this machine booted, and not once it reports again", async () => {
    const { context, self } = (await started()).engine
    const { store } = context
    await store.write((tx) => register(tx, { ...self, id: 're_clone', boot_id: 'another' }, 0))
    expect(await store.write((tx) => releaseDeadReplicas(tx, self))).toEqual([])
    await advance(store, Math.ceil(uptime()) * 1000 + day)
    expect(await store.write((tx) => releaseDeadReplicas(tx, self))).toEqual(['re_clone'])
    await store.write((tx) => markAlive(tx, 're_clone', 0))
    expect(await store.read((session) => isKnownDead(session, 're_clone'))).toBe(false)
  })

  it('that was killed is shown for an hour, never called dead, and forgotten after a month', async () => {
    const { context, self } = (await started()).engine
    const { store } = context
    await store.write((tx) => register(tx, { ...self, id: 're_killed', machine_id: 'another' }, 300_000))
    const after = async (ms: number) => {
      await advance(store, ms)
      await store.write((tx) => markAlive(tx, self.id, 0))
      await compactOld(context, defaultRetain)
      return {
        shown: (await readStatus(context, root, { version: 'test', expiryPaused: null })).replicas.length,
        kept: (await store.read(({ db }) => db.selectFrom('replicas').select('id').execute())).length,
        dead: await store.read((session) => isKnownDead(session, 're_killed')),
      }
    }
    expect(await after(3_500_000)).toEqual({ shown: 2, kept: 2, dead: false })
    expect(await after(200_000)).toEqual({ shown: 1, kept: 2, dead: false })
    expect(await after(30 * day)).toEqual({ shown: 1, kept: 1, dead: false })
  })
})
