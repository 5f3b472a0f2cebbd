import { expect, it } from 'vitest'
import { describeSelf } from '../../src/engine/background/replica.ts'
import { migrations } from '../../src/store/migrations/index.ts'
import { openPostgresStore } from '../../src/store/postgres/index.ts'
import { openSqliteStore } from '../../src/store/sqlite/index.ts'
import { eachStore } from '../support/stores.ts'

const openAt = (target, schema) => {
  const known = migrations.slice(0, schema)
  return target.startsWith('postgres') ? openPostgresStore(target, { migrations: known, connections: 2 }) : openSqliteStore(target, known)
}
const elsewhere = { host: 'other-host', boot_id: 'other' }
const killed = { pid_start: '1' }

eachStore(
  'the minimum version',
  (_open, database) => {
    const withReplica = async ({ version = '0.8.0', ageMs = 0, isStopped = false, ...process }) => {
      const db = await database()
      const old = await openAt(db.target, 45)
      await old.write(async (tx) => {
        const times = { started_at: 0, alive_at: tx.now - ageMs, stopped_at: isStopped ? tx.now : null, skew_ms: 0 }
        const row = { ...describeSelf('replica', version, {}), ...process, ...times }
        await tx.db.insertInto('replicas').values(row).execute()
      })
      await old.close()
      return db
    }

    it.each([
      ['on this machine, without a heartbeat', { ageMs: 3_600_000 }, `(pid ${process.pid})`],
      ['elsewhere, with a heartbeat', { ...elsewhere, pid: 7 }, 'Leasehold 0.8.0 on other-host (pid 7)'],
    ])('is not raised while an older replica runs %s', async (_, replica, name) => {
      const db = await withReplica(replica)
      await expect(db.open()).rejects.toMatchObject({ code: 'older_replica', message: expect.stringContaining(name) })
      await (await openAt(db.target, 45)).close()
    })

    it.each([
      ['has stopped', { isStopped: true }],
      ['was just killed on this machine', killed],
      ['has been silent for 30 s elsewhere, as in a backup', { ...elsewhere, ageMs: 30_000 }],
      ['had a clock that was a day ahead', { ...elsewhere, ageMs: -86_400_000 }],
      ['is 0.9', { version: '0.9.0' }],
      ['is 0.10', { version: '0.10.0' }],
    ])('is raised beside a replica that %s, and then admits 0.9 but not 0.8', async (_, replica) => {
      const db = await withReplica(replica)
      await db.open()
      await expect(openAt(db.target, 45)).rejects.toMatchObject({ code: 'database_too_new' })
      await (await openAt(db.target, 46)).close()
    })
  },
  'none',
)
