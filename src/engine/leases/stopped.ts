/** Starts a stopped box again, or opens its files for reading. Both modes use it. */
import { errorText } from '../../lib/redact.ts'
import { withholdsToken } from '../../model/labels/index.ts'
import { longestLifetimeSeconds } from '../../model/keeping/backstop.ts'
import { isExpired } from '../../model/lease/clocks.ts'
import { decideHeartbeat } from '../../model/lease/index.ts'
import { type Contents, keepsFiles, notStarted, stoppedOf, type Wake } from '../../model/lease/stopped.ts'
import { setupOf } from '../../model/provision/setup.ts'
import { decideFailedStart } from '../../model/provision/start.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import type { AccessAnswer } from '../../model/wire/index.ts'
import type { CallContext, Config, Provider, ResourceIdentity, StartRequest } from '../../providers/contract.ts'
import { type AttemptRow, identityOf } from '../../store/attempts.ts'
import type { InstanceRow } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { removalsOfLeases } from '../../store/removals.ts'
import type { Actor } from '../actor.ts'
import { type EngineContext, isSkipped, providerOf } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { leaseToken } from '../identity/lease-token.ts'
import { holdTargetOf } from '../keeping/deadline.ts'
import { withTiming } from '../backends/timing.ts'
import { callProvider } from '../backends/call.ts'
import { refreshAccess } from './access.ts'
import { accessTo, boxOfHolder } from './find.ts'
import { expiryTime } from '../../store/expiry-time.ts'

export interface LeasedBox {
  lease: LeaseRow
  instance: InstanceRow
  attempt: AttemptRow
  config: Config
}

/** Undefined if there is no box yet, or this replica cannot reach it. */
export const callOnBox = async <T>(
  context: EngineContext,
  { lease, attempt, config }: LeasedBox,
  call: (provider: Provider, identity: ResourceIdentity, context: CallContext) => Promise<T> | undefined,
): Promise<T | undefined> => {
  const [provider, identity] = [withTiming(providerOf(context, lease.provider), config), identityOf(attempt)]
  if (identity === null || attempt.outcome !== 'bound' || lease.state === 'provisioning' || isSkipped(context, lease)) return undefined
  return callProvider(provider, `reaching ${identity.nativeId}`, { ifThrottled: 'throw' }, async (inner) => call(provider, identity, inner))
}

/** The id of a hold on the box, or on anything that it belongs to. Null if there is none. */
const holdOn = async ({ store }: EngineContext, { lease, attempt }: LeasedBox): Promise<string | null> => {
  const now = await store.now()
  const { holds } = await store.read((session) => readObstacles(session, now))
  return holdAmong(holds, holdTargetOf(lease, attempt))?.id ?? null
}

/** Null unless the box is known to have stopped. `why` it cannot be started again; null if it can. */
export const readStopped = async (context: EngineContext, box: LeasedBox): Promise<{ why: string | null } | null> => {
  const state = await callOnBox(context, box, ({ stopped }, identity, call) => stopped?.state(identity, box.config, call)).catch(() => null)
  if (!state || state === 'running') return null
  if (!providerOf(context, box.lease.provider).stopped?.start) return { why: 'it is no longer running' }
  return { why: state === 'lost' ? 'it is no longer running, and its container was removed' : null }
}

/** False if the box cannot be read. */
export const hasLost = async (context: EngineContext, box: LeasedBox, contents: Contents): Promise<boolean> => {
  const reading = callOnBox(context, box, ({ stopped }, identity, call) => stopped?.lostContents?.(identity, box.config, call))
  return (await reading.catch(() => null))?.includes(contents) ?? false
}

/** Whether `cp` is worth advising for a box that has stopped. */
export const canCopyFrom = async (context: EngineContext, box: LeasedBox): Promise<boolean> =>
  keepsFiles(box.lease) && !(await hasLost(context, box, 'files'))

const notRestarted = (why: string): string => `it is no longer running, and did not start again: ${why}`

/** The caller has checked that the box is kept or has not expired, and that `readStopped` finds no obstacle. */
export const startBox = async (context: EngineContext, box: LeasedBox, request: StartRequest): Promise<Wake> => {
  const { instance, config } = box
  const whole = { ...request, ...(instance.setup !== null && { setup: setupOf(instance.setup, instance.ref) }) }
  const holdID = await holdOn(context, box)
  try {
    const outcome = await callOnBox(context, box, ({ stopped }, identity, call) => stopped?.start?.(identity, whole, config, call))
    await refreshAccess(context, box.lease, box.attempt)
    if (outcome === undefined) return notStarted
    if (typeof outcome === 'string') return { outcome, ...(holdID !== null && { holdID }) }
    if ('refusal' in outcome) return { outcome: 'dead', why: notRestarted(errorText(outcome.refusal)) }
    const decision = decideFailedStart(outcome.failure, request.direct ? 'direct' : 'coordinated')
    return { outcome: decision === 'refuse' ? 'dead' : 'failed', why: notRestarted(errorText(outcome.failure.reason)) }
  } catch (error) {
    return { outcome: 'failed', why: notRestarted(errorText(error)) }
  }
}

export const isRenewable = ({ lease, instance }: LeasedBox, now: number): boolean =>
  decideHeartbeat(leaseFacts(lease), instance.state === 'terminating', now).kind === 'accepted'

/** Starts nothing if the box runs, or its lease has ended. */
export const restartAtCoordinator = async (context: EngineContext, box: LeasedBox): Promise<Wake> => {
  const { lease, instance } = box
  const isRetained = lease.release_deletes === 0
  if (instance.state !== 'busy' || !(isRetained || isRenewable(box, expiryTime(context.store, await context.store.now()))))
    return notStarted
  const stopped = await readStopped(context, box)
  if (stopped === null) return notStarted
  if (stopped.why !== null) return { outcome: 'dead', why: stopped.why }
  const hasToken = instance.fleet === null && !withholdsToken(lease.labels)
  return startBox(context, box, {
    secretEnvironment: hasToken ? { LEASEHOLD_LEASE_TOKEN: leaseToken(context.installation.secret, lease.id) } : {},
    ...(isRetained && { lifetimeSeconds: longestLifetimeSeconds }),
  })
}

/** Null if the box can be entered, or its deletion has begun. */
const filesOf = async (context: EngineContext, box: LeasedBox, now: number): Promise<AccessAnswer | null> => {
  const { lease, attempt, config } = box
  const removals = await context.store.read((session) => removalsOfLeases(session, [lease.id]))
  if (removals.some((row) => row.attempt_id === attempt.id && row.started_at !== null)) return null
  // An expired direct box may still run, but entering it takes a heartbeat, which would be refused.
  const isOverdue = context.direct && lease.keep === 0 && isExpired(lease.expires_at, now)
  if (!isOverdue && (await readStopped(context, box)) === null) return null
  try {
    const access = await callOnBox(context, box, ({ stopped }, identity, call) => stopped?.files(identity, config, call))
    return access ? { access, stopped: { outcome: 'readable' } } : null
  } catch (error) {
    const why = errorText(error)
    return { access: { kind: 'none', why }, stopped: { outcome: 'dead', why } }
  }
}

/** Like `accessTo`, but also for a box that has stopped. */
export const accessIfStopped = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  ifStopped: 'start' | 'read',
  restart = (box: LeasedBox): Promise<Wake> => restartAtCoordinator(context, box),
): Promise<AccessAnswer> => {
  const now = await context.store.now()
  const { lease, instance, attempt, config } = await boxOfHolder(context, actor, key, now)
  if (!instance || !attempt) return accessTo(context, actor, lease.id)
  const box = { lease, instance, attempt, config }
  if (ifStopped === 'read') return (await filesOf(context, box, now)) ?? accessTo(context, actor, lease.id)
  const stopped = stoppedOf(await restart(box))
  return { ...(await accessTo(context, actor, lease.id)), ...(stopped && { stopped }) }
}
