/**
 * A controller's session on one Swarm: it registers there, is recognized after a restart, and is active in one process at a time. Every
 * tick takes the database's lock, then reads the Swarm, and renews the lease, stands by, or reports who owns the id.
 */
import { type Requester, type Observation, leaseStep, leaseTtlMs, mayDelete, observe } from '../model/controller-lease.ts'
import { type Registration, type RegistrationRead, type ControllerMode, classifyRegistration, rivalText } from '../model/controller.ts'
import { recordName } from '../../model/swarm/record-names.ts'
import type { AppSetSource, ControllerBody } from '../model/records.ts'
import type { Swarm } from '../docker/index.ts'
import { type ControllerLeaseRow, lockControllerLease, recordHeartbeat, unlockControllerLease } from '../../store/swarm/controllers.ts'
import type { Store } from '../../store/store.ts'
import { encode } from '../records/envelope.ts'
import { PoisonError } from '../records/poison.ts'
import { type LeaseState, readRegistration, registrationLabels } from '../records/registration.ts'
import type { Identity } from './identity.ts'

export interface ControllerOptions {
  store: Store
  swarm: Swarm
  clusterId: string
  identity: Identity
  appSet: AppSetSource
  /** Names this process in the database's lock. */
  replicaId: string
  /** Random, and unique to this process. */
  nonce: string
  /** A monotonic clock in ms; never the store's clock or the wall clock (I4). */
  monotonic: () => number
  ttlMs?: number
  signal: AbortSignal
}

export interface ControllerSession {
  /** The result of the last tick. */
  standing(): ControllerMode
  /** Registers, renews or observes. Call it every 15 s during a sweep, every 60 s otherwise, and just before each batch of deletions. */
  tick(): Promise<ControllerMode>
  /** Whether a write or deletion may start now: half of the lease's TTL remains. */
  ownsLease(): boolean
  /** When the last renewal was sent, in ms of the monotonic clock; null if this process does not own the lease. */
  renewedMs(): number | null
  /** Registers the current app set from now on. Call it after an operator has reviewed what departs with the old one. */
  confirmAppSet(): void
  /** Call on a clean shutdown. */
  close(): Promise<void>
}

/** Reads the id's registration. Swarm names are case-insensitive, so this also finds another controller's id that differs only in case. */
export const lookUp = async (
  swarm: Swarm,
  clusterId: string,
  controllerId: string,
  signal: AbortSignal,
): Promise<RegistrationRead | { kind: 'unknown'; why: string }> => {
  const found = await swarm.configs.inspect(recordName.controller(controllerId), { signal })
  if (found.kind === 'absent') return { kind: 'absent' }
  if (found.kind === 'unknown') return { kind: 'unknown', why: found.error }
  try {
    return { kind: 'read', registration: readRegistration(found.object, clusterId) }
  } catch (error) {
    if (error instanceof PoisonError) return { kind: 'unreadable', why: `cannot read registration ${found.object.name}: ${error.message}` }
    throw error
  }
}

export const stateOf = ({ epoch, holder, beat, appSet, reclaims }: Registration): LeaseState => ({ epoch, holder, beat, appSet, reclaims })

const report = (code: Extract<ControllerMode, { mode: 'report' }>['code'], why: string): ControllerMode => ({
  mode: 'report',
  code,
  why,
  rival: null,
})

export const createController = (options: ControllerOptions): ControllerSession => {
  const { store, swarm, clusterId, identity, nonce, monotonic, signal } = options
  const ttlMs = options.ttlMs ?? leaseTtlMs
  const key = { cluster_id: clusterId, controller_id: identity.controllerId }
  let standing: ControllerMode = report('no-answer', 'the Swarm has not been contacted yet')
  let observed: Observation | null = null
  let renewedMs: number | null = null
  let locked: ControllerLeaseRow | null = null
  let confirmed = false

  const register = async (row: ControllerLeaseRow): Promise<boolean> => {
    if (!(await store.write((tx) => recordHeartbeat(tx, row, nonce, Math.max(1, row.beat))))) return false
    const { signer, controllerId, instanceUid } = identity
    const createdAt = await store.now()
    const body: ControllerBody = { controllerId, instanceUid, publicKey: signer.publicKey, clusterId, appSet: options.appSet, createdAt }
    const labels = registrationLabels({ epoch: 1, holder: nonce, beat: 1, appSet: options.appSet, reclaims: [] })
    // Exactly one of several concurrent creates succeeds. The next read shows whose it was.
    await swarm.configs.create(
      { Name: recordName.controller(controllerId), Labels: labels, Data: encode('controller', body, signer).base64 },
      { signal },
    )
    return true
  }

  /**
   * Takes or renews the lease, conditional on the version that was read.
   * @returns null if that failed
   */
  const write = async (
    row: ControllerLeaseRow,
    from: Registration,
    epoch: number,
    appSetChanged: boolean,
  ): Promise<ControllerMode | null> => {
    const beat = from.beat + 1
    // Record in the database first, so that every heartbeat on the Swarm is known to its writer's database.
    if (!(await store.write((tx) => recordHeartbeat(tx, row, nonce, beat)))) return null
    const appSet = appSetChanged && !confirmed ? from.appSet : options.appSet
    const sentMs = monotonic()
    const labels = registrationLabels({ ...stateOf(from), epoch, holder: nonce, beat, appSet })
    const updated = await swarm.configs.update(
      from.id,
      from.version,
      { Name: recordName.controller(identity.controllerId), Labels: labels },
      { signal },
    )
    if (updated.kind === 'uncertain') {
      const seen = await lookUp(swarm, clusterId, identity.controllerId, signal)
      if (seen.kind !== 'read' || seen.registration.holder !== nonce || seen.registration.beat !== beat) return null
    } else if (updated.kind !== 'updated') return null
    renewedMs = sentMs
    return { mode: 'act', epoch, appSetChanged: appSetChanged && !confirmed }
  }

  const withRow = async (row: ControllerLeaseRow): Promise<ControllerMode> => {
    const mine = { publicKey: identity.signer.publicKey, appSet: options.appSet }
    let seen = await lookUp(swarm, clusterId, identity.controllerId, signal)
    if (seen.kind === 'absent') {
      const sentMs = monotonic()
      if (!(await register(row))) return report('standing-by', 'another replica of this installation took over')
      seen = await lookUp(swarm, clusterId, identity.controllerId, signal)
      if (seen.kind === 'read' && seen.registration.holder === nonce && seen.registration.beat === 1) renewedMs = sentMs
      else if (seen.kind === 'absent')
        return report('refused', `the Swarm did not keep the registration of controller ${identity.controllerId}`)
    }
    if (seen.kind === 'unknown') return report('no-answer', seen.why)
    const verdict = classifyRegistration(seen, mine)
    switch (verdict.kind) {
      case 'unregistered':
        return report('no-answer', 'the registration no longer exists')
      case 'unreadable':
        return report('unreadable-registration', verdict.why)
      case 'another':
        return { mode: 'report', code: 'another-controller', why: rivalText(verdict.rival), rival: verdict.rival }
      case 'given-away':
        return {
          mode: 'report',
          code: 'given-away',
          why: `${rivalText(verdict.rival)}: it was reclaimed from this installation`,
          rival: verdict.rival,
        }
      case 'ours':
        return atWork(row, verdict.registration, verdict.appSetChanged)
    }
  }

  const atWork = async (row: ControllerLeaseRow, registration: Registration, appSetChanged: boolean): Promise<ControllerMode> => {
    observed = observe(observed, registration, monotonic())
    const asking: Requester = { nonce, recorded: row.nonce === null ? null : { nonce: row.nonce, beat: row.beat } }
    const step = leaseStep(registration, asking, observed, monotonic(), ttlMs)
    if (step.kind === 'stand-by')
      return report(
        'standing-by',
        `another process with the same key is active; takeover is possible in ${Math.ceil(step.leftMs / 1000)} s if it sends no heartbeat`,
      )
    return (
      (await write(row, registration, step.epoch, appSetChanged)) ??
      report('standing-by', 'another process with the same key acquired the lease first')
    )
  }

  return {
    standing: () => standing,
    async tick() {
      const until = ttlMs / 2
      locked = await store.write((tx) => lockControllerLease(tx, key, options.replicaId, tx.now + until))
      standing = locked === null ? report('standing-by', 'another replica of this installation is active') : await withRow(locked)
      if (standing.mode === 'report') renewedMs = null
      return standing
    },
    ownsLease: () => standing.mode === 'act' && mayDelete(renewedMs, monotonic(), ttlMs),
    renewedMs: () => renewedMs,
    confirmAppSet: () => {
      confirmed = true
    },
    async close() {
      renewedMs = null
      standing = report('standing-by', 'the controller has stopped')
      const row = locked
      if (row !== null) await store.write((tx) => unlockControllerLease(tx, row))
    },
  }
}
