/// <reference lib="esnext.disposable" preserve="true" />
import { unknownLeaseText } from '../model/installation/stop.ts'
import type { Access, AccessAnswer, LeaseView } from '../model/wire/index.ts'
import { ApiError, LeaseEnded, messageOf } from './errors.ts'
import { heartbeatWarning, keepBeating } from './heartbeat.ts'
import { patiently, type Client } from './index.ts'
import { leasePath, releaseLease } from './leases.ts'
import { waitForRemoval, type RemovalWait } from './removal.ts'

export interface ReleaseOptions {
  /** True deletes the box and false retains it. By default it is deleted or returned to its fleet, unless the lease has `keep`. */
  delete?: boolean
}

export interface WaitOptions {
  /** 10 minutes by default. */
  timeoutMs?: number
  /** Ends the wait like a timeout. */
  signal?: AbortSignal
}

export interface CreatedLease {
  lease: LeaseView
  /** Can read, renew and release this lease only. */
  leaseToken: string
  /** In OpenSSH format. Null unless the client generated a key pair for an SSH box. */
  sshPrivateKey: string | null
}

/** An active lease. It sends heartbeats until it is released, detached or lost. `await using` releases it at the end of the block. */
export interface Lease extends AsyncDisposable {
  readonly id: string
  /** The lease as of the last heartbeat, release or wait. */
  readonly view: LeaseView
  /** Can read, renew and release this lease only. */
  readonly leaseToken: string
  /** In OpenSSH format. Null unless the client generated a key pair for an SSH box. */
  readonly sshPrivateKey: string | null
  /** Aborts with `LeaseEnded` when a heartbeat finds that the lease has expired or was released elsewhere. */
  readonly signal: AbortSignal
  /** The connection details of the box. */
  access(): Promise<Access>
  /** Stops the heartbeats and releases the lease. The box is deleted in the background. */
  release(options?: ReleaseOptions): Promise<LeaseView>
  /** After a release, waits until the deletion is verified (`final`), blocked (`held`) or abandoned (`over`), or the wait times out. */
  waitForDeletion(options?: WaitOptions): Promise<RemovalWait>
  /** Stops the heartbeats and leaves the lease active, also at the end of an `await using` block. */
  detach(): void
}

export const deletionMs = 600_000

export const openLease = (client: Client, { lease, leaseToken, sshPrivateKey }: CreatedLease, warn: (text: string) => void): Lease => {
  const { id } = lease
  const lost = new AbortController()
  let view = lease
  let releaseOnDispose = lease.reuse === undefined
  const heartbeats = keepBeating(
    client,
    lease,
    (why) => lost.abort(new LeaseEnded(`lost lease ${id}: ${why}`, view)),
    (error, last) => warn(heartbeatWarning(error, last)),
    (renewed) => (view = renewed),
  )
  const detach = (): void => {
    releaseOnDispose = false
    heartbeats.stop()
  }
  const release = async (options: ReleaseOptions = {}): Promise<LeaseView> => {
    detach()
    const answer = await releaseLease(client, id, options)
    for (const warning of answer.warnings ?? []) warn(warning)
    return (view = answer.lease)
  }
  const handle: Lease = {
    id,
    leaseToken,
    sshPrivateKey,
    signal: lost.signal,
    get view() {
      return view
    },
    detach,
    release,
    access: async () => (await client.get<AccessAnswer>(`${leasePath(id)}/access`, { ...patiently, deadlineMs: 30_000 })).access,
    async waitForDeletion({ timeoutMs = deletionMs, signal } = {}) {
      const result = await waitForRemoval(client, view, timeoutMs, signal)
      view = result.lease
      return result
    },
    // A failure is only a warning: it must not replace the block's result, and the idle timeout ends the lease anyway.
    async [Symbol.asyncDispose]() {
      if (releaseOnDispose)
        await release().catch((error: unknown) => {
          const isUnknown = error instanceof ApiError && error.code === 'not_found'
          warn(isUnknown ? unknownLeaseText(id) : `failed to release lease ${id}, which will expire: ${messageOf(error)}`)
        })
    },
  }
  // Keeps the secrets out of console.log and JSON.stringify.
  return Object.defineProperties(handle, { leaseToken: { enumerable: false }, sshPrivateKey: { enumerable: false } })
}
