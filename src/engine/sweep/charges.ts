/** Keeps the charges in step with a listing: opens and ends those of orphans, and ends those of machines that vanished under a blocked removal. */
import { sql } from 'kysely'
import { monthStart } from '../../model/cost.ts'
import type { AttemptId, ScopeId } from '../../model/ids.ts'
import { countsFor } from '../../model/sweep/inventory.ts'
import { labelledOwner } from '../../model/sweep/newer.ts'
import { orphanCharge } from '../../model/sweep/orphan-charge.ts'
import { membersOf } from '../../model/findings/evidence.ts'
import { identityOf, type AttemptRow } from '../../store/attempts.ts'
import { rowsIn } from '../../store/bulk.ts'
import { endOrphanCharges } from '../../store/costs.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { endMachine, recordMachineGone } from '../keeping/machine-gone.ts'
import { callProvider, noOutcome } from '../backends/call.ts'
import { openFindingsOf } from './findings.ts'
import type { Inspected } from './inspected.ts'
import type { SweepWork } from './load.ts'

/** Call this after the sweep's findings are recorded: a machine that is not listed stays charged while its finding is open, unless a read found it gone. */
export const recordOrphanCharges = async (tx: Tx, work: SweepWork, { classified, inventory, ...inspected }: Inspected): Promise<void> => {
  const { project } = work.backend
  const scope = inspected.scope as ScopeId
  const open = await tx.db
    .selectFrom('orphan_charges')
    .select(['immutable_id', 'location', 'started_at'])
    .where('ended_at', 'is', null)
    .where('scope', '=', scope)
    .where('project', '=', project)
    .execute()
  const unseen = new Map(open.map((row) => [row.immutable_id, row]))
  for (const { group, evidence, verdict, target } of classified) {
    const charge = group.owner && evidence?.ledger?.project === project ? orphanCharge(group.owner, evidence, verdict) : null
    if (!charge || !group.owner || unseen.delete(group.owner.resource.immutableId) || !charge.isSettled) continue
    const { immutableId, location, nativeId } = group.owner.resource
    const [instance] = await rowsIn(tx, 'instances', 'id', [evidence?.ledger?.ownerId ?? ''])
    const [lease] = await rowsIn(tx, 'leases', 'id', [instance?.lease_id ?? ''])
    // Deleting the orphan terminates its instance again, which must not extend the instance's own charge.
    if (instance?.attempt_id && instance.terminated_at !== null)
      await tx.db
        .updateTable('attempts')
        .set({ machine_ended_at: instance.terminated_at })
        .where('id', '=', instance.attempt_id)
        .where('outcome', '<>', 'bound')
        .where('machine_ended_at', 'is', null)
        .execute()
    // Only its labels name the owner of a machine that is newer than a backup.
    const isNewer = evidence?.attempts.some(({ id, keeping }) => id === charge.attemptId && keeping?.requested?.isNewerThanBackup)
    const newerOwner = isNewer ? labelledOwner(group.owner) : null
    const owner = instance?.fleet ? `fleet:${instance.fleet}` : (lease?.owner ?? newerOwner)
    const names = { location, native_id: nativeId, target, name: evidence?.ledger?.ownerName ?? nativeId, owner }
    // The usage of past months does not change.
    const since = Math.min(tx.now, Math.max(charge.since, monthStart(tx.now)))
    await tx.db
      .insertInto('orphan_charges')
      .values({ scope, immutable_id: immutableId, project, attempt_id: charge.attemptId as AttemptId, ...names, started_at: since })
      .onConflict((conflict) =>
        conflict
          .columns(['scope', 'immutable_id'])
          .doUpdateSet({ ended_at: null })
          .where('orphan_charges.ended_at', '<', inventory.startedAt),
      )
      .execute()
  }
  if (unseen.size === 0) return
  const listed = new Set(classified.flatMap(({ group }) => group.members.map(({ resource }) => resource.immutableId)))
  for (const finding of await openFindingsOf(tx, work, scope)) {
    const remaining = inspected.rechecks.get(finding.id)?.members
    const ids = membersOf(finding).map(({ immutableId = '' }) => immutableId)
    // Only the first member, the machine, is sure to have been read.
    const [machine = ''] = ids
    const isGone = finding.code === 'orphan' && !listed.has(machine) && remaining?.every(({ immutableId }) => immutableId !== machine)
    for (const id of ids.slice(isGone ? 1 : 0)) unseen.delete(id)
  }
  const gone = [...unseen.values()].filter(({ location }) => countsFor(inventory, location, work.provider.ownerKind))
  await endOrphanCharges(
    tx,
    scope,
    gone.map((row) => row.immutable_id),
    inventory.startedAt,
  )
}

const mostReads = 100

const isContradicted = sql`r.failures > 0 and exists (select 1 from findings f where f.state = 'open' and f.code = 'contradiction'
  and f.target_type = 'resource' and f.target_id = r.provider || '/' || a.location || '/' || a.native_id)`

/**
 * A removal that is blocked or waits for review reads nothing, so it would not notice that its machine has ended. One that finds another
 * resource under the machine's name only keeps failing.
 */
export const endVanishedCharges = async (
  context: EngineContext,
  work: SweepWork,
  inspected: Inspected,
  signal: AbortSignal,
): Promise<void> => {
  const { provider, config, backend } = work
  const { inventory, classified } = inspected
  const query = sql<AttemptRow>`select a.* from removals r cross join attempts a
    where r.state not in ('gone', 'gave-up', 'closed') and (r.held_by is not null or r.due_at is null or (${isContradicted}))
      and a.id = r.attempt_id and a.project = ${backend.project} and a.backend = ${backend.name} and a.scope = ${inspected.scope}
      and a.outcome = 'bound' and a.machine_ended_at is null and a.deadline_at < ${inventory.startedAt - work.marginMs}`
  const listed = new Set(classified.flatMap(({ group }) => group.members.map(({ resource }) => resource.immutableId)))
  const unlisted = (await context.store.read(({ db }) => query.execute(db))).rows.filter((row) => !listed.has(row.immutable_id ?? ''))
  for (const attempt of unlisted.slice(0, mostReads)) {
    const identity = identityOf(attempt)
    if (identity === null || !countsFor(inventory, identity.location, identity.kind)) continue
    const read = await callProvider(provider, 'a lookup by id', { signal, ifThrottled: 'fail', failed: noOutcome }, (call) =>
      provider.read(identity, config, call),
    )
    if (read?.kind === 'absent') await context.store.write((tx) => recordMachineGone(tx, attempt, identity, read.terminated?.at))
    if (read?.kind === 'replaced' && read.isOriginalGone) await context.store.write((tx) => endMachine(tx, attempt, tx.now))
  }
}
