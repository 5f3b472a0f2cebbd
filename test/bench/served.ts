/** A real `leasehold serve` on a seeded database. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { sql } from 'kysely'
import { firstStart } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { leaseToken } from '../../src/engine/identity/lease-token.ts'
import { secret } from '../../src/lib/ids.ts'
import { insertBackend } from '../../src/store/backends.ts'
import { enrol } from '../../src/store/cleanups.ts'
import { rememberScope } from '../../src/store/scopes.ts'
import { openStore } from '../../src/store/open.ts'
import { freePort, startCoordinator } from '../support/coordinator.ts'
import { testScope } from '../support/scripted-provider.ts'
import { seedScope } from './scope.ts'
import type { BenchDatabase } from './shared.ts'

/** Without a real create, neither sweeps nor lease checks are due. */
const seed = async (target: string, count: number, token: string) => {
  const store = await openStore(target)
  const { context } = await createEngine({ store, providers: [], log: silentLog, version: 'bench' })
  await firstStart(context, token, 'empty')
  await store.write(async (tx) => {
    await rememberScope(tx, { name: testScope, provider: 'seeded', description: 'seeded' })
    await insertBackend(tx, { project: 'default', name: 'local', provider: 'seeded', config: '{}', scope: testScope, is_default: 1 })
    await enrol(tx, 'default', 'local', tx.now + 3_600_000)
  })
  await seedScope(store, { scope: testScope, provider: 'seeded', createdAgoMs: 3_600_000, endsInMs: 3_600_000 }, 0, count)
  await store.write(async ({ db, now }) => {
    // Real leases are not all created in one millisecond.
    await sql`update leases set created_at = created_at - v.n from (select id, row_number() over (order by id desc) as n from leases) as v
      where leases.id = v.id`.execute(db)
    // Otherwise the coordinator checks every machine during the measurement.
    await sql`update attempts set watch_at = ${now + 3_600_000}`.execute(db)
    await sql`update backends set check_due_at = ${now + 3_600_000}`.execute(db)
    await sql`analyze`.execute(db)
  })
  const rows = await store.read(({ db }) =>
    db
      .selectFrom('leases')
      .select('id')
      .orderBy(sql`random()`)
      .execute(),
  )
  await store.close()
  return rows.map(({ id }) => ({ id, token: leaseToken(context.installation.secret, id) }))
}

/** A data folder and the variables for a coordinator on this kind of database. */
export const placeFor = (database: BenchDatabase) => {
  const data = mkdtempSync(join(tmpdir(), 'leasehold-bench-'))
  const isSqlite = database.name === 'sqlite'
  return {
    data,
    target: isSqlite ? join(data, 'leasehold.db') : database.target,
    options: isSqlite ? { data } : { data, databaseUrl: database.target },
    remove: () => rmSync(data, { recursive: true, force: true }),
  }
}

export const serve = async (database: BenchDatabase, count: number) => {
  const { data, target, options, remove } = placeFor(database)
  const token = secret('lhx_')
  writeFileSync(join(data, 'admin.token'), token)
  const leases = await seed(target, count, token)
  const env = {
    LEASEHOLD_PROVIDER_PACKAGES: join(import.meta.dirname, 'provider.ts'),
    LEASEHOLD_LEASE_CHECK_SECONDS: '86400',
    BENCH_DATABASE: target,
  }
  const port = await freePort()
  let coordinator = await startCoordinator({ ...options, port, env })
  return {
    url: coordinator.url,
    token,
    leases,
    pid: () => coordinator.process.pid,
    /** The new process has no lease in its cache. */
    async restart() {
      await coordinator.kill()
      coordinator = await startCoordinator({ ...options, port, env })
    },
    async end() {
      await coordinator.kill()
      remove()
    },
  }
}
