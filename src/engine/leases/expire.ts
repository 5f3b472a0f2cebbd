/**
 * Expires leases. A heartbeat moves `expires_at` but not `due_at`, so a due lease may only need rescheduling. This pipeline also opens the
 * reminders of retained boxes.
 */
import { byId } from '../../lib/by-id.ts'
import { coalesce } from '../../lib/coalesce.ts'
import { dueAfterCheck } from '../../model/lease/ending.ts'
import { retainSeconds } from '../../model/lease/clocks.ts'
import { costText } from '../../model/keeping/report.ts'
import { decideDue, type DueDecision } from '../../model/lease/index.ts'
import { attemptsOf } from '../../store/attempts.ts'
import { updateEach } from '../../store/bulk.ts'
import { stillLocked, wakeRow, type Locked } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { instancesByIds, lockInstances } from '../../store/instances.ts'
import { leaseById, leasesByIds, updateLease, type LeaseRow } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import type { RemovalRequest } from '../remove/request.ts'
import { openRemovals } from '../remove/open.ts'
import { batch, type PipelineSpec } from '../pipeline/index.ts'
import { event, leaseTarget, reportFinding, resolveAbout } from '../record.ts'
import { warnOfTtl } from './ending.ts'
import { expiryTime } from '../../store/expiry-time.ts'

const retainedCheckMs = 3_600_000
const settlePollMs = 5_000
const unboundPollMs = 60_000

interface Outcome {
  decision: DueDecision
  lease: LeaseRow | null
}

const columns = [
  ['id', 'text'],
  ['due_at', 'bigint'],
  ['lock_owner', 'text'],
  ['lock_until', 'bigint'],
  ['lock_fence', 'bigint'],
] as const

const nextDue = (decision: DueDecision, lease: LeaseRow, now: number): number | null => {
  switch (decision.kind) {
    case 'later':
    case 'extend':
    case 'warn-idle':
      return dueAfterCheck(leaseFacts(lease), decision.at, now)
    case 'expire-provisioning':
      return now + settlePollMs
    case 'retained':
      return decision.overdue || lease.retain_until === null ? now + retainedCheckMs : Math.min(now + retainedCheckMs, lease.retain_until)
    case 'expire':
    case 'nothing':
      return null
  }
}

/** Warns once per idle period. A heartbeat moves the expiry, which allows a new warning. */
const warnIdle = async (tx: Tx, decided: readonly Outcome[]): Promise<void> => {
  const warned = decided.flatMap(({ decision, lease }) => (decision.kind === 'warn-idle' && lease ? [{ decision, lease }] : []))
  await updateEach(
    tx,
    'leases',
    [
      ['id', 'text'],
      ['idle_warned_for', 'bigint'],
    ],
    warned.map(({ lease }) => [lease.id, lease.expires_at]),
  )
  await appendEvents(
    tx,
    warned.map(({ decision, lease }) => {
      const payload = {
        idleSeconds: lease.idle_seconds,
        leftSeconds: decision.leftSeconds,
        endsAt: new Date(lease.expires_at).toISOString(),
      }
      return event(tx, 'lease.idle', payload, { project: lease.project, targets: [leaseTarget(lease)] })
    }),
  )
}

/** @param mine the rows that this transaction may write, by their ids */
const applyDue = async (tx: Tx, context: EngineContext, rows: readonly Locked[], mine: Iterable<string>): Promise<Outcome[]> => {
  const leases = byId(await leasesByIds(tx, [...mine]))
  const fences = new Map(rows.map((row) => [row.id, row.fence]))
  const decided = rows.map((one): Outcome => {
    const lease = leases.get(one.id) ?? null
    return { lease, decision: lease ? decideDue(leaseFacts(lease), expiryTime(tx, tx.now)) : { kind: 'nothing' } }
  })
  const of = (kind: DueDecision['kind']): LeaseRow[] =>
    decided.flatMap((one) => (one.decision.kind === kind && one.lease ? [one.lease] : []))
  const expiring = of('expire')
  const instanceIds = expiring.map((lease) => lease.instance_id)
  const instances = byId(await lockInstances(tx, instanceIds))
  const attempts = byId(await attemptsOf(tx, [...instances.keys()]))
  const ended = expiring.flatMap((lease): RemovalRequest[] => {
    const instance = instances.get(lease.instance_id)
    const attempt = instance?.attempt_id ? attempts.get(instance.attempt_id) : undefined
    return instance && instance.lease_id === lease.id && attempt ? [{ instance, lease, attempt, cause: 'expired' }] : []
  })
  await openRemovals(tx, ended)
  await warnIdle(tx, decided)
  await warnOfTtl(tx, context, [...leases.values()])
  for (const { decision, lease } of decided)
    if (decision.kind === 'extend' && lease) await updateLease(tx, lease.id, { expires_at: decision.at })
  const settled = new Set(ended.map((one) => one.lease?.id))
  for (const lease of of('expire-provisioning')) await wakeRow(tx, 'instances', lease.instance_id)
  await updateEach(
    tx,
    'leases',
    columns,
    decided.flatMap(({ decision, lease }) => {
      if (!lease) return []
      // An active lease should always have a recorded box. If not, keep polling it instead of forgetting it.
      const forgotten = decision.kind === 'expire' && !settled.has(lease.id)
      const dueAt = forgotten ? tx.now + unboundPollMs : nextDue(decision, lease, tx.now)
      return [[lease.id, dueAt, null, null, fences.get(lease.id) ?? lease.lock_fence]]
    }),
  )
  return decided
}

/** The retained box is gone, so no reminder is needed. */
const nothingRetained = async (tx: Tx, lease: LeaseRow): Promise<void> => {
  await tx.db
    .updateTable('leases')
    .set({ retain_until: null, due_at: null })
    .where('id', '=', lease.id)
    .where('release_deletes', '=', 0)
    .execute()
  await resolveAbout(tx, 'lease', [lease.id], 'retained-overdue')
}

/** Once the reminder time has passed, reports a finding and a daily event. */
const retain = async (context: EngineContext, lease: LeaseRow, overdue: boolean): Promise<void> => {
  const { instance, attempt } = await context.store.read(async (session) => {
    const [row] = await instancesByIds(session, [lease.instance_id])
    const attempts = row ? await attemptsOf(session, [row.id]) : []
    return { instance: row, attempt: attempts.find((one) => one.id === row?.attempt_id) }
  })
  if (instance?.state === 'terminated') return context.store.write((tx) => nothingRetained(tx, lease))
  if (!overdue) return
  const cost = attempt ? `. ${costText(attempt, attempt.machine_ended_at === null)}` : ''
  await context.store.write(async (tx) => {
    const row = await leaseById(tx, lease.id)
    if (!row || row.release_deletes !== 0 || row.retained_at === null || row.retain_until === null) return
    const payload = { retainedAt: new Date(row.retained_at).toISOString(), retainUntil: new Date(row.retain_until).toISOString() }
    await reportFinding(tx, {
      code: 'retained-overdue',
      project: row.project,
      scope: instance?.scope ?? null,
      target: leaseTarget(row),
      message: `retained since ${payload.retainedAt}, past its reminder time of ${payload.retainUntil}; "leasehold stop ${row.id}" deletes it${cost}`,
      evidence: { lease: row.id, owner: row.owner, ...payload },
    })
    const dayOfReminder = Math.floor((tx.now - row.retain_until) / (retainSeconds * 1000))
    const firstHourOfDay = tx.now - row.retain_until - dayOfReminder * retainSeconds * 1000 < retainedCheckMs
    if (firstHourOfDay)
      await appendEvents(tx, [event(tx, 'retain.overdue', payload, { project: row.project, targets: [leaseTarget(row)] })])
  })
}

export const expirePipeline = (context: EngineContext): PipelineSpec => {
  const apply = coalesce(
    (rows: Locked[]) => context.store.write(async (tx) => applyDue(tx, context, rows, await stillLocked(tx, 'leases', rows))),
    {
      largest: batch,
    },
  )
  const wake = (outcomes: readonly Outcome[]): void => {
    const kinds = new Set(outcomes.map(({ decision, lease }) => lease && decision.kind))
    if (kinds.has('expire')) context.signals.wake('remove')
    if (kinds.has('expire-provisioning')) context.signals.wake('provision')
  }
  const finishRetained = async ({ decision, lease }: Outcome): Promise<void> => {
    if (lease && decision.kind === 'retained') await retain(context, lease, decision.overdue)
  }
  return {
    name: 'expire',
    table: 'leases',
    capacity: 500,
    async take(tx, rows) {
      const outcomes = await applyDue(
        tx,
        context,
        rows,
        rows.map((row) => row.id),
      )
      return {
        committed: () => wake(outcomes),
        remaining: rows.flatMap((row, i) => {
          const outcome = outcomes[i] as Outcome
          return outcome.decision.kind === 'retained' ? [{ row, process: () => finishRetained(outcome) }] : []
        }),
      }
    },
    async process(lock) {
      const outcome = await apply(lock)
      wake([outcome])
      await finishRetained(outcome)
    },
  }
}
