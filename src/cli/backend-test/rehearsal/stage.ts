/** What the steps of a rehearsal share: its coordinator, its account, and the ways to read and await a machine. */
import type { Client } from '../../../client/index.ts'
import type { BackendCheck, LeaseView } from '../../../model/wire/index.ts'
import type { ResourceIdentity } from '../../../providers/contract.ts'
import { attemptsOf, identityOf, type AttemptRow } from '../../../store/attempts.ts'
import type { TestRun } from '../run.ts'
import { TestFailure, waitFor, type Wait } from '../wait.ts'
import type { Account } from './account.ts'
import type { Rehearsal } from './folder.ts'

export interface Stage {
  run: TestRun
  rehearsal: Rehearsal
  account: Account
  /** The lease that has passed the checks. Its machine becomes the orphan. */
  first: LeaseView
  /** The leases that the sweeps must spare. The step `crash` adds its own. */
  live: LeaseView[]
}

export type Step = (stage: Stage, signal: AbortSignal) => Promise<BackendCheck>

export const clientOf = ({ rehearsal }: Stage): Client => {
  if (!rehearsal.coordinator) throw new Error('the temporary coordinator was not started')
  return rehearsal.coordinator.client
}

export const readAttemptsOf = ({ rehearsal }: Stage, lease: LeaseView): Promise<AttemptRow[]> =>
  rehearsal.store.read((session) => attemptsOf(session, [lease.instanceID]))

export const machineOf = async (stage: Stage, lease: LeaseView): Promise<ResourceIdentity> => {
  const attempt = (await readAttemptsOf(stage, lease)).at(-1)
  const machine = attempt && identityOf(attempt)
  if (!machine) throw new Error(`lease ${lease.id} has no recorded machine`)
  return machine
}

/** Waits with the rehearsal's timing. */
export const waitOn = <T>({ run, account }: Stage, wait: Omit<Wait<T>, 'place' | 'limitMs' | 'pollMs'> & { pollMs?: number }): Promise<T> =>
  waitFor(run, { ...account.timing, place: run.place, ...wait })

/** Retries a failed read. @throws unless the machine runs */
export const requireRunning = async (stage: Stage, lease: LeaseView, signal: AbortSignal): Promise<void> => {
  const machine = await machineOf(stage, lease)
  const state = await waitOn(stage, {
    awaited: `a read of ${machine.nativeId}`,
    read: () => stage.account.stateOf(machine),
    isFinal: ({ kind }) => kind !== 'unknown',
    obstaclesIn: ({ obstacles }) => obstacles,
    signal,
  })
  if (state.kind === 'running') return
  const failure = state.kind === 'unknown' ? 'unreadable' : 'other'
  throw new TestFailure(failure, `${machine.nativeId} should still be running, but its state is: ${state.text}`)
}
