import { describe, expect, it, onTestFinished } from 'vitest'
import { sealAll } from '../../src/engine/background/seal.ts'
import { membersOf, readEvidenceOf } from '../../src/model/findings/evidence.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { migrations } from '../../src/store/migrations/index.ts'
import { openStore } from '../../src/store/open.ts'
import { openSqliteStore } from '../../src/store/sqlite/index.ts'
import type { Store } from '../../src/store/store.ts'
import { eachStore, emptySqliteDatabase } from '../support/stores.ts'
import { jsonOf } from './cli.ts'
import { losses } from './compare.ts'
import type { Coordinator } from './coordinator.ts'
import { cloudReleases, markInPlace, readJson, releases, restoreDatabase, withUpgraded } from './fixtures.ts'
import { execute, rowsOf } from './sql.ts'

/** A migration that moves or converts values on purpose needs the same change applied to `before` here. */
const lostRows = async (target: string, open: () => Promise<Store>): Promise<string[]> => {
  const before = await rowsOf(target)
  await (await open()).close()
  return losses(before, await rowsOf(target))
}

const lostAnswers = async (release: string, { store, get }: Coordinator): Promise<string[]> => {
  const lost: string[] = []
  for (const [url, answer] of Object.entries(readJson<object>(release, `${store.dialect}/reads.json`)))
    lost.push(...losses(answer, await get(url), url))
  return lost
}

/** The cleanup state of each lease by slug, once retries and absence checks have had time to run. */
const cleanupStates = async ({ advance, get }: Coordinator): Promise<Record<string, string | undefined>> => {
  for (let step = 0; step < 3; step++) await advance(150_000)
  const { leases } = await get<{ leases: LeaseView[] }>('/v1/leases')
  return Object.fromEntries(leases.map(({ slug, cleanup }) => [slug, cleanup?.state]))
}

const text = expect.any(String)
const group = { verdict: { kind: text, reason: text, facts: expect.any(Array) }, members: expect.any(Array) }
/** The fields that readers rely on, for each code that the fixtures have. */
const storedEvidence = {
  orphan: group,
  contradiction: group,
  'removal-needs-person': { ref: text, removal: text },
  undeclared: { release: text, application: text, rule: text, uid: text, objects: expect.any(Array) },
}

describe.each(releases)('release %s', (release) => {
  eachStore(
    'its database',
    (_open, database) => {
      it('keeps every row and value, gives the same API answers, and its leases and removals continue', async () => {
        const prepare = async (target: string) => {
          expect(await lostRows(target, () => openStore(target))).toEqual([])
          await markInPlace(target)
        }
        await withUpgraded(release, { ...(await database()), prepare }, async (coordinator) => {
          const run = <T>(line: string) => jsonOf<T>(coordinator.cli(`${line} --json`))
          expect(await lostAnswers(release, coordinator)).toEqual([])
          await coordinator.start()

          const { expiresAt } = await run<LeaseView>('status active')
          await coordinator.advance(1000)
          expect(Date.parse((await run<LeaseView>('heartbeat active')).expiresAt)).toBeGreaterThan(Date.parse(expiresAt))
          await run('stop active --no-wait')
          const states = { active: 'gone', deleting: 'gone', retained: 'none', held: 'held', frozen: 'held' }
          expect(await cleanupStates(coordinator)).toMatchObject(states)

          const [freeze] = await run<{ scope: string }[]>('freeze --list')
          const [hold] = await run<{ id: string }[]>('hold list')
          await run(`freeze --lift --scope ${freeze?.scope}`)
          await run(`hold remove ${hold?.id}`)
          expect(await cleanupStates(coordinator)).toMatchObject({ ...states, held: 'gone', frozen: 'gone' })
          expect(await run(`admin simulate list --path ${coordinator.data}/frozen.db`)).toEqual([])
          await sealAll(coordinator.store, coordinator.replicaId)
          await run('admin audit verify')
        })
      })
    },
    'none',
  )
})

describe.each(releases)('the findings of release %s', (release) => {
  it('decode to the types of their codes, and are listed and explained', async () => {
    await withUpgraded(release, { prepare: markInPlace }, async ({ store, get, cli }) => {
      const rows = await store.read(({ db }) => db.selectFrom('findings').selectAll().execute())
      expect(rows.length).toBeGreaterThan(0)
      for (const row of rows) {
        expect(readEvidenceOf(row.code, row), row.code).toMatchObject(storedEvidence[row.code])
        for (const member of membersOf(row)) expect(member).toMatchObject({ nativeId: text, location: text })
        expect((await get(`/v1/findings/${row.id}`)).finding.evidence).toEqual(JSON.parse(row.evidence))
        expect(await jsonOf(cli(`explain ${row.id} --json`))).toBeTruthy()
      }
    })
  })
})

describe('the comparison with a release', () => {
  const [release] = releases

  it.each([
    ['alter table leases add column added text', []],
    ["update holds set reason = 'other'", [expect.stringContaining('.holds[0].reason')]],
    ['alter table holds drop column reason', [expect.stringContaining('.holds[0].reason')]],
    ['delete from freezes', [expect.stringContaining('.freezes[0]')]],
  ])('reports exactly what the migration "%s" loses', async (statement, lost) => {
    const empty = emptySqliteDatabase()
    onTestFinished(() => empty.drop())
    const planted = { number: migrations.length + 1, name: 'planted', mark: 'expand' as const, statements: [statement] }
    await restoreDatabase(release, empty.target)
    expect(await lostRows(empty.target, () => openSqliteStore(empty.target, [...migrations, planted]))).toEqual(lost)
  })

  it('reports a changed answer, a broken audit chain and blocked deletions in a damaged copy', async () => {
    const prepare = (target: string) => execute(target, "update holds set reason = 'other'; delete from audit where seq = 2")
    await withUpgraded(release, { prepare }, async (coordinator) => {
      expect(await lostAnswers(release, coordinator)).toContainEqual(expect.stringContaining('/v1/holds.holds[0].reason'))
      expect((await coordinator.cli('admin audit verify')).exit).not.toBe(0)
      await coordinator.start()
      await jsonOf(coordinator.cli('stop active --no-wait --json'))
      expect(await cleanupStates(coordinator)).toMatchObject({ active: 'held' })
    })
  })
})

const expectOnlyUnsentEvents = async ({ notify, store }: Coordinator): Promise<void> => {
  const sent = await notify()
  const events = await store.read(({ db }) => db.selectFrom('events').selectAll().where('code', 'like', 'lease.%').orderBy('seq').execute())
  const lastSent = events.findIndex(({ code }) => code === 'lease.active')
  expect(lastSent).toBeGreaterThan(0)
  expect(sent).toEqual(events.slice(lastSent + 1).map(({ id }) => id))
  expect(await notify()).toEqual([])
}

describe.each(cloudReleases)('release %s', (release) => {
  eachStore(
    'its cloud data',
    (_open, database) => {
      it('sends the unsent notifications, finishes a removal from each open state, and deletes a priced cloud machine', async () => {
        await withUpgraded(release, await database(), async (coordinator) => {
          await expectOnlyUnsentEvents(coordinator)
          const { cli, cloud, get, store } = coordinator
          const rows = await store.read(({ db }) => db.selectFrom('removals').select('state').distinct().orderBy('state').execute())
          expect(rows.map(({ state }) => state)).toEqual(['closed', 'gave-up', 'gone', 'preparing', 'removing', 'verifying'])
          const { leases } = await get('/v1/leases')
          expect(leases.find(({ slug }) => slug === 'cloud').price).toMatchObject({ perHour: 0.25, currency: 'EUR' })
          await coordinator.start()
          const waiting = { verifying: 'gone', 'gave-up': 'gave-up', closed: 'closed', cloud: 'none' }
          expect([await cleanupStates(coordinator), cloud.fake.left()]).toMatchObject([waiting, [1, 1, 1]])

          for (const { id } of leases.filter(({ slug }) => ['cloud', 'gave-up'].includes(slug)))
            await jsonOf(cli(`stop ${id} --no-wait --json`))
          const finished = { ...waiting, 'gave-up': 'gone', cloud: 'gone' }
          expect([await cleanupStates(coordinator), cloud.fake.left()]).toMatchObject([finished, [0, 0, 0]])
        })
      })
    },
    'none',
  )
})
