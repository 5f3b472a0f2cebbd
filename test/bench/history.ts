/** The API calls of daily commands and dashboard pages, after 10,000 and 100,000 leases have ended. */
import { sql } from 'kysely'
import { onlyToken } from '../../src/api/authenticate.ts'
import { createApi } from '../../src/api/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { newestEvent } from '../../src/store/events.ts'
import { root } from '../support/engine.ts'
import { fill, openCrowd, slowProvider } from './crowd.ts'
import { median, rounds, type BenchDatabase, type Row } from './shared.ts'

const token = 'lhx_bench'
const live = 50

const pathsOf = (ended, running): Record<string, string> => ({
  status: 'status',
  doctor: 'doctor',
  'review queue': 'review',
  activity: 'activity',
  'live leases': 'leases?state=active',
  'newest leases': 'leases?limit=50',
  'lease search': `leases?search=${running.slug}`,
  machines: 'machines?limit=50',
  'next deletions': 'machines?sort=end&order=asc&limit=5',
  costs: 'costs',
  'explain, live': `explain/${running.id}`,
  'explain, oldest': `explain/${ended.id}`,
  'explain, cloud id': `explain/${ended.native_id}`,
  receipt: `receipts/${ended.id}`,
  findings: 'findings',
  removals: 'removals',
  'failing removals': 'removals?stuck=true',
  instances: 'instances',
  events: 'events?before=newest&limit=50',
  'error events': 'events?before=newest&level=error',
  "one lease's events": `events?target=${ended.id}`,
  holds: 'holds',
  plans: 'plans',
  sweeps: 'sweeps',
  backends: 'backends',
})

/** @returns the median time of each call, in ms */
const timesAfter = async (database: BenchDatabase, count: number): Promise<Map<string, number>> => {
  const past = await openCrowd(database.target, slowProvider(0))
  await fill(past, count, -1_000)
  await past.drain(1_800_000)
  await past.close()
  const crowd = await openCrowd(database.target, slowProvider(0))
  await fill(crowd, live, 3_600_000)
  // Over a real history, the events have been numbered and autovacuum has run.
  await newestEvent(crowd.store)
  if (database.name === 'postgresql') await crowd.store.read(({ db }) => sql`vacuum analyze`.execute(db))
  const leaseIn = (state) =>
    crowd.store.read(({ db }) =>
      db
        .selectFrom('leases')
        .innerJoin('attempts', 'attempts.instance_id', 'leases.instance_id')
        .select(['leases.id', 'leases.slug', 'attempts.native_id'])
        .where('leases.state', '=', state)
        .executeTakeFirstOrThrow(),
    )
  const { engine } = crowd
  const api = await createApi({ context: engine.context, engine, version: 'bench', log: silentLog, authenticator: onlyToken(token, root) })
  const times = new Map<string, number>()
  for (const [name, path] of Object.entries(pathsOf(await leaseIn('expired'), await leaseIn('active')))) {
    const samples: number[] = []
    for (let round = 0; round <= rounds; round++) {
      const start = performance.now()
      const { statusCode, body } = await api.inject({ url: `/v1/${path}`, headers: { authorization: `Bearer ${token}` } })
      if (statusCode !== 200) throw new Error(`${path}: ${body}`)
      // The first round only warms up.
      if (round > 0) samples.push(performance.now() - start)
    }
    times.set(name, median(samples))
  }
  await api.close()
  await crowd.close()
  return times
}

export const history = async (database: BenchDatabase, open: () => Promise<BenchDatabase>): Promise<Row[]> => {
  const most = Number(process.env['LEASEHOLD_BENCH_LEASES'] ?? 100_000)
  const few = await timesAfter(database, most / 10)
  const second = await open()
  const many = await timesAfter(second, most)
  await second.drop()
  return [...many].map(([what, ms]) => ({
    bench: 'history',
    database: database.name,
    what,
    figures: { msAtOneTenth: few.get(what), ms, ratio: ms / few.get(what) },
  }))
}
