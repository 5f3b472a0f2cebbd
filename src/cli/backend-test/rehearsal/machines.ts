/** The steps that create a rehearsal's machines: an orphan, one that its backstop ends, and one whose create crashes. At most two exist at a time. */
import { randomBytes } from 'node:crypto'
import { prepareCreate } from '../../../client/create.ts'
import { pollLease, releaseLease } from '../../../client/leases.ts'
import { sshKeyPair } from '../../../lib/ssh-key.ts'
import { failed, ok, skipped } from '../../../model/backend-test/checks.ts'
import { obstaclesOf, type Obstacle } from '../../../model/backend-test/failures.ts'
import { hasEnded, judgeBackstop, rehearsalTtlSeconds, type MachineState } from '../../../model/backend-test/rehearsal.ts'
import type { MachineSpec } from '../../../model/provision/machine.ts'
import type { CleanupView, LeaseView } from '../../../model/wire/index.ts'
import type { ResourceIdentity } from '../../../providers/contract.ts'
import { createMachine, type MachineOrder } from '../create.ts'
import { TestFailure } from '../wait.ts'
import { timerTraitsOf } from '../../../providers/registry.ts'
import type { Coordinator } from './coordinator.ts'
import { retryRefused } from './obstacles.ts'
import { clientOf, machineOf, readAttemptsOf, requireRunning, waitOn, type Stage, type Step } from './stage.ts'

/** Nothing enters these machines, so the private key is discarded. */
const { publicKey } = sshKeyPair(randomBytes(32))

interface LeaseOrder {
  machine: MachineSpec
  leaseID: string
  signal: AbortSignal
}

/** It is safe to repeat with the same id. */
const requestLease = async ({ first }: Stage, { client, ended }: Coordinator, order: LeaseOrder): Promise<LeaseView> => {
  const { machine, leaseID, signal } = order
  const timers = { ttlSeconds: rehearsalTtlSeconds, idleTimeoutSeconds: rehearsalTtlSeconds }
  const request = { backend: first.backend, ...timers, ...(Object.keys(machine).length > 0 && { machine }) }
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

/** Creates another machine, like the first if the account has room for it. */
const createAnother = <T extends { lease: LeaseView }>(stage: Stage, lease: MachineOrder<T>['lease'], signal: AbortSignal): Promise<T> => {
  const order = { machine: stage.first.machine ?? {}, ttlSeconds: rehearsalTtlSeconds, client: () => clientOf(stage), lease }
  return createMachine(stage.run, order, signal)
}

/** Releases the lease, and follows its removal until that has one of the `states`. */
const releaseUntil = async (stage: Stage, lease: LeaseView, states: CleanupView['state'][], signal: AbortSignal): Promise<CleanupView> => {
  const client = clientOf(stage)
  const machine = await machineOf(stage, lease)
  const obstaclesIn = async ({ error, refusal }: CleanupView): Promise<Obstacle[]> => {
    if (refusal !== undefined) return (await retryRefused(stage.rehearsal, signal)).filter(({ ref }) => ref === lease.ref)
    return error === null ? [] : (await stage.account.stateOf(machine)).obstacles
  }
  const isFinal = ({ state }: CleanupView): boolean => states.includes(state)
  await releaseLease(client, lease.id, { delete: true })
  const cleanup = await waitOn(stage, {
    awaited: `the removal of ${machine.nativeId}`,
    read: async () => (await pollLease(client, lease, signal)).cleanup,
    isFinal,
    obstaclesIn,
    pollMs: Math.min(2000, stage.account.timing.pollMs),
    signal,
  })
  if (isFinal(cleanup)) return cleanup
  throw new TestFailure('timeout', `the removal of ${machine.nativeId} did not finish: ${cleanup.error ?? `its state is ${cleanup.state}`}`)
}

export const makeOrphan: Step = async (stage, signal) => {
  const { rehearsal, first } = stage
  const { client } = await rehearsal.restart('report', { kind: 'protected' })
  signal.throwIfAborted()
  const { removalID } = await releaseUntil(stage, first, ['held', 'gone'], signal)
  await client.call('POST', `/v1/removals/${removalID}/close`, { body: { reason: 'the test needs an orphan' } })
  await requireRunning(stage, first, signal)
  return ok(`ended the lease and left ${first.cloudID} running`)
}

/** Timers count in whole seconds. */
const roundingMs = 2000

export const awaitBackstop: Step = async (stage, signal) => {
  const { rehearsal, account, first } = stage
  const { provider, timing } = account
  if (provider.backstop === 'none') return skipped(`${provider.name} has no backstop, so a box runs on while the coordinator is down`)
  const coordinator = await rehearsal.restart('report', { kind: 'short-lived', seconds: timing.timerSeconds })
  const leaseShortLived: MachineOrder<{ lease: LeaseView; dueAt: number }>['lease'] = async (machine, leaseID, inner) => {
    const dueAt = Date.now() + timing.timerSeconds * 1000 - roundingMs
    return { dueAt, lease: await requestLease(stage, coordinator, { machine, leaseID, signal: inner }) }
  }
  const { lease, dueAt } = await createAnother(stage, leaseShortLived, signal)
  await coordinator.stop('SIGKILL')
  const machine = await machineOf(stage, lease)
  // A new machine can be missing from one read, so the last state before the deadline counts.
  let beforeDue: MachineState = { kind: 'unknown', text: 'not read in time', obstacles: [] }
  const read = async (): Promise<MachineState> => {
    const state = await account.stateOf(machine)
    if (state.kind === 'running' || (hasEnded(state) && Date.now() < dueAt)) beforeDue = state
    return state
  }
  const last = await waitOn(stage, {
    awaited: `the backstop to end ${machine.nativeId}`,
    read,
    isFinal: (state) => hasEnded(state) && Date.now() >= dueAt,
    obstaclesIn: ({ obstacles }) => obstacles,
    signal,
  })
  const result = judgeBackstop({ provider: timerTraitsOf(provider.name), machine: machine.nativeId, beforeDue, last })
  if (result.result !== 'ok') return result
  // The orphan shows that nothing else has ended the test's machines.
  await requireRunning(stage, first, signal)
  // A stopped machine and its address can count against a quota until they are deleted.
  await rehearsal.restart('report')
  await releaseUntil(stage, lease, ['gone'], signal)
  return result
}

/** Kills the coordinator as soon as the provider has created the machine, and repeats the request to a new one. */
const leaseWithCrash = async (stage: Stage, order: LeaseOrder): Promise<{ lease: LeaseView; created: ResourceIdentity }> => {
  const { rehearsal } = stage
  const doomed = await rehearsal.restart('report', { kind: 'crash' })
  const created = await Promise.race([doomed.crashed, requestLease(stage, doomed, order).then(() => 'no-crash' as const)])
  if (created === 'no-crash')
    throw new TestFailure('other', 'the provider did not answer the create, so the crash could not be timed. Repeat the test')
  await doomed.stop('SIGKILL')
  return { created, lease: await requestLease(stage, await rehearsal.restart('report'), order) }
}

export const crashDuringCreate: Step = async (stage, signal) => {
  const { lease, created } = await createAnother(
    stage,
    (machine, leaseID, inner) => leaseWithCrash(stage, { machine, leaseID, signal: inner }),
    signal,
  )
  stage.live.push(lease)
  // A cloud can accept a create and then find that it has no room. The recovered attempt then fails, and another placement follows.
  const attempts = await readAttemptsOf(stage, lease)
  const refusedIds = attempts.filter(({ rejection }) => rejection !== null).map((attempt) => attempt.immutable_id)
  if (![lease.cloudImmutableID, ...refusedIds].includes(created.immutableId))
    return failed(`the coordinator did not recover ${created.nativeId}, and created ${lease.cloudID} instead`)
  const expected = lease.cloudImmutableID ?? ''
  const listMachines = async (): Promise<{ ids: string[]; incomplete: string | null; obstacles: Obstacle[] }> => {
    const { seen, incomplete, failure } = await stage.account.list()
    const machines = seen.filter(({ tags, resource }) => tags.ref === lease.ref && resource.kind === created.kind)
    const ids = [...new Set(machines.map(({ resource }) => resource.immutableId))].filter((id) => !refusedIds.includes(id))
    return { ids, incomplete, obstacles: obstaclesOf(failure, incomplete ?? '') }
  }
  const { ids, incomplete } = await waitOn(stage, {
    awaited: `a listing that shows ${lease.cloudID}`,
    read: listMachines,
    isFinal: (listing) => listing.incomplete === null && listing.ids.includes(expected),
    obstaclesIn: ({ obstacles }) => obstacles,
    signal,
  })
  if (incomplete !== null) return failed(`the machines cannot be counted, because the listing is incomplete: ${incomplete}`, 'unreadable')
  if (ids.join() !== expected)
    return failed(`the listing should show only ${expected} for the lease, but shows ${ids.join(', ') || 'nothing'}`)
  return ok(`killed during a create, the coordinator recovered with exactly one machine, ${lease.cloudID}`)
}
