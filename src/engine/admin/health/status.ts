/** The coordinator's status. A token for one project gets only that project's counts. */
import { sql } from 'kysely'
import { iso } from '../../../lib/iso-time.ts'
import { errorText } from '../../../lib/redact.ts'
import { findingCodes } from '../../../model/codes.ts'
import { needsManualReview } from '../../../model/reports/disposition.ts'
import type { StatusView } from '../../../model/wire/index.ts'
import { isCountedFor } from '../../../store/activity.ts'
import type { QueueTable } from '../../../store/due.ts'
import { countRemovals } from '../../../store/removal-tally.ts'
import { shownReplicas } from '../../../store/replicas.ts'
import type { Session } from '../../../store/store.ts'
import { requireFull, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { readCaps } from '../../cost/caps.ts'
import { readCosts } from '../../cost/index.ts'
import { lockMs } from '../../pipeline/index.ts'
import { openFindingsByCode, sweepModes, troubledRemovals, visibleCircuits } from './problems.ts'
import { countWaiting, visibleBudgets } from './budgets.ts'
import { visibleFreezes } from '../blocks/freezes.ts'
import { readNotCounted, visibleStops } from '../blocks/installation.ts'
import { failingBackends } from './failing-backends.ts'
import { readReviewQueue } from './review-queue.ts'
import { countUntracked } from './untracked.ts'
import { countExpiredActive } from '../../../store/running.ts'

/** `state <> ''` is the condition of the indexes `leases_states` and `instances_states`. */
const countByState = async (session: Session, table: 'leases' | 'instances', project: string | null): Promise<Record<string, number>> => {
  const mine = project === null ? sql`` : sql`and ${isCountedFor(project)}`
  const { rows } = await sql<{
    state: string
    n: number
  }>`select state, count(*) as n from ${sql.table(table)} where state <> '' ${mine} group by state order by state`.execute(session.db)
  return Object.fromEntries(rows.map((row) => [row.state, Number(row.n)]))
}

const queues = { provision: 'instances', expire: 'leases', remove: 'removals', sweep: 'cleanups', fleet: 'fleets' } as const

type Locks = StatusView['replicas'][number]['locksOf']

/** Lock counts by replica, read through the `due_at` index. The last renewal is the lock's end minus `lockMs`. */
const readLocks = async (session: Session, now: number): Promise<Map<string, Locks>> => {
  const locks = new Map<string, Locks>()
  for (const [pipeline, table] of Object.entries(queues) as [keyof typeof queues, QueueTable][]) {
    const query = sql<{ owner: string; n: number; oldest: number }>`select lock_owner as owner, count(*) as n, min(lock_until) as oldest
      from ${sql.table(table)} where due_at > ${now} and due_at <= ${now + lockMs} and lock_owner is not null and lock_until > ${now} group by lock_owner`
    for (const row of (await query.execute(session.db)).rows) {
      const mine = locks.get(row.owner) ?? []
      locks.set(row.owner, [...mine, { pipeline, count: Number(row.n), oldestRenewedAt: iso(Number(row.oldest) - lockMs) }])
    }
  }
  return locks
}

/** State that is not in the database. */
export interface Running {
  version: string
  /** Why expiry is paused, or null. */
  expiryPaused: string | null
  applicationTroubles?: StatusView['applicationTroubles']
  notificationTroubles?: StatusView['notificationTroubles']
}

const countLeases = async (session: Session, project: string | null): Promise<Record<string, number>> => {
  const counts = await countByState(session, 'leases', project)
  const due = await countExpiredActive(session, project)
  return due === 0 ? counts : { ...counts, active: (counts['active'] ?? due) - due, expired: (counts['expired'] ?? 0) + due }
}

export const readStatus = async (context: EngineContext, actor: Actor, running: Running): Promise<StatusView> => {
  requireFull(actor)
  const { project } = actor
  const now = await context.store.now()
  const clockSkewMs = Math.round(Date.now() - now)
  const costs = await readCosts(context, actor)
  return context.store.read(async (session) => {
    const locks = await readLocks(session, now)
    const findingsByCode = await openFindingsByCode(session, project)
    return {
      version: running.version,
      installation: context.installation.installation_id,
      database: session.dialect,
      now: iso(now),
      clockSkewMs,
      expiryPaused: running.expiryPaused,
      freezes: await visibleFreezes(session, actor),
      stops: await visibleStops(session, actor),
      notCounted: await readNotCounted(session, context, actor),
      untracked: await countUntracked(session, project),
      circuits: await visibleCircuits(session, actor, now),
      failingBackends: await failingBackends(session, context, project, now),
      budgets: await visibleBudgets(session, context, actor, now),
      waiting: await countWaiting(session, project),
      sweeps: await sweepModes(session, context, actor),
      troubles: await troubledRemovals(session, project),
      findingsByCode,
      forPerson: Object.keys(findingCodes).filter((code) => needsManualReview.has(code) && code in findingsByCode),
      review: await readReviewQueue(session, context, project, now),
      running: costs.running,
      caps: await readCaps(session, project, now),
      applicationTroubles: running.applicationTroubles ?? [],
      notificationTroubles: running.notificationTroubles ?? [],
      replicas: (await shownReplicas(session, context.replicaId, now)).map((row) => ({
        id: row.id,
        host: row.host,
        pid: row.pid,
        version: row.version,
        startedAt: iso(row.started_at),
        aliveAt: iso(row.alive_at),
        self: row.id === context.replicaId,
        clockSkewMs: Math.round(row.id === context.replicaId ? clockSkewMs : row.skew_ms),
        locks: (locks.get(row.id) ?? []).reduce((sum, one) => sum + one.count, 0),
        locksOf: locks.get(row.id) ?? [],
      })),
      counts: {
        leases: await countLeases(session, project),
        instances: await countByState(session, 'instances', project),
        removals: await countRemovals(session, project),
        findings: Object.values(findingsByCode).reduce((sum, n) => sum + n, 0),
      },
    }
  })
}

/** Returns why the database cannot be used, or null. A PostgreSQL standby answers reads, so the probe there is an update of no rows. */
export const databaseTrouble = async ({ store }: EngineContext): Promise<string | null> => {
  const probe =
    store.dialect === 'postgresql' ? sql`update installation set installation_id = installation_id where false` : sql`select 1 as one`
  try {
    await store.read((session) => probe.execute(session.db))
    // SQLite still reads from a full disk. Every transaction writes the clock row, so an empty one tests the disk.
    if (store.dialect === 'sqlite' && store.outages?.()) await store.write(async () => {})
    return null
  } catch (error) {
    return errorText(error)
  }
}
