/** Reads on a real `leasehold serve`, at 100,000 leases beside 1,000. */
import { load } from './load.ts'
import { serve } from './served.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

const seconds = 2
const connections = 8

const reads = {
  'a lease by its id': ({ leases }) => leases.map(({ id }) => `/v1/leases/${id}`),
  'the newest hundred': () => ['/v1/leases?limit=100'],
  'the same with four fields': () => ['/v1/leases?limit=100&fields=slug,state,owner,expiresAt'],
}

export const lists = async (database: BenchDatabase, open: () => Promise<BenchDatabase>): Promise<Row[]> => {
  const second = await open()
  const servers = [await serve(database, 1000), await serve(second, 100_000)]
  try {
    const cases = Object.entries(reads).map(([what, paths]) => ({ what, paths, rates: [[], []], bytes: 0 }))
    // The first round only warms up.
    for (let round = 0; round <= rounds; round++)
      for (const one of cases)
        for (const [size, served] of servers.entries()) {
          const calls = one.paths(served).map((path) => ({ method: 'GET', path, token: served.token }))
          const { rate, bytes } = await load(served.url, calls, connections, seconds)
          if (round > 0) one.rates[size].push(rate)
          one.bytes = bytes
        }
    return cases.map(({ what, rates: [few, many], bytes }, index) => ({
      bench: 'reads',
      database: database.name,
      what: `${what}, 100000 leases`,
      target: index === 2 ? '3 times the full page' : undefined,
      figures: {
        perSecond: Math.round(median(many)),
        bytes,
        ratioToThousand: ratio(many, few),
        ...(index === 2 ? { ratioToFullPage: ratio(many, cases[1].rates[1]) } : {}),
      },
    }))
  } finally {
    await Promise.all(servers.map((served) => served.end()))
    await second.drop()
  }
}
