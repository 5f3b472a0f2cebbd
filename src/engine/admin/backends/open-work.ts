/** Reads what a backend still has in its account, before a move or the end of its removal. */
import { sql } from 'kysely'
import { someOf } from '../../../lib/counted.ts'
import { iso } from '../../../lib/iso-time.ts'
import { isLive } from '../../../model/lease/index.ts'
import { openBoxText, type OpenBox } from '../../../model/leaving.ts'
import { holdAmong } from '../../../model/removal/blocks.ts'
import { memberText } from '../../../model/removal/identity.ts'
import { lateSurfaceMs } from '../../../model/sweep/index.ts'
import type { Config } from '../../../providers/contract.ts'
import { attemptsOf, usedLocations } from '../../../store/attempts.ts'
import type { BackendRow } from '../../../store/backends.ts'
import { rowsIn } from '../../../store/bulk.ts'
import { leasesOf } from '../../../store/leases.ts'
import { readObstacles } from '../../../store/obstacles.ts'
import { unfinishedRemovals } from '../../../store/removals.ts'
import type { Session, Tx } from '../../../store/store.ts'
import { findLostAccount, type LostAccount } from '../../backends/account.ts'
import { unverifiedOf } from '../../backends/leave.ts'
import { listAll } from '../../backends/list-all.ts'
import { missingProvider, isSkipped, type EngineContext } from '../../context.ts'
import { manualSteps } from '../../remove/remaining.ts'
import { ownSince } from '../health/problems.ts'
import type { UntimedProvider } from '../../backends/timing.ts'

const listingMs = 20_000
const mostNamed = 10

export type OldAccount = { state: 'reached'; obstacles: string[] } | ({ state: 'out-of-reach' } & LostAccount)

const attemptsIn = ({ db }: Session, { project, name, scope }: BackendRow) =>
  db.selectFrom('attempts').where('project', '=', project).where('backend', '=', name).where('scope', '=', scope)

const listedObstacles = async (context: EngineContext, backend: BackendRow, provider: UntimedProvider): Promise<string[]> => {
  const { store, installation } = context
  const { project, name } = backend
  const config = JSON.parse(backend.config) as Config
  const locations = await usedLocations(store, project, name)
  const { seen, incomplete } = await listAll(
    { backend: name, provider, config, locations },
    listingMs,
    ({ tags }) => tags.installation === installation.installation_id,
  )
  const refs = seen.flatMap(({ tags }) => tags.ref ?? [])
  const attempts = await store.read((session) => rowsIn(session, 'attempts', 'ref', refs))
  const own = new Set<string | null>(attempts.filter((row) => row.project === project && row.backend === name).map(({ ref }) => ref))
  const remaining = seen.filter(({ tags }) => own.has(tags.ref)).map(({ resource }) => resource)
  return [
    ...remaining.map(
      (one) => `${memberText(one)} still exists: unless a sweep deletes it, delete it manually (${manualSteps([one], provider, config)})`,
    ),
    ...(incomplete === null ? [] : [`the listing of its account is incomplete (${incomplete}): fix that`]),
  ]
}

/** Calls the provider, unless the backend has never created anything in the account. */
export const readOldAccount = async (context: EngineContext, backend: BackendRow): Promise<OldAccount> => {
  const key = { project: backend.project, backend: backend.name }
  const used = await context.store.read((session) =>
    attemptsIn(session, backend)
      .select('id')
      .where(sql<boolean>`(called_at is not null or native_id is not null)`)
      .limit(1)
      .execute(),
  )
  if (backend.scope === null || used.length === 0) return { state: 'reached', obstacles: [] }
  const provider = context.providers.get(backend.provider)
  if (!provider) return { state: 'reached', obstacles: [missingProvider(backend.provider)] }
  if (isSkipped(context, key)) return { state: 'reached', obstacles: ['only another replica can list its account: send the request there'] }
  const lost = await findLostAccount(context, key, backend.scope)
  if (lost !== null) return { state: 'out-of-reach', ...lost }
  return { state: 'reached', obstacles: provider.list ? await listedObstacles(context, backend, provider) : [] }
}

const openBoxes = async (session: Session, { project, name }: BackendRow): Promise<OpenBox[]> => {
  const since = await ownSince(session)
  const removals = (await unfinishedRemovals(session, project)).filter((row) => row.backend === name && row.opened_at >= since)
  const instances = await session.db
    .selectFrom('instances')
    .selectAll()
    .where((where) => where.and({ project, backend: name }))
    .where('state', '<>', 'terminated')
    .where('created_at', '>=', since)
    .execute()
  const leases = await leasesOf(session, instances)
  const inUse = new Map(leases.filter((row) => isLive(row.state) || row.release_deletes === 0).map((row) => [row.id, row]))
  const attempts = await attemptsOf(
    session,
    instances.map(({ id }) => id),
  )
  const called = new Set(attempts.filter((row) => row.called_at !== null || row.native_id !== null).map((row) => row.instance_id))
  const removing = new Set(removals.map((row) => row.instance_id))
  const boxes = instances.flatMap(({ id, lease_id: leaseId, fleet, host_zone: zone }): OpenBox[] => {
    const row = leaseId && inUse.get(leaseId)
    const lease = row ? { id: row.id, isRetained: !isLive(row.state) } : null
    // A create that has made no call fails once the backend has left.
    if (lease === null && (removing.has(id) || !called.has(id))) return []
    return [{ id, project, lease, removalId: null, fleet, isHost: zone !== null }]
  })
  return [
    ...boxes,
    ...removals.map((row) => ({ id: row.instance_id, project, lease: null, removalId: row.id, fleet: null, isHost: false })),
  ]
}

/** A create that was settled only by lookups may still produce its machine. */
const lateCreates = async (tx: Tx, backend: BackendRow): Promise<string[]> => {
  const rows = await attemptsIn(tx, backend)
    .select(['instance_id', 'ended_at'])
    .where('native_id', 'is', null)
    .where('absent_count', '>', 0)
    .where('ended_at', '>', tx.now - lateSurfaceMs)
    .execute()
  return rows.map((row) => `the machine of box ${row.instance_id} may still appear: wait until ${iso((row.ended_at ?? 0) + lateSurfaceMs)}`)
}

/** Why the backend cannot leave its account, each cause with its next step; null if it can. */
export const whyNotLeaving = async (tx: Tx, backend: BackendRow, account: OldAccount): Promise<string | null> => {
  const { holds } = await readObstacles(tx, tx.now)
  const held = (await unverifiedOf(tx, backend)).flatMap(({ text, target }) => {
    const hold = holdAmong(holds, target)
    return hold ? [`${text} is held: if it is no longer needed, run "leasehold hold remove ${hold.id}"`] : []
  })
  const recorded = [...held, ...(await openBoxes(tx, backend)).map((box) => openBoxText(box, account.state))]
  const all = recorded.length === 0 && account.state === 'reached' ? [...account.obstacles, ...(await lateCreates(tx, backend))] : recorded
  if (all.length === 0) return null
  return someOf(all, mostNamed, '; ')
}
