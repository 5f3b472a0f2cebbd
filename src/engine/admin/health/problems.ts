/** The problems that both `status` and `doctor` report: sweep modes, failing removals, open findings and open circuit breakers. */
import { sql } from 'kysely'
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { longFailingMs, stuckAfter } from '../../../model/removal/retry.ts'
import { circuitOpenUntil } from '../../../model/sweep/index.ts'
import type { CircuitView, SweepModeView, TroubleView } from '../../../model/wire/index.ts'
import { listBackends } from '../../../store/backends.ts'
import { listCircuits } from '../../../store/circuits.ts'
import { readInstallation } from '../../../store/installation.ts'
import { isInState } from '../../../store/removals.ts'
import type { Session } from '../../../store/store.ts'
import type { Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { scopesOfProject } from '../access/scopes.ts'

/** Limits the list, not the counts. */
const mostTroubles = 20

/** For each provider that is loaded or that a backend names. */
export const sweepModes = async (session: Session, context: EngineContext, { project }: Actor): Promise<SweepModeView[]> => {
  const backends = (await listBackends(session, project)).filter((row) => row.deleted_at === null)
  const names = new Set([...context.providers.keys(), ...backends.map((row) => row.provider)])
  const cleanups = await session.db.selectFrom('cleanups').select(['id', 'listed_at']).execute()
  const listedAt = new Map(cleanups.map((row) => [row.id, row.listed_at]))
  return [...names].toSorted().map((provider) => {
    const settings = context.sweepSettings(provider)
    const own = backends.filter((row) => row.provider === provider)
    const sweptAt = own.flatMap((row) => listedAt.get(`${row.project}/${row.name}`) ?? [])
    return {
      provider,
      mode: settings.mode.value,
      origin: settings.mode.origin,
      intervalSeconds: settings.intervalMs.value / 1000,
      graceSeconds: settings.graceMs.value / 1000,
      canList: context.providers.get(provider)?.list !== undefined,
      backends: own.length,
      ...(sweptAt.length > 0 && { lastSweepAt: iso(Math.min(...sweptAt)) }),
    }
  })
}

/** The time of the last fork, or 0. Earlier records belong to another installation and are not reported. */
export const ownSince = async (session: Session): Promise<number> => (await readInstallation(session))?.held_since ?? 0

const isOutOfReach = sql<boolean>`(coalesce(stopped, '') like '%"unreached":%' or coalesce(stopped, '') like '%"isAccountUnread":%')`
/** It has failed, or its account is out of reach. */
const isTroubled = sql<boolean>`(failures > 0 or ${isOutOfReach})`

/** A sweep's removal never runs out of retries. It has that state when it was dropped, which is no failure. */
const isExhausted = sql<boolean>`(state = 'gave-up' and substr(cause, 1, 7) <> 'orphan.')`

/** Removals that are failing or have exhausted their retries, newest failure first. */
export const troubledRemovals = async (session: Session, project: string | null): Promise<TroubleView[]> => {
  const rows = await session.db
    .selectFrom('removals')
    .selectAll()
    .where(isInState('open', 'gave-up'))
    .where(sql<boolean>`(${isExhausted} or (state <> 'gave-up' and ${isTroubled}))`)
    .where('opened_at', '>=', await ownSince(session))
    .$if(project !== null, (query) => query.where('project', '=', project as string))
    .orderBy('failed_at', 'desc')
    .orderBy('id')
    .limit(mostTroubles)
    .execute()
  return rows.map((row) => ({
    removalID: row.id,
    name: row.name,
    project: row.project,
    backend: row.backend,
    leaseID: row.lease_id,
    state: row.state,
    failures: row.failures,
    error: row.error,
    since: iso(row.first_failed_at ?? row.opened_at),
    retryAt: isoOrNull(row.state === 'gave-up' ? null : row.retry_at),
  }))
}

/** `stuck` is a subset of `failing`; `gaveUp` counts removals whose retries are exhausted. */
export const countTroubles = async (
  session: Session,
  project: string | null,
): Promise<{ failing: number; stuck: number; gaveUp: number }> => {
  const since = await ownSince(session)
  const count = async (condition: 'failing' | 'stuck' | 'gave-up'): Promise<number> => {
    const row = await session.db
      .selectFrom('removals')
      .select((select) => select.fn.countAll().as('n'))
      .where('opened_at', '>=', since)
      .$if(condition === 'gave-up', (query) => query.where(isInState('gave-up')).where(isExhausted))
      .$if(condition !== 'gave-up', (query) => query.where(isInState('open')).where(isTroubled))
      // Must match `isUnreached` and `failsOn`.
      .$if(condition === 'stuck', (query) =>
        query.where(sql<boolean>`(${isOutOfReach} or failures >= ${stuckAfter} or failed_at - first_failed_at >= ${longFailingMs})`),
      )
      .$if(project !== null, (query) => query.where('project', '=', project as string))
      .executeTakeFirst()
    return Number(row?.n ?? 0)
  }
  return { failing: await count('failing'), stuck: await count('stuck'), gaveUp: await count('gave-up') }
}

/** Counts the open findings by code, without dismissed ones. */
export const openFindingsByCode = async (session: Session, project: string | null): Promise<Record<string, number>> => {
  const rows = await session.db
    .selectFrom('findings')
    .select(['code', (select) => select.fn.countAll().as('n')])
    .where('state', '=', 'open')
    .where('dismissed_at', 'is', null)
    .$if(project !== null, (query) => query.where('project', '=', project))
    .groupBy('code')
    .orderBy('code')
    .execute()
  return Object.fromEntries(rows.map((row) => [row.code, Number(row.n)]))
}

/** A token for one project sees the accounts of that project's backends. */
export const visibleCircuits = async (session: Session, { project }: Actor, now: number): Promise<CircuitView[]> => {
  const own = project === null ? null : await scopesOfProject(session, project)
  return (await listCircuits(session))
    .filter((row) => own === null || own.has(row.scope))
    .map((row) => ({
      provider: row.provider,
      scope: row.scope,
      failures: row.failures,
      failedAt: iso(row.failed_at),
      openUntil: isoOrNull(circuitOpenUntil({ openUntil: row.open_until }, now)),
      error: row.error,
    }))
}
