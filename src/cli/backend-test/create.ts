/** Creates each machine of `backend test`: as small as the account allows, and in spite of a permission that is still spreading. */
import { leasePath } from '../../box/lease/get.ts'
import type { Client } from '../../client/index.ts'
import { hex } from '../../lib/ids.ts'
import { classOfCreate, concernsAccess, obstaclesOf, spreadMs, type Obstacle } from '../../model/backend-test/failures.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import { spotUnavailable } from '../../model/provision/spot.ts'
import type { BackendResources, InstanceView, LeaseAnswer, LeaseView } from '../../model/wire/index.ts'
import { descriptorOf } from '../../providers/registry.ts'
import { messageOf } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import type { TestRun } from './run.ts'
import { pause, TestFailure, waitFor } from './wait.ts'

export interface MachineOrder<T extends { lease: LeaseView }> {
  /** The machine to try first. */
  machine: MachineSpec
  ttlSeconds: number
  /** The coordinator can be restarted during a create. */
  client: () => Client
  /** Resolves once the lease is active. */
  lease: (machine: MachineSpec, leaseID: string, signal: AbortSignal) => Promise<T>
}

const retryMs = 10_000
const probeMs = 20_000

export const listResources = (client: Client, { backend, project, ref }: LeaseView, signal: AbortSignal): Promise<BackendResources> =>
  client.get(`/v1/backends/${segment(backend)}/resources`, { query: { project, ref }, signal, deadlineMs: 60_000 })

const readLease = async (client: Client, leaseID: string): Promise<LeaseView> => (await client.get<LeaseAnswer>(leasePath(leaseID))).lease

/** The engine lets a create wait while its account cannot be read. A listing shows whether that is because access is refused. */
const readObstacles = async (client: Client, leaseID: string, signal: AbortSignal): Promise<Obstacle[]> => {
  const { failure, incomplete } = await listResources(client, await readLease(client, leaseID), signal)
  return obstaclesOf(failure, incomplete ?? '')
}

/** Cancels the create once an obstacle is lasting. */
const leaseUnlessBlocked = async <T extends { lease: LeaseView }>(
  run: TestRun,
  order: MachineOrder<T>,
  leaseID: string,
  signal: AbortSignal,
): Promise<T> => {
  const done = new AbortController()
  const blocked = new AbortController()
  const watching = waitFor(run, {
    awaited: 'a new machine',
    place: run.place,
    async read() {
      await pause(probeMs, done.signal)
      return readObstacles(order.client(), leaseID, done.signal).catch(() => [])
    },
    isFinal: () => false,
    obstaclesIn: (obstacles) => obstacles,
    limitMs: order.ttlSeconds * 1000,
    pollMs: 0,
    signal: done.signal,
  })
  watching.catch((error: unknown) => blocked.abort(error))
  try {
    return await order.lease(order.machine, leaseID, AbortSignal.any([signal, blocked.signal]))
  } catch (error) {
    blocked.signal.throwIfAborted()
    throw error
  } finally {
    done.abort()
  }
}

/** Whether the lease failed for a reason that another type may not have. Some clouds have no code for a type that does not fit the image. */
const mayLackType = async (client: Client, { failureCode, instanceID }: LeaseView): Promise<boolean> => {
  if (failureCode === spotUnavailable) return false
  if (['capacity', 'quota', 'machine_unknown'].includes(classOfCreate(failureCode))) return true
  const answer = await client.get<{ instance: InstanceView }>(`/v1/instances/${segment(instanceID)}`).catch(() => null)
  return answer?.instance.attempts.at(-1)?.rejection !== undefined
}

export const createMachine = async <T extends { lease: LeaseView }>(
  run: TestRun,
  order: MachineOrder<T>,
  signal: AbortSignal,
): Promise<T> => {
  const { cli, options, place } = run
  let { machine } = order
  let deniedSince: number | undefined
  for (;;) {
    const leaseID = `lh_${hex(6)}`
    try {
      const created = await leaseUnlessBlocked(run, { ...order, machine }, leaseID, signal)
      run.leases.push(created.lease)
      return created
    } catch (error) {
      if (signal.aborted || error instanceof TestFailure) throw error
      const lease = await readLease(order.client(), leaseID).catch(() => null)
      if (lease === null) throw error
      const failure = classOfCreate(lease.failureCode)
      const smallType = options.machine.type === undefined ? descriptorOf(lease.provider)?.smallest?.type : undefined
      if (concernsAccess(failure)) {
        deniedSince ??= performance.now()
        if (place === 'local' || performance.now() - deniedSince >= spreadMs) throw new TestFailure(failure, messageOf(error))
        cli.warnOnce('the create was refused; retrying for a minute, because new permissions take time to spread')
        await pause(retryMs, signal)
      } else if (smallType !== undefined && machine.type === smallType && (await mayLackType(order.client(), lease))) {
        cli.warn(`${messageOf(error)}. Trying the backend's own types, which can cost several times as much as ${smallType}`)
        machine = options.machine
      } else {
        throw new TestFailure(failure, messageOf(error))
      }
    }
  }
}
