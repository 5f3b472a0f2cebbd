/** Starts a stopped direct box, after replacing what a prune has removed. The claim's lock excludes every local deleter meanwhile. */
import { errorText } from '../../lib/redact.ts'
import { type MovingFacts, movingLabels } from '../../model/direct/labels.ts'
import { startingFacts } from '../../model/direct/wake.ts'
import { hasStarted, notStarted, type Wake } from '../../model/lease/stopped.ts'
import type { RepairOutcome, ResourceIdentity } from '../../providers/contract.ts'
import { adoptedFrom, identityColumns, identityOf, updateAttempt } from '../../store/attempts.ts'
import { providerOf } from '../context.ts'
import { callOnBox, type LeasedBox, readStopped, startBox } from '../leases/stopped.ts'
import { requestOf } from '../provision/request.ts'
import { type LeaseRecord, loadRecord } from './record.ts'
import type { DirectRuntime } from './runtime.ts'

const recordIdentity = ({ context }: DirectRuntime, { attempt }: LeaseRecord, resource: ResourceIdentity): Promise<void> =>
  context.store.write((tx) => updateAttempt(tx, attempt.id, identityColumns(resource)))

/** Null if no repair may be tried, as for an adopted box, whose request is unknown. */
const repairBox = async (runtime: DirectRuntime, record: LeaseRecord): Promise<RepairOutcome | null> => {
  const { context, guard } = runtime
  const { lease, attempt } = record
  const repair = providerOf(context, lease.provider).stopped?.repair
  const identity = identityOf(attempt)
  if (!repair || identity === null || adoptedFrom(attempt) !== null) return null
  const nowMs = await context.store.now()
  const request = {
    ...requestOf(context, { ...record, fleet: null }, attempt, null, nowMs),
    secretEnvironment: {},
    direct: { guard, nowMs },
  }
  return repair(identity, request, { record: (resource) => recordIdentity(runtime, record, resource) })
}

/** A prune also removes the container of a service that has exited beside a running box. A failed read leaves the box as it is. */
export const lacksService = async ({ context }: DirectRuntime, box: LeasedBox): Promise<boolean> => {
  const reading = callOnBox(context, box, ({ stopped }, identity, call) => stopped?.lacksService?.(identity, box.config, call))
  return (await reading.catch(() => false)) === true
}

/**
 * The caller has checked that the box may run. Afterwards it must load the record again, and update the labels.
 * @param factsAt the box's labels, if it starts at this time
 */
export const startDirect = async (runtime: DirectRuntime, record: LeaseRecord, factsAt: (nowMs: number) => MovingFacts): Promise<Wake> => {
  const { context } = runtime
  const stopped = await readStopped(context, record)
  if (stopped === null && !(await lacksService(runtime, record))) return notStarted
  let repair: RepairOutcome | null
  try {
    repair = await repairBox(runtime, record)
  } catch (error) {
    return { outcome: 'failed', why: `it could not be checked or repaired: ${errorText(error)}` }
  }
  if (repair?.kind === 'refused') return { outcome: 'dead', why: repair.why }
  if (repair?.kind !== 'repaired') {
    if (stopped === null) return notStarted
    if (stopped.why !== null) return { outcome: 'dead', why: stopped.why }
  }
  const facts = startingFacts(factsAt(await context.store.now()))
  const direct = { labels: movingLabels(facts), nowMs: facts.lastTouchedAt }
  const started = await startBox(context, await loadRecord(runtime, record.lease.id), { direct, secretEnvironment: {} })
  if (repair?.kind !== 'repaired' || !hasStarted(started)) return started
  await recordIdentity(runtime, record, repair.resource)
  return { ...started, outcome: 'repaired' }
}
