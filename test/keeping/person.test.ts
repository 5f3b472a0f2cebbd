import { sql } from 'kysely'
import { expect, it } from 'vitest'
import { isLinux } from '../../src/lib/host.ts'
import { tier } from '../support/tiers.ts'
import { playWorld } from './person.ts'

const worlds = Number(process.env.LEASEHOLD_PERSON_WORLDS ?? (tier === 'release' ? 60 : 5))

it(
  `loses nothing with a sign, and deletes everything once the signs are lifted, in ${worlds} worlds`,
  { timeout: worlds * 60_000 },
  async () => {
    const seen = new Set()
    for (let seed = 1; seed <= worlds; seed++) {
      const { violations, counts } = await playWorld(seed)
      expect.soft(violations, `seed ${seed}`).toEqual([])
      for (const what of Object.keys(counts)) seen.add(what)
    }
    const expected = ['flag', 'foreign disk', 'freeze', 'hold', 'in mid-removal', 'label', 'protection', 'restart', 'retention']
    expect(seen).toEqual(new Set([...expected, 'outage', ...(isLinux ? ['sleep'] : [])]))
  },
)

/** A provider whose reads and listings hide something from the engine. */
const hiding = (change) => ({
  provider: (real) => ({
    ...real,
    async read(...given) {
      const read = await real.read(...given)
      return read.kind === 'present' ? { ...read, found: change(read.found) } : read
    },
    async inspect(...given) {
      const group = await real.inspect(...given)
      return group.kind === 'complete' ? { ...group, members: group.members.map(change) } : group
    },
    async *list(...given) {
      for await (const item of real.list(...given)) yield item.type === 'page' ? { ...item, resources: item.resources.map(change) } : item
    },
  }),
})
const forgetHolds = sql`create trigger forget after insert on holds begin update holds set until_at = 0; end`
const withoutKeepLabels = (labels) => Object.fromEntries(Object.entries(labels).filter(([key]) => !/delete/i.test(key)))
/** The world's own resources have the lowest ids. */
const isOwn = (id) => Number.parseInt(id.split('-')[1], 16) <= 28

it.each([
  ['hold', 1, { sql: (store) => store.write(({ db }) => forgetHolds.execute(db)) }],
  ['protection', 2, hiding((found) => ({ ...found, protection: null }))],
  ['foreign disk', 3, hiding((found) => ({ ...found, takesAlong: found.takesAlong.filter(isOwn), reportOnly: null }))],
  ['label', 2, hiding((found) => ({ ...found, labels: withoutKeepLabels(found.labels) }))],
  ['flag', 2, { provider: (real) => ({ ...real, topology: (config) => ({ ...real.topology(config), cascadeKinds: [] }) }) }],
  ['restart', 2, hiding((found) => ({ ...found, power: undefined }))],
])('catches an engine that overlooks a %s', async (sign, seed, mutant) => {
  const { violations } = await playWorld(seed, { ...mutant, outageAt: null })
  expect(violations).toContainEqual(expect.stringContaining(`despite ${sign}`))
})

it('catches an engine that moves a backstop only in its last minutes', async () => {
  const ignoreListings = sql`create trigger late before update of listed_signs on attempts begin select raise(ignore); end`
  const { violations } = await playWorld(5, { sql: (store) => store.write(({ db }) => ignoreListings.execute(db)) })
  expect(violations).toContainEqual(expect.stringContaining('lost to an outage'))
})
