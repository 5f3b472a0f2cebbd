/** Heartbeats. Each batch is one durable statement, and none waits for a provider call. */
import { coalesce } from '../../lib/coalesce.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isLeaseId } from '../../model/ids.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { attemptsOf, type AttemptRow } from '../../store/attempts.ts'
import { instancesByIds, type InstanceRow } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { readObstacles, type Obstacles } from '../../store/obstacles.ts'
import type { Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { resolveLease } from './name.ts'
import { withStatus } from './status.ts'
import { leaseView } from './views.ts'
import { createAccessRefresh } from './access.ts'
import { applyHeartbeats, applyToKnown, type Heartbeat, type HeartbeatResult, type HeartbeatInput } from './heartbeat-batch.ts'

interface InstanceRecords {
  instance: InstanceRow | undefined
  attempts: AttemptRow[]
}
/** The cache entry of an active lease: the row as last written, and its instance and attempts, which do not change while it is active. */
interface Known {
  lease: LeaseRow
  records: InstanceRecords
}
/** The size of the cache. An entry takes about 1 KB. */
const mostKnown = 150_000

/**
 * @returns a function that renews a lease, and resolves once the renewal is durable
 * @throws LeaseholdError not_found, forbidden, provider_mismatch, cleanup_in_progress, lease_ended, lease_expired
 */
export const createHeartbeat = (context: EngineContext): ((actor: Actor, key: string, input: HeartbeatInput) => Promise<LeaseView>) => {
  const { store, signals } = context
  const known = new Map<string, Known>()
  /**
   * Updates the cached row in place. New rows would survive into the garbage collector's old space, at about 100 MB per 30 s. If two
   * batches finish out of order, the stale entry only costs the next heartbeat a read.
   */
  const keep = (before: Known, answer: LeaseRow): void => {
    const { lease } = before
    lease.last_touched_at = answer.last_touched_at
    lease.updated_at = answer.updated_at
    lease.expires_at = answer.expires_at
    lease.idle_seconds = answer.idle_seconds
    lease.due_at = answer.due_at
  }
  const remember = (lease: LeaseRow, records: InstanceRecords): void => {
    const before = known.get(lease.id)
    if (before) return keep(before, lease)
    if (known.size >= mostKnown) known.delete(known.keys().next().value as string)
    known.set(lease.id, { lease: { ...lease }, records })
  }

  const run = async (heartbeats: Heartbeat[]): Promise<HeartbeatResult[]> => {
    const expected = heartbeats.filter((heartbeat) => known.has(heartbeat.id))
    const done =
      expected.length === 0
        ? new Map<Heartbeat, LeaseRow>()
        : await store.write((tx) => applyToKnown(tx, expected, (id) => known.get(id)?.lease))
    const rest = heartbeats.filter((heartbeat) => !done.has(heartbeat))
    const answers = rest.length === 0 ? [] : await store.write((tx) => applyHeartbeats(tx, rest))
    const read = new Map(rest.map((heartbeat, i) => [heartbeat, answers[i] as HeartbeatResult]))
    return heartbeats.map((heartbeat) => {
      const written = done.get(heartbeat)
      const answer = written ?? (read.get(heartbeat) as HeartbeatResult)
      const before = known.get(heartbeat.id)
      if (answer instanceof LeaseholdError) known.delete(heartbeat.id)
      else if (before && written) keep(before, answer)
      // The row was read again, so any column may have changed.
      else if (before) before.lease = { ...answer }
      return answer
    })
  }
  const currentObstacles = async (): Promise<Obstacles> => {
    const now = await store.now()
    return store.read((session) => readObstacles(session, now))
  }
  /** The holds are read beside the write, so that a batch waits for the database once. */
  const runBatch = async (heartbeats: Heartbeat[]): Promise<{ answer: HeartbeatResult; obstacles: Obstacles }[]> => {
    const [answers, obstacles] = await Promise.all([run(heartbeats), currentObstacles()])
    return answers.map((answer) => ({ answer, obstacles }))
  }
  const heartbeat = coalesce(runBatch, { largest: 128, concurrent: 2, gatherMs: 2 })
  const readRecords = coalesce(
    (instanceIds: string[]) =>
      store.read(async (session): Promise<InstanceRecords[]> => {
        const instances = new Map((await instancesByIds(session, instanceIds)).map((row) => [row.id as string, row]))
        const attempts = Map.groupBy(await attemptsOf(session, instanceIds), (row) => row.instance_id as string)
        return instanceIds.map((id) => ({ instance: instances.get(id), attempts: attempts.get(id) ?? [] }))
      }),
    { largest: 128 },
  )
  const recordsFor = async (lease: LeaseRow): Promise<InstanceRecords> => {
    const records = known.get(lease.id)?.records
    if (records) return records
    const read = await readRecords(lease.instance_id)
    if (lease.state === 'active') remember(lease, read)
    return read
  }
  const idOfName = async (actor: Actor, name: string): Promise<LeaseRow['id']> => {
    const now = await store.now()
    return (await store.read((session) => resolveLease(session, actor, name, now))).id
  }
  const refreshAccess = createAccessRefresh(context)
  return async (actor, key, input) => {
    await context.catchUp()
    const id = isLeaseId(key) ? key : await idOfName(actor, key)
    const { answer, obstacles } = await heartbeat({ ...input, actor, id })
    if (answer instanceof LeaseholdError) throw answer
    // The new expiry may be earlier than the pipeline's next poll.
    if (input.idleTimeoutSeconds != null) signals.wake('expire')
    const { instance, attempts } = await recordsFor(answer)
    void refreshAccess(
      answer,
      attempts.find((attempt) => attempt.id === instance?.attempt_id),
    )
    return withStatus(leaseView(answer, instance, attempts, []), obstacles, answer.updated_at)
  }
}
