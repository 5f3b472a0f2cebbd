/** A process checks the minimum version only when it opens the database, so older ones must end before the minimum is raised. */
import { sql, type Kysely } from 'kysely'
import { bootId, pidNamespaceInode, processAlive } from '../lib/host.ts'
import { blocksMigration, type ReplicaFacts } from '../model/minimum-version.ts'
import { runningReplicas, type ReplicaRow } from './replicas.ts'
import type { Schema } from './schema/index.ts'
import type { DialectName } from './store.ts'
import { postgresClock, wallTime } from './time.ts'

export class OlderReplicaError extends Error {
  readonly code = 'older_replica'
}

const processOf = (row: ReplicaRow): ReplicaFacts['process'] => {
  if (row.boot_id !== bootId() || row.pid_namespace !== pidNamespaceInode('self')) return 'unknown'
  return processAlive(row.pid, row.pid_start) ? 'running' : 'ended'
}

const postgresNow = async (db: Kysely<Schema>): Promise<number> => {
  const { rows } = await sql.raw<{ now: number }>(postgresClock).execute(db)
  return (rows[0] as { now: number }).now
}

/** @throws OlderReplicaError */
export const refuseOlderReplicas = async (db: Kysely<Schema>, dialect: DialectName, minimum: string): Promise<void> => {
  const now = dialect === 'postgresql' ? await postgresNow(db) : await wallTime({ db }, Date.now())
  const replicas = await runningReplicas({ db, dialect })
  const older = replicas.filter((row) =>
    blocksMigration({ version: row.version, process: processOf(row), heartbeatAgeMs: now - row.alive_at }, minimum),
  )
  if (older.length === 0) return
  const names = older.map(({ version, host, pid }) => `Leasehold ${version} on ${host} (pid ${pid})`).join(', ')
  throw new OlderReplicaError(
    `the database was not upgraded, because it is in use by ${names}. Only ${minimum} or newer can run beside this version. ` +
      'Stop each older process, and retry; one that was killed on another host counts for 30 s',
  )
}
