/**
 * Compares a listing with the resources that the ledger expects. The result feeds the inventory sanity check and the detection of missing
 * machines.
 */
import { giveWay } from '../../lib/turns.ts'
import type { BoundResource } from '../../model/sweep/missing.ts'
import type { InstanceState } from '../../model/wire/index.ts'
import { countBound } from '../../store/bound-instances.ts'
import type { EngineContext } from '../context.ts'
import type { Listing } from './listing.ts'
import type { SweepWork } from './load.ts'

const refsAStatement = 500
/** Bounds the list. The inventory sanity check stops a sweep long before this many are missing. */
const mostUnseen = 10_000

export interface Unseen extends BoundResource {
  ref: string
  leaseId: string | null
  /** Its lease is active: only the lease check may declare it gone. */
  leased: boolean
  name: string
  attemptId: string
  attemptToken: string
  scope: string
  facts: Record<string, string>
}

export interface Expected {
  expected: number
  seen: number
  unseen: Unseen[]
}

/** The active instances among these refs that were bound at or before `until`. */
const detailsOf = async (context: EngineContext, work: SweepWork, refs: readonly string[], locations: readonly string[], until: number) =>
  context.store.read(({ db }) =>
    db
      .selectFrom('instances')
      .leftJoin('attempts', 'attempts.id', 'instances.attempt_id')
      .leftJoin('leases', 'leases.id', 'instances.lease_id')
      .select([
        'leases.state as lease_state',
        'instances.id',
        'instances.ref',
        'instances.state',
        'instances.changed_at',
        'instances.terminated_at',
        'instances.gave_up_at',
        'instances.attempt_id',
        'instances.lease_id',
        'instances.name',
        'attempts.kind',
        'attempts.location',
        'attempts.scope',
        'attempts.native_id',
        'attempts.immutable_id',
        'attempts.facts',
        'attempts.token',
      ])
      .where('instances.ref', 'in', refs as never)
      .where('instances.project', '=', work.backend.project)
      .where('instances.backend', '=', work.backend.name)
      .where('instances.state', 'in', ['provisioning', 'idle', 'busy'])
      .where('instances.location', 'in', locations)
      .where('instances.changed_at', '<=', until)
      .where('instances.attempt_id', 'is not', null)
      .execute(),
  )
type Details = Awaited<ReturnType<typeof detailsOf>>[number]

const unseenOf = (row: Details, immutableId: string): Unseen => ({
  ref: row.ref,
  leaseId: row.lease_id,
  leased: row.lease_state === 'active' && row.state === 'busy',
  name: row.name,
  attemptId: row.attempt_id ?? '',
  attemptToken: row.token ?? '',
  scope: row.scope ?? '',
  kind: row.kind ?? '',
  location: row.location ?? '',
  nativeId: row.native_id ?? '',
  immutableId,
  boundAt: row.changed_at,
  facts: JSON.parse(row.facts ?? '{}') as Record<string, string>,
  instance: {
    id: row.id,
    state: row.state as InstanceState,
    changedAt: row.changed_at,
    terminatedAt: row.terminated_at,
    gaveUpAt: row.gave_up_at,
    boundAttemptId: row.attempt_id,
  },
})

/** Counts the active instances that must have been visible when the listing began, in ranges so that no statement takes long. */
const countExpected = async (
  context: EngineContext,
  work: SweepWork,
  listing: Listing,
  complete: readonly string[],
  until: number,
): Promise<number> => {
  const { project, name: backend } = work.backend
  let expected = 0
  for (const [i, upTo] of [...listing.bound.cuts, null].entries()) {
    const after = listing.bound.cuts[i - 1] ?? ''
    const counts = await context.store.read((session) => countBound(session, { project, backend, after, upTo, until }))
    for (const { location, count } of counts) if (complete.includes(location)) expected += count
    await giveWay()
  }
  return expected
}

export const compareWithLedger = async (context: EngineContext, work: SweepWork, listing: Listing): Promise<Expected> => {
  // Only resources in completely listed cells are expected, so an outage in one region does not affect the others.
  const complete = listing.coverage.flatMap((cell) =>
    cell.kind === work.provider.ownerKind && cell.state.kind === 'complete' ? [cell.location] : [],
  )
  if (complete.length === 0) return { expected: 0, seen: 0, unseen: [] }
  const until = listing.startedAt - Math.max(work.provider.visibilitySeconds * 1000, work.marginMs)
  const expected = await countExpected(context, work, listing, complete, until)
  const unseen: Unseen[] = []
  let missed = 0
  let refs: string[] = []
  const flush = async (): Promise<void> => {
    if (refs.length > 0)
      for (const row of await detailsOf(context, work, refs, complete, until)) {
        missed++
        if (row.immutable_id !== null && unseen.length < mostUnseen) unseen.push(unseenOf(row, row.immutable_id))
      }
    refs = []
    await giveWay()
  }
  for (const ref of listing.bound.table.unseen()) {
    if (ref !== null) refs.push(ref)
    if (ref === null || refs.length === refsAStatement) await flush()
  }
  await flush()
  return { expected, seen: Math.max(0, expected - missed), unseen }
}
