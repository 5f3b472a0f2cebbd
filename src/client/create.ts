/** Creates a lease without losing track of it: an unanswered request is repeated with the same idempotency key, and can be cancelled by it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { hex } from '../lib/ids.ts'
import { asksForSshKey, type MachineSpec } from '../model/provision/machine.ts'
import type { Services } from '../model/provision/services.ts'
import type { LeaseAnswer, LeaseView } from '../model/wire/index.ts'
import { ApiError, ClientError, isTransient, LeaseEnded, NoAnswer } from './errors.ts'
import { patiently, type Client } from './index.ts'
import { isTokenFailure } from './lease-token.ts'
import { cancelCreate, leasePath, pollLease, releaseLease, type CreateKey } from './leases.ts'

export interface LeaseRequest {
  slug?: string
  provider?: string
  backend?: string
  fleet?: string
  project?: string
  ttlSeconds?: number
  idleTimeoutSeconds?: number
  keep?: boolean
  labels?: Record<string, string>
  machine?: MachineSpec
  /** Containers beside a Docker box, such as a database, by name. */
  services?: Services
  sshPublicKey?: string
  /** For untrusted code: commands get no lease token, and the box never returns to its fleet. */
  withholdToken?: boolean
  /** Takes your lease with this name, or creates it. The end of an `await using` block then leaves the box. */
  reuse?: string
}

export interface CreateSteps {
  leaseID: string
  /** Null: the request is idempotent by its lease id instead. */
  createAttemptID: string | null
  signal?: AbortSignal | undefined
  /** Asks the coordinator to respond before the box is ready. */
  respondAsync?: boolean
  /** Called only if the backend needs a key. */
  sshPublicKey: () => Promise<string> | string
  /** Called when a request that may have arrived is about to be repeated. */
  onReplay: (error: ClientError) => void
  /** Called once the lease exists, before the wait for its box. */
  onAccepted: (answer: LeaseAnswer) => void
}

export interface Creation {
  /** Resolves once the lease is active. @throws LeaseEnded if it ends first */
  run(): Promise<LeaseAnswer>
  /** After `run` failed with this error: false only if no lease can have been created. */
  mayExist(error: unknown): boolean
  /** @returns null if no lease was created */
  cancel(): Promise<LeaseView | null>
}

/** The coordinator waits up to 55 s. In a burst, the connection first queues where the coordinator cannot count the time. */
const answerDeadlineMs = 90_000
/** How long an unanswered request is repeated. */
export const replayMs = 60_000
/** Retried only briefly, because the caller wants to stop. */
const cancelling = { deadlineMs: 20_000, retry: { forMs: 5000 } }

export const newCreateKey = (): CreateKey => ({ leaseID: `lh_${hex(6)}`, createAttemptID: `cat_${hex(16)}` })

const untilActive = async (client: Client, first: LeaseView, signal: AbortSignal | undefined): Promise<LeaseView> => {
  let lease = first
  for (let pauseMs = 100; lease.state === 'provisioning'; pauseMs = Math.min(pauseMs * 1.5, 2000)) {
    await sleep(pauseMs, undefined, { signal }).catch(() => signal?.throwIfAborted())
    lease = await pollLease(client, lease, signal)
  }
  if (lease.state === 'active') return lease
  throw new LeaseEnded(
    `lease ${lease.id} ${lease.state}: ${lease.failureError ?? lease.failureCode ?? 'it ended before it was ready'}`,
    lease,
  )
}

const endedLeaseOf = (error: unknown): LeaseView | undefined => {
  if (error instanceof LeaseEnded) return error.lease
  return error instanceof ApiError ? (error.answer['lease'] as LeaseView | undefined) : undefined
}

export const prepareCreate = (client: Client, request: LeaseRequest, steps: CreateSteps): Creation => {
  const { leaseID, createAttemptID, signal } = steps
  /** `anything`: a request may have reached the coordinator. `lost`: such a request got no response. */
  const sent = { anything: false, lost: false, accepted: false }
  const note = (error: unknown): void => {
    const isAbort = error === signal?.reason
    sent.anything ||= isAbort || !(error instanceof ClientError) || error instanceof ApiError || (error instanceof NoAnswer && error.sent)
    sent.lost ||= error instanceof NoAnswer && error.sent
  }

  const send = async (fields: LeaseRequest): Promise<LeaseAnswer> => {
    let announced = false
    const onRetry = (error: ClientError): void => {
      note(error)
      if (sent.anything && !announced) steps.onReplay(error)
      announced = sent.anything
    }
    const headers = steps.respondAsync ? { prefer: 'respond-async' } : {}
    const call = { headers, deadlineMs: answerDeadlineMs, signal, retry: { forMs: replayMs, onRetry } }
    try {
      const answer = await (createAttemptID === null
        ? client.call<LeaseAnswer>('PUT', leasePath(leaseID), { ...call, body: fields })
        : client.call<LeaseAnswer>('POST', '/v1/leases', { ...call, body: { ...fields, leaseID, createAttemptID } }))
      sent.accepted = true
      return answer.body
    } catch (error) {
      note(error)
      if (!sent.lost || !isTransient(error)) throw error
      // A load balancer with a short timeout cuts off every attempt while the box is being created. Once it exists, a replay is quick.
      const found = await client.get<LeaseAnswer>(leasePath(leaseID), { deadlineMs: patiently.deadlineMs, signal }).catch(() => null)
      if (found === null || sent.accepted) throw error
      sent.accepted = true
      await untilActive(client, found.lease, signal)
      return await send(fields)
    }
  }
  const release = async (): Promise<LeaseView> => (await releaseLease(client, leaseID, { delete: true }, cancelling)).lease
  const createOrJoin = async (): Promise<LeaseAnswer> => {
    // Most boxes need no SSH key, so one is made only when the backend asks for it.
    const answer = await send(request).catch(async (error: unknown) => {
      if (!(error instanceof ApiError && asksForSshKey(error.answer))) throw error
      return send({ ...request, sshPublicKey: await steps.sshPublicKey() }).catch((second: unknown) => {
        // Another caller of the same reuse name was faster, and may share this caller's keys.
        if (second instanceof ApiError && second.answer['onlyKeyDiffers']) return send(request)
        throw second
      })
    })
    steps.onAccepted(answer)
    return { ...answer, lease: await untilActive(client, answer.lease, signal) }
  }

  return {
    async run() {
      for (;;) {
        try {
          return await createOrJoin()
        } catch (error) {
          // The caller that was creating the named box gave up, so the name is free.
          const ended = endedLeaseOf(error)
          if (request.reuse === undefined || ended?.state !== 'released' || ended.createAttemptID === createAttemptID) throw error
          sent.accepted = false
        }
      }
    },
    mayExist(error) {
      if (sent.accepted || sent.lost) return true
      return sent.anything && !(error instanceof ApiError && error.status < 500 && error.code !== 'lease_state_changed')
    },
    async cancel() {
      if (createAttemptID === null) return await release()
      return await cancelCreate(client, { leaseID, createAttemptID }, cancelling).catch((error: unknown) => {
        // The caller's token may have expired during the wait. The lease token cannot cancel, but it can release.
        if (sent.accepted && isTokenFailure(error)) return release()
        throw error
      })
    },
  }
}
