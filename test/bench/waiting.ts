/** What a plan costs whose orphans all wait for approval: the sweep that finds them again, and the reads of a reviewer. */
import { onlyToken } from '../../src/api/authenticate.ts'
import { createApi } from '../../src/api/index.ts'
import { firstStart } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { openStore } from '../../src/store/open.ts'
import { root } from '../support/engine.ts'
import { advance } from '../support/stores.ts'
import { sweepsAs } from '../support/sweep-settings.ts'
import { fill, openCrowd, slowProvider } from './crowd.ts'
import { median, rounds, type BenchDatabase, type Row } from './shared.ts'

const token = 'lhx_bench'
const hourMs = 3_600_000

const timesFor = async ({ target, name }: BenchDatabase, count: number): Promise<Row> => {
  const provider = Object.assign(slowProvider(0), { locations: ['local'] })
  const past = await openCrowd(target, provider)
  await fill(past, count, -1000)
  const boxes = [...provider.boxes]
  await past.drain(600_000)
  // The deleted boxes turn up again.
  for (const [id, box] of boxes) provider.boxes.set(id, box)
  await past.close()
  const store = await openStore(target)
  const sweepSettings = sweepsAs({ mode: 'approve', intervalMs: 24 * hourMs })
  const engine = await createEngine({ store, providers: [provider], log: silentLog, version: 'bench', watchClocks: false, sweepSettings })
  await firstStart(engine.context)
  await engine.start()
  const api = await createApi({ context: engine.context, engine, version: 'bench', log: silentLog, authenticator: onlyToken(token, root) })
  const call = async (method, path) => {
    const payload = method === 'POST' ? {} : undefined
    const reply = await api.inject({ method, url: `/v1/${path}`, payload, headers: { authorization: `Bearer ${token}` } })
    if (reply.statusCode !== 200) throw new Error(`${String(path)}: ${String(reply.body)}`)
    return reply.json()
  }
  const timeOf = async (method, path) => {
    const samples = []
    for (let round = 0; round < 3 * rounds; round++) {
      await advance(store, 1000)
      const start = performance.now()
      await call(method, path)
      samples.push(performance.now() - start)
    }
    return Math.round(median(samples))
  }
  try {
    for (let sweep = 0; sweep < 4; sweep++) {
      await advance(store, hourMs)
      await call('POST', 'sweeps')
    }
    const { plans } = await call('GET', 'plans?state=waiting')
    if (plans[0]?.removals.length !== count) throw new Error(`${plans[0]?.removals.length ?? 0} orphans wait, not ${count}`)
    const figures = {
      sweepMs: await timeOf('POST', 'sweeps'),
      planMs: await timeOf('GET', `plans/${plans[0].id}`),
      reviewMs: await timeOf('GET', 'review'),
      findingsMs: await timeOf('GET', 'findings'),
    }
    return { bench: 'waiting', database: name, what: `${count} orphans that need approval`, figures }
  } finally {
    await api.close()
    await engine.stop(0)
    await store.close()
  }
}

export async function* waiting(_database: BenchDatabase, open: () => Promise<BenchDatabase>): AsyncIterable<Row> {
  for (const count of [20, 2000]) {
    const database = await open()
    yield await timesFor(database, count)
    await database.drop()
  }
}
