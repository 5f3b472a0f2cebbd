/** The steps that create a rehearsal's machines: an orphan, one whose create crashes, and one that its backstop ends. */
import { randomBytes } from 'node:crypto'
import { prepareCreate } from '../../../client/create.ts'
import { pollLease, releaseLease } from '../../../client/leases.ts'
import { hex } from '../../../lib/ids.ts'
import { sshKeyPair } from '../../../lib/ssh-key.ts'
import { failed, ok, skipped } from '../../../model/backend-test/checks.ts'
import { rehearsalTtlSeconds, type MachineState } from '../../../model/backend-test/rehearsal.ts'
import { timerFix } from '../../../model/backend-test/timer.ts'
import type { BackendCheck, LeaseView } from '../../../model/wire/index.ts'
import type { ResourceIdentity } from '../../../providers/contract.ts'
import { attemptsOf, identityOf } from '../../../store/attempts.ts'
import { leaseById } from '../../../store/leases.ts'
import { poll } from '../run.ts'
import type { Account } from './account.ts'
import type { Coordinator } from './coordinator.ts'
import type { Rehearsal } from './folder.ts'

export interface Stage {
  rehearsal: Rehearsal
  account: Account
  /** The lease that has passed the checks. Its machine becomes the orphan. */
  first: LeaseView
  /** The lease whose create crashes, and that stays live. */
  liveID: string
}

export type Step = (stage: Stage, signal: AbortSignal) => Promise<BackendCheck>

export const machineOf = async ({ rehearsal: { store } }: Stage, leaseID: string): Promise<ResourceIdentity> => {
  const lease = await store.read((session) => leaseById(session, leaseID))
  const attempt = (await store.read((session) => attemptsOf(session, lease ? [lease.instance_id] : []))).at(-1)
  const machine = attempt && identityOf(attempt)
  if (!machine) throw new Error(`lease ${leaseID} has no recorded machine`)
  return machine
}

/** Retries a failed read. @throws unless the machine runs */
export const requireRunning = async (stage: Stage, leaseID: string, signal: AbortSignal): Promise<void> => {
  const { account } = stage
  const machine = await machineOf(stage, leaseID)
  const state = await poll(
    () => account.stateOf(machine),
    ({ kind }) => kind !== 'unknown',
    { ...account.timing, signal },
  )
  if (state.kind !== 'running') throw new Error(`${machine.nativeId} should still be running, but its state is: ${state.text}`)
}

/** Nothing enters these machines, so the private key is discarded. */
const { publicKey } = sshKeyPair(randomBytes(32))

/** Leases another machine like the first. It is safe to repeat with the same id. */
const leaseAnother = async ({ first }: Stage, { client, ended }: Coordinator, leaseID: string, signal: AbortSignal): Promise<LeaseView> => {
  const { backend, machine } = first
  const request = { backend, ttlSeconds: rehearsalTtlSeconds, idleTimeoutSeconds: rehearsalTtlSeconds, ...(machine && { machine }) }
  const creation = prepareCreate(client, request, {
    leaseID,
    createAttemptID: null,
    signal: AbortSignal.any([signal, ended]),
    sshPublicKey: () => publicKey,
    onReplay: () => {},
    onAccepted: () => {},
  })
  return (await creation.run()).lease
}

export const makeOrphan: Step = async (stage, signal) => {
  const { rehearsal, account, first } = stage
  const { client } = await rehearsal.restart('report', { kind: 'protected' })
  signal.throwIfAborted()
  await releaseLease(client, first.id, { delete: true })
  const hasStopped = ({ cleanup }: LeaseView): boolean => cleanup.needsPerson === true || cleanup.state === 'gone'
  const { cleanup } = await poll(() => pollLease(client, first, signal), hasStopped, { ...account.timing, pollMs: 200, signal })
  await client.call('POST', `/v1/removals/${cleanup.removalID}/close`, { body: { reason: 'the test needs an orphan' } })
  await requireRunning(stage, first.id, signal)
  return ok(`ended the lease and left ${first.cloudID} running`)
}

export const crashDuringCreate: Step = async (stage, signal) => {
  const { rehearsal, account, liveID } = stage
  const doomed = await rehearsal.restart('report', { kind: 'crash' })
  const created = await Promise.race([doomed.crashed, leaseAnother(stage, doomed, liveID, signal).then(() => 'no-crash' as const)])
  if (created === 'no-crash') return failed('the provider did not answer the create, so the crash could not be timed. Repeat the test')
  await doomed.stop('SIGKILL')
  const lease = await leaseAnother(stage, await rehearsal.restart('report'), liveID, signal)
  if (lease.cloudImmutableID !== created.immutableId)
    return failed(`the coordinator did not recover ${created.nativeId}, and created ${lease.cloudID} instead`)
  const listMachines = async (): Promise<{ ids: Set<string>; incomplete: string | null }> => {
    const { seen, incomplete } = await account.list()
    const machines = seen.filter(({ tags, resource }) => tags.ref === lease.ref && resource.kind === created.kind)
    return { ids: new Set(machines.map(({ resource }) => resource.immutableId)), incomplete }
  }
  const patience = { ...account.timing, signal }
  const { ids, incomplete } = await poll(listMachines, (one) => one.incomplete === null && one.ids.has(created.immutableId), patience)
  if (incomplete !== null) return failed(`the machines cannot be counted, because the listing is incomplete: ${incomplete}`)
  if (ids.size !== 1 || !ids.has(created.immutableId))
    return failed(`the listing should show only ${created.immutableId} for the lease, but shows ${[...ids].join(', ') || 'nothing'}`)
  return ok(`killed during a create, the coordinator recovered with exactly one machine, ${created.nativeId}`)
}

/** Timers count in whole seconds. */
const roundingMs = 2000

export const awaitBackstop: Step = async (stage, signal) => {
  const { rehearsal, account } = stage
  const { provider, timing } = account
  if (provider.backstop === 'none') return skipped(`${provider.name} has no backstop, so a box runs on while the coordinator is down`)
  const coordinator = await rehearsal.restart('report', { kind: 'short-lived', seconds: timing.timerSeconds })
  const dueAt = Date.now() + timing.timerSeconds * 1000 - roundingMs
  const lease = await leaseAnother(stage, coordinator, `lh_${hex(6)}`, signal)
  await coordinator.stop('SIGKILL')
  const machine = await machineOf(stage, lease.id)
  const hasEnded = ({ kind }: MachineState): boolean => kind === 'ended' || kind === 'gone'
  // A new machine can be missing from one read, so the last state before the deadline counts.
  let beforeDue: MachineState = { kind: 'unknown', text: 'not read in time' }
  const read = async (): Promise<MachineState> => {
    const state = await account.stateOf(machine)
    if (state.kind === 'running' || (hasEnded(state) && Date.now() < dueAt)) beforeDue = state
    return state
  }
  const state = await poll(read, (one) => hasEnded(one) && Date.now() >= dueAt, { ...timing, signal })
  if (!hasEnded(state)) return failed(`the backstop did not end ${machine.nativeId} (${state.text}). ${timerFix(provider.name)}`)
  if (beforeDue.kind !== 'running')
    return failed(`${machine.nativeId} was not seen running until its backstop was due (${beforeDue.text}). Repeat the test`)
  await requireRunning(stage, stage.liveID, signal)
  // The deletion of its remains then overlaps with the wait for the orphan.
  const { client } = await rehearsal.restart('report')
  await releaseLease(client, lease.id, { delete: true })
  return ok(`with the coordinator gone, the backstop ended ${machine.nativeId} (${state.text})`)
}
