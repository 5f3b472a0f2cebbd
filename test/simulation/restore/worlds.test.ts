import { sql } from 'kysely'
import { expect, it } from 'vitest'
import { sqliteDatabase } from '../../support/databases.ts'
import { tier } from '../../support/tiers.ts'
import { openCases } from '../cases/support.ts'
import { playRestore } from './world.ts'

const worlds = Number(process.env.LEASEHOLD_RESTORE_WORLDS ?? (tier === 'release' ? 60 : 4))

const play = async (seed, mutation?) => {
  const [cases, database] = [openCases(), sqliteDatabase()]
  const store = await database.open()
  try {
    if (mutation) await store.write(({ db }) => mutation.execute(db))
    return await playRestore(await cases.open(store), seed)
  } finally {
    await cases.close()
    await store.close()
    await database.drop()
  }
}

it(`deletes nothing newer than a restored backup without a discard, in ${worlds} worlds`, { timeout: worlds * 60_000 }, async () => {
  const all = new Set()
  for (let seed = 1; seed <= worlds; seed++) {
    const { violations, seen } = await play(seed)
    expect.soft(violations, `seed ${seed}`).toEqual([])
    for (const what of seen) all.add(what)
  }
  const rare = worlds < 40 ? [] : ["adoption's hold", 'empty account', 'late sweep', 'parts']
  expect([...all]).toEqual(expect.arrayContaining(['deleted', 'hold', ...rare]))
})

it.each([
  [
    'records a group without the doubt',
    'deleted without a discard',
    sql`create trigger mutant after insert on attempts begin
      update attempts set requested = json_remove(requested, '$.isNewerThanBackup') where id = new.id; end`,
  ],
  ['forgets a hold', 'despite its hold', sql`create trigger mutant after insert on holds begin update holds set until_at = 0; end`],
])('catches an engine that %s', { timeout: 120_000 }, async (_, violation, mutation) => {
  for (let seed = 1; seed <= 10; seed++) if ((await play(seed, mutation)).violations.some((one) => one.includes(violation))) return
  expect.fail('it lived through 10 worlds')
})
