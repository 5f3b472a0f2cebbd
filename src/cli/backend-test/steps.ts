/** The steps of a box's life: create, enter, list, delete and verify. */
import { leasePath } from '../../box/lease/get.ts'
import { defaultConnectMs } from '../../box/login.ts'
import type { LeaseHandle } from '../../leasing/handle.ts'
import { readHidden } from '../../leasing/hidden.ts'
import { proofMs, type ReleaseOutcome } from '../../leasing/release.ts'
import { runInBox } from '../../leasing/run/index.ts'
import type { Session } from '../../leasing/session.ts'
import { failed, ok, skipped } from '../../model/backend-test/checks.ts'
import { classOfRefusal, obstaclesOf } from '../../model/backend-test/failures.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { AccessAnswer, BackendCheck, BackendResources, BackendView, LeaseView } from '../../model/wire/index.ts'
import { descriptorOf } from '../../providers/registry.ts'
import { holderOf } from '../leasing/box-context.ts'
import { acquireWithProgress } from '../leasing/create-lease.ts'
import { underInterrupts } from '../leasing/supervise.ts'
import { whyCommand } from '../output/lease-text.ts'
import { messageOf } from '../support/errors.ts'
import { checkBox } from './checks.ts'
import { createMachine, listResources } from './create.ts'
import type { TestRun } from './run.ts'
import { classOfError, TestFailure, waitFor } from './wait.ts'

const pollMs = 5000
/** The first login waits this long for cloud-init. */
const cloudInitMs = 120_000

/** Lists the lease's resources until the listing is complete and shows what is `expected`, because it can lag. */
const awaitListing = async (
  run: TestRun,
  { client }: Session,
  { lease, expected }: { lease: LeaseView; expected: 'the box' | 'nothing' },
  signal: AbortSignal,
): Promise<BackendCheck> => {
  const isFinal = ({ resources, incomplete }: BackendResources): boolean =>
    incomplete === null && (expected === 'nothing' ? resources.length === 0 : resources.some(({ id }) => id === lease.cloudID))
  const listing = await waitFor(run, {
    awaited: `a complete listing that shows ${expected}`,
    place: run.place,
    read: () => listResources(client, lease, signal),
    isFinal,
    obstaclesIn: ({ failure, incomplete }) => obstaclesOf(failure, incomplete ?? ''),
    limitMs: proofMs(lease.provider),
    pollMs,
    signal,
  })
  const shown = listing.resources.map(({ kind, id }) => `${kind} ${id}`).join(', ') || 'nothing'
  if (isFinal(listing)) return ok(`the listing shows ${shown}`)
  if (listing.incomplete !== null) return failed(`the listing is incomplete: ${listing.incomplete}`, 'unreadable')
  return failed(`the listing still shows ${shown}`, 'timeout')
}

const createBox = async (run: TestRun, session: Session, backend: BackendView, ttlSeconds: number): Promise<LeaseHandle | undefined> => {
  const { cli, flags, options } = run
  const holder = holderOf(cli, session, flags)
  const acquire = (machine: MachineSpec, fixedID: string, signal: AbortSignal): Promise<LeaseHandle> => {
    const timers = { ttlSeconds, idleTimeoutSeconds: ttlSeconds }
    const request = { backend: backend.name, project: backend.project, ...timers, ...(Object.keys(machine).length > 0 && { machine }) }
    return acquireWithProgress(cli, flags, holder, request, { fixedID, signal })
  }
  const machine = { ...descriptorOf(backend.provider)?.smallest, ...options.machine }
  let handle: LeaseHandle | undefined
  await run.step('create', async (signal) => {
    handle = await createMachine(run, { machine, ttlSeconds, client: () => session.client, lease: acquire }, signal)
    const { lease } = handle
    const created = `lease ${lease.id} on ${lease.cloudID} in ${lease.location}`
    const hasOtherType = lease.machine?.type !== machine.type
    return ok(hasOtherType ? `${created}, with one of the backend's types because ${machine.type} is not available` : created)
  })
  return handle
}

const enterBox = async (run: TestRun, handle: LeaseHandle): Promise<BackendCheck> => {
  const { cli, options, interrupts } = run
  const { client, reporter } = handle.holder
  const { access } = await client.get<AccessAnswer>(`${leasePath(handle.lease.id)}/access`)
  if (access.kind === 'none') return skipped(access.why)
  run.announce('the box to run a command', (options.connectTimeoutMs ?? defaultConnectMs) + cloudInitMs)
  const ran = await runInBox(handle, {
    ...underInterrupts(interrupts, reporter),
    words: ['sh', '-c', 'exit 42'],
    stdio: cli.io.stdio ?? 'inherit',
    connectTimeoutMs: options.connectTimeoutMs,
  })
  if (ran.kind === 'refused') throw ran.error
  return ran.status === 42
    ? ok('a command ran and returned its exit status')
    : failed(`a command that exits with 42 returned ${ran.status}`)
}

/** Creates a box, and runs every step and check that needs it alive. @returns nothing if the create failed */
export const testBox = async (
  run: TestRun,
  session: Session,
  backend: BackendView,
  ttlSeconds: number,
): Promise<LeaseHandle | undefined> => {
  const handle = await createBox(run, session, backend, ttlSeconds)
  if (!handle) return undefined
  const { lease } = handle
  await run.step('enter', () => enterBox(run, handle))
  if (run.interrupts.total() === 0) await run.step('list', (signal) => awaitListing(run, session, { lease, expected: 'the box' }, signal))
  await checkBox(run, handle)
  return handle
}

/** Waiting does not help after these outcomes. A cloud's failed call is repeated, unless a protection or a conflict caused it. */
const endsWait = ({ code, lease }: ReleaseOutcome): boolean =>
  code !== 'failed' && code !== 'unverified' && lease.cleanup.refusal !== 'denied'

const whyNotDeleted = ({ cleanup }: LeaseView): string => cleanup.error ?? cleanup.heldBy ?? `its state is ${cleanup.state}`

const awaitDeletion = async (run: TestRun, handle: LeaseHandle, signal: AbortSignal): Promise<BackendCheck> => {
  const { client } = handle.holder
  const isLocal = run.place === 'local'
  const { lease, code } = await waitFor(run, {
    awaited: 'the deletion to be verified',
    place: run.place,
    // Each release retries the removal.
    read: () => handle.release({ box: 'delete', ifInUse: 'release', wait: 'verified', waitMs: isLocal ? undefined : pollMs, signal }),
    isFinal: (outcome) => isLocal || endsWait(outcome),
    obstaclesIn: async ({ lease: latest }) => {
      if (latest.cleanup.refusal === 'denied') return obstaclesOf('permission', whyNotDeleted(latest))
      // Only a listing has a code for rejected credentials.
      const listing = latest.cleanup.error === null ? undefined : await listResources(client, latest, signal)
      return obstaclesOf(listing?.failure, listing?.incomplete ?? '')
    },
    limitMs: proofMs(handle.lease.provider),
    pollMs,
    signal,
  })
  const { refusal } = lease.cleanup
  if (code !== 'deleted')
    throw new TestFailure(refusal ? classOfRefusal(refusal) : 'other', `the deletion is not verified: ${whyNotDeleted(lease)}`)
  const hidden = await readHidden(client, lease)
  return hidden.length > 0 ? failed(hidden.join('; ')) : ok('the deletion is verified')
}

export const deleteBox = async (run: TestRun, handle: LeaseHandle): Promise<void> => {
  const { lease, holder } = handle
  const next = `The box may still exist: see ${whyCommand(lease.id)}, and delete it with "leasehold stop ${lease.id}"`
  const deleted = await run.step('delete', (signal) =>
    run.cli
      .waiting(run.flags, 'Deleting the box', awaitDeletion(run, handle, signal))
      .catch((error: unknown) => failed(`${messageOf(error)}. ${next}`, classOfError(error))),
  )
  if (deleted.result === 'ok') await run.step('verify', (signal) => awaitListing(run, holder, { lease, expected: 'nothing' }, signal))
}
