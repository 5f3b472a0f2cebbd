/** The steps of a box's life: create, enter, list, delete and verify. */
import { setTimeout as sleep } from 'node:timers/promises'
import { leasePath } from '../../box/lease/get.ts'
import type { LeaseHandle } from '../../leasing/handle.ts'
import { proofMs } from '../../leasing/release.ts'
import { runInBox } from '../../leasing/run/index.ts'
import type { Session } from '../../leasing/session.ts'
import { hex } from '../../lib/ids.ts'
import { failed, ok, skipped } from '../../model/backend-test/checks.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { AccessAnswer, BackendCheck, BackendResources, BackendView, LeaseAnswer, LeaseView } from '../../model/wire/index.ts'
import { providerRegistry } from '../../providers/registry.ts'
import { holderOf } from '../leasing/box-context.ts'
import { acquireWithProgress } from '../leasing/create-lease.ts'
import { underInterrupts } from '../leasing/supervise.ts'
import { whyCommand } from '../output/lease-text.ts'
import { messageOf } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { checkBox } from './checks.ts'
import type { TestRun } from './run.ts'

const listingPollMs = 5000

/** Lists the lease's resources until `isExpected`, because a listing can lag. */
const listedUntil = async (
  { client }: Session,
  { backend, project, ref, provider }: LeaseView,
  signal: AbortSignal,
  isExpected: (ids: string[]) => boolean,
): Promise<BackendCheck> => {
  const deadline = performance.now() + proofMs(provider)
  for (let tries = 1; ; tries++) {
    const path = `/v1/backends/${segment(backend)}/resources`
    const { resources, incomplete } = await client.get<BackendResources>(path, { query: { project, ref }, signal, deadlineMs: 60_000 })
    const shown = resources.map(({ kind, id }) => `${kind} ${id}`).join(', ') || 'nothing'
    if (incomplete === null && isExpected(resources.map(({ id }) => id))) return ok(`the listing shows ${shown}`)
    if (incomplete !== null && tries >= 3) throw new Error(`the listing is incomplete: ${incomplete}`)
    if (performance.now() > deadline) throw new Error(`the listing still shows ${shown}`)
    await sleep(incomplete === null ? listingPollMs : 200, undefined, { signal })
  }
}

/** Whether the lease failed for a reason that another type may not have. */
const lacksType = async ({ client }: Session, id: string): Promise<boolean> => {
  const answer = await client.get<LeaseAnswer>(leasePath(id)).catch(() => null)
  return ['capacity', 'quota', 'type_unknown'].includes(answer?.lease.failureCode ?? '')
}

const createBox = async (run: TestRun, session: Session, backend: BackendView, ttlSeconds: number): Promise<LeaseHandle | undefined> => {
  const { cli, flags, options } = run
  const { smallest = {} } = providerRegistry.find((one) => one.name === backend.provider) ?? {}
  const holder = holderOf(cli, session, flags)
  let handle: LeaseHandle | undefined
  const create = async (machine: MachineSpec, fixedID: string | null, signal: AbortSignal): Promise<string> => {
    const timers = { ttlSeconds, idleTimeoutSeconds: ttlSeconds }
    const request = { backend: backend.name, project: backend.project, ...timers, ...(Object.keys(machine).length > 0 && { machine }) }
    handle = await acquireWithProgress(cli, flags, holder, request, { fixedID, signal })
    const { lease } = handle
    return `lease ${lease.id} on ${lease.cloudID} in ${lease.location}`
  }
  await run.step('create', async (signal) => {
    const firstID = `lh_${hex(6)}`
    try {
      return ok(await create({ ...smallest, ...options.machine }, firstID, signal))
    } catch (error) {
      const mayChangeType = smallest.type !== undefined && options.machine.type === undefined && !signal.aborted
      if (!mayChangeType || !(await lacksType(session, firstID))) throw error
      cli.warn(`${messageOf(error)}. Trying the backend's own types, which can cost several times as much as ${smallest.type}`)
      const created = await create(options.machine, null, signal)
      return ok(`${created}, with one of the backend's types because ${smallest.type} is not available`)
    }
  })
  return handle
}

const enterBox = async ({ cli, options, interrupts }: TestRun, handle: LeaseHandle): Promise<BackendCheck> => {
  const { client, reporter } = handle.holder
  const { access } = await client.get<AccessAnswer>(`${leasePath(handle.lease.id)}/access`)
  if (access.kind === 'none') return skipped(access.why)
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
  if (run.interrupts.total() === 0)
    await run.step('list', (signal) => listedUntil(session, lease, signal, (ids) => ids.includes(lease.cloudID ?? '')))
  await checkBox(run, handle)
  return handle
}

export const deleteBox = async (run: TestRun, handle: LeaseHandle): Promise<void> => {
  const { lease, holder } = handle
  const deleted = await run.step('delete', async (signal) => {
    const removal = handle.release({ box: 'delete', ifInUse: 'release', wait: 'verified', signal })
    const { lease: latest, code } = await run.cli.waiting(run.flags, 'Deleting the box', removal)
    const why = latest.cleanup.error ?? latest.cleanup.heldBy ?? `its state is ${latest.cleanup.state}`
    return code === 'deleted' ? ok('the deletion is verified') : failed(`the deletion is not verified: ${why}. See ${whyCommand(lease.id)}`)
  })
  if (deleted.result === 'ok') await run.step('verify', (signal) => listedUntil(holder, lease, signal, (ids) => ids.length === 0))
}
