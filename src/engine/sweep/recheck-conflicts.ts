/**
 * Repeats the reads of boxes that opened a `contradiction`, such as for a process that outlived its box. A listing cannot resolve these
 * findings, because it shows neither a leftover folder nor a resource that lost its tags.
 */
import { readEvidence } from '../../model/findings/evidence.ts'
import type { ScopeId } from '../../model/ids.ts'
import { identityKey, resourceKey, type Identity } from '../../model/removal/identity.ts'
import { identitiesOf, plannedOf } from '../../model/removal/record.ts'
import type { Inventory } from '../../model/sweep/inventory.ts'
import type { ReadOutcome } from '../../providers/contract.ts'
import { attemptsOf, identityOf } from '../../store/attempts.ts'
import { findingById, type FindingRow } from '../../store/findings.ts'
import { removalsOfInstances } from '../../store/removals.ts'
import type { Session, Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { resolveAbout } from '../record.ts'
import { callProvider, noOutcome } from '../backends/call.ts'
import type { SweepWork } from './load.ts'

/** The most findings that one sweep rechecks, newest first. */
const mostRechecked = 100

interface Conflict {
  row: FindingRow
  /** The recorded resources of its box: the machine of each attempt, and the members of its removals. */
  recorded: Identity[]
}

const conflictsOf = async (session: Session, { backend }: SweepWork, scope: string): Promise<Conflict[]> => {
  const rows = await session.db
    .selectFrom('findings')
    .selectAll()
    .where('state', '=', 'open')
    .where('code', '=', 'contradiction')
    .where('target_type', '=', 'resource')
    .where('project', '=', backend.project)
    .where('scope', '=', scope as ScopeId)
    .orderBy('last_seen_at', 'desc')
    .execute()
  const ofBoxes = rows.flatMap((row) => {
    const { instance } = readEvidence(row)
    return instance === undefined ? [] : [{ row, instance }]
  })
  const conflicts: Conflict[] = []
  for (const { row, instance } of ofBoxes.slice(0, mostRechecked)) {
    const removals = await removalsOfInstances(session, [instance])
    const attempts = (await attemptsOf(session, [instance])).filter((one) => one.scope === scope)
    const machines = attempts.flatMap((attempt) => identityOf(attempt) ?? [])
    const members = removals.filter((one) => one.scope === scope).flatMap((one) => [...identitiesOf(one), ...plannedOf(one)])
    const recorded = new Map([...members, ...machines].map((one) => [identityKey(one), one]))
    if (recorded.size > 0) conflicts.push({ row, recorded: [...recorded.values()] })
  }
  return conflicts
}

/** A conflict is about one of the box's own resources, or about something that the provider reported beside them. */
const hasEnded = async (work: SweepWork, { row, recorded }: Conflict, signal: AbortSignal): Promise<boolean> => {
  const { provider, config, backend } = work
  const isTarget = (one: { location: string; nativeId: string }): boolean =>
    resourceKey(backend.provider, one.location, one.nativeId) === row.target_id
  const reported = row.target_id.split('/').slice(2).join('/')
  const read = (resource: Identity): Promise<ReadOutcome | undefined> =>
    callProvider(provider, 'a lookup by id', { signal, ifThrottled: 'defer', failed: noOutcome }, (call) =>
      provider.read({ facts: {}, ...resource, scope: resource.scope as ScopeId }, config, { ...call, skipsDependents: true, reported }),
    )
  const own = recorded.filter(isTarget)
  for (const one of own.length > 0 ? own : recorded) {
    const outcome = await read(one)
    if (outcome?.kind !== 'present' && outcome?.kind !== 'absent') return false
    if (outcome.contradictions.some(isTarget)) return false
    // The removal or the fleet verifies the ownership of a resource that still exists.
    if (own.length > 0 && outcome.kind === 'present') return false
  }
  return true
}

/** Writes nothing. @returns the findings whose cause is gone */
export const recheckConflicts = async (
  context: EngineContext,
  work: SweepWork,
  scope: string,
  inventory: Inventory,
  signal: AbortSignal,
): Promise<FindingRow[]> => {
  // During an outage the reads would only fail too.
  if (!inventory.cells.some(({ kind, state }) => kind === work.provider.ownerKind && state.kind === 'complete')) return []
  const ended: FindingRow[] = []
  for (const conflict of await context.store.read((session) => conflictsOf(session, work, scope)))
    if (await hasEnded(work, conflict, signal)) ended.push(conflict.row)
  return ended
}

/** A finding that was seen again since the recheck stays open. */
export const resolveConflicts = async (tx: Tx, project: string, scope: string, ended: readonly FindingRow[]): Promise<void> => {
  for (const row of ended) {
    const now = await findingById(tx, row.id)
    if (now?.state === 'open' && now.times_seen === row.times_seen)
      await resolveAbout(tx, 'resource', [row.target_id], 'contradiction', { project, scope })
  }
}
