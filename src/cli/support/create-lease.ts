/**
 * Creates a lease so that nothing is lost: the claim is written first, a lost answer is asked for again with the same request
 * key, and an interrupted create is cancelled by that key (leases R10, R112).
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { hex } from '../../lib/ids.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { asksForSshKey, type MachineSpec } from '../../model/machine.ts'
import { slugify } from '../../model/slug.ts'
import type { LeaseAnswer, LeaseView } from '../../model/wire/index.ts'
import type { ClaimKeeper } from './claim-keeper.ts'
import type { Cli, Flags } from './cli.ts'
import type { Direct } from './direct.ts'
import { CliError, messageOf } from './errors.ts'
import { ApiError, ClientError, isTransient, NoAnswer, patiently, type Client } from './http.ts'
import { Interrupted } from './interrupts.ts'
import { leasePath, pollLease } from './leases.ts'
import { printable } from './text.ts'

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
  sshPublicKey?: string
}
export interface Created {
  lease: LeaseView
  leaseToken: string | null
}
export interface CreateOptions {
  cli: Cli
  client: Client
  direct?: Direct
  keeper: ClaimKeeper
  request: LeaseRequest
  /** The caller's own lease id: the create is then repeatable by that id (leases R11). */
  fixedID: string | null
  /** Ends the create; it is cancelled at the coordinator and `Interrupted` is thrown. */
  signal: AbortSignal
}

interface Sent {
  /** A request may have reached the coordinator. */
  anything: boolean
  /** One did perhaps, and its answer never came. */
  lost: boolean
  accepted: boolean
}

/** The server answers within 55 s; it may have been busy before. */
const answerDeadlineMs = 70_000
/** How long a lost answer is asked for again. */
const replayMs = 60_000
/** Retried only briefly, because the user has asked to stop. */
const cancelling = { deadlineMs: 20_000, retry: { forMs: 5000 } }
const progressMs = 1000

/** Answers an active lease. Throws `Interrupted`, or a `CliError` that says what is left and how to look at it. */
export const createLease = async (flags: Flags, options: CreateOptions): Promise<Created> => {
  const { cli, client, direct, fixedID } = options
  const id = fixedID ?? `lh_${hex(6)}`
  const done = new AbortController()
  let progress: string | undefined
  const follow = async (): Promise<void> => {
    for (;;) {
      await sleep(progressMs, undefined, { signal: done.signal })
      const before = progress?.split(': ')[0]
      const answer = await client.get<LeaseAnswer>(leasePath(id), { signal: done.signal }).catch(() => null)
      progress = answer?.lease.progress
      const step = progress?.split(': ')[0]
      if (step !== undefined && step !== before) cli.say(step)
    }
  }
  const following = flags['quiet'] ? null : follow().catch(() => {})
  try {
    const creating = direct ? createDirectly(direct, options, id) : createRemotely(options, id)
    return await cli.waiting(flags, () => printable(progress ?? 'Creating the box'), creating)
  } finally {
    done.abort()
    await following
  }
}

/** Older coordinators send only the message, without the detail. */
export const needsSshKey = ({ code, answer }: ApiError): boolean =>
  code === 'bad_request' && (asksForSshKey(answer) || answer.message.startsWith('sshPublicKey: backend'))

/** Most boxes need no SSH key, and older coordinators reject one, so a key is made only when the backend asks for it. */
const sendWithKey = (options: CreateOptions, id: string, key: string | null, sent: Sent): Promise<LeaseAnswer> =>
  send(options, id, key, sent).catch(async (error: unknown) => {
    if (!(error instanceof ApiError && needsSshKey(error))) throw error
    const sshPublicKey = await options.keeper.store.locked(id, (file) => file.sshPublicKey())
    return send({ ...options, request: { ...options.request, sshPublicKey } }, id, key, sent)
  })

const createRemotely = async (options: CreateOptions, id: string): Promise<Created> => {
  const { keeper, request, fixedID, signal } = options
  const key = fixedID === null ? `cat_${hex(16)}` : null
  const { claim, created } = await keeper.begin(id, key, request)
  const sent: Sent = { anything: false, lost: false, accepted: false }
  try {
    const answer = await sendWithKey(options, id, key, sent)
    warnOfChanges(options, answer)
    const lease = await untilActive(options, answer.lease)
    await keeper.ready(claim, lease)
    return { lease, leaseToken: answer.leaseToken ?? null }
  } catch (error) {
    if (error instanceof Interrupted || signal.aborted) {
      await cancel(options, id, key, claim)
      throw error
    }
    // Refused with no earlier try whose answer was lost, or never sent at all: nothing was made, and nothing is to be looked after.
    const refused = error instanceof ApiError && error.status < 500 && error.code !== 'lease_state_changed' && !sent.lost && !sent.accepted
    if (created && (refused || !sent.anything)) await keeper.drop(claim)
    else if (error instanceof NoAnswer) {
      throw new CliError(
        `${error.message}. Lease ${id} may have been created: check with "leasehold status ${id}", release it with "leasehold stop ${id}"`,
      )
    }
    throw error
  }
}

const warnOfChanges = ({ cli, request }: CreateOptions, answer: LeaseAnswer): void => {
  for (const warning of answer.warnings ?? []) cli.warn(asTyped(warning))
  const rewritten = slugRewritten(request.slug, answer.lease.slug)
  if (rewritten !== null) cli.warn(rewritten)
}

/** No answer can be lost here, and the direct door writes the claim itself. */
const createDirectly = async (direct: Direct, options: CreateOptions, id: string): Promise<Created> => {
  const { cli, request, fixedID, signal } = options
  try {
    const answer = await direct.create({ ...request, ...(fixedID === null ? {} : { leaseID: fixedID }) }, signal, id)
    warnOfChanges(options, answer)
    return { lease: answer.lease, leaseToken: null }
  } catch (error) {
    if (!signal.aborted) throw error
    cli.say(messageOf(error))
    throw signal.reason
  }
}

/** A coordinator counts in seconds under the names of its fields; a command line has options and units. */
export const asTyped = (warning: string): string => {
  const [, field, asked, cap] = /^(ttlSeconds|idleTimeoutSeconds) (\d+) is above the cap and was set to (\d+)$/.exec(warning) ?? []
  if (asked === undefined || cap === undefined) return warning
  const most = inOneUnit(Number(cap))
  return `--${field === 'ttlSeconds' ? 'ttl' : 'idle'} ${inOneUnit(Number(asked))} is above the cap of ${most} and was set to ${most}`
}

/** `30h` and not `1d 6h`: what is compared stands in one unit. */
const inOneUnit = (seconds: number): string => {
  if (seconds % 3600 === 0) return `${seconds / 3600}h`
  return seconds % 60 === 0 ? `${seconds / 60}m` : `${seconds}s`
}

const slugRewritten = (wanted: string | undefined, given: string): string | null => {
  if (wanted === undefined || wanted === given) return null
  const plain = slugify(wanted)
  if (plain === given)
    return `changed the slug ${JSON.stringify(wanted)} to ${JSON.stringify(given)}: slugs contain only lower-case letters, digits and -`
  return `the slug ${JSON.stringify(plain ?? wanted)} is in use; using ${JSON.stringify(given)}`
}

const send = async (options: CreateOptions, id: string, key: string | null, sent: Sent): Promise<LeaseAnswer> => {
  const { cli, client, request, signal } = options
  const note = (error: unknown): void => {
    sent.anything ||= !(error instanceof ClientError) || error instanceof ApiError || (error instanceof NoAnswer && error.sent)
    sent.lost ||= error instanceof NoAnswer && error.sent
  }
  let announced = false
  const onRetry = (error: ClientError): void => {
    note(error)
    if (sent.anything && !announced) cli.say(`${error.message}; retrying with the same idempotency key for up to ${replayMs / 1000} s`)
    announced = sent.anything
  }
  const body = key === null ? request : { ...request, leaseID: id, createAttemptID: key }
  const call = { body, deadlineMs: answerDeadlineMs, signal, retry: { forMs: replayMs, onRetry } }
  try {
    const answer = await (key === null
      ? client.call<LeaseAnswer>('PUT', leasePath(id), call)
      : client.call<LeaseAnswer>('POST', '/v1/leases', call))
    sent.accepted = true
    return answer.body
  } catch (error) {
    note(error)
    if (!sent.lost || !isTransient(error)) throw error
    // A load balancer with a short timeout cuts off every attempt while the box is being created. Once it exists, a replay is quick.
    const found = await client.get<{ lease: LeaseView }>(leasePath(id), { deadlineMs: patiently.deadlineMs, signal }).catch(() => null)
    if (found === null || sent.accepted) throw error
    sent.accepted = true
    await untilActive(options, found.lease)
    return await send(options, id, key, sent)
  }
}

const untilActive = async ({ client, keeper, signal }: CreateOptions, first: LeaseView): Promise<LeaseView> => {
  let lease = first
  for (let pauseMs = 100; lease.state === 'provisioning'; pauseMs = Math.min(pauseMs * 1.5, 2000)) {
    await sleep(pauseMs, undefined, { signal }).catch(() => {
      throw signal.reason
    })
    lease = await pollLease(client, lease, signal)
  }
  if (lease.state === 'active') return lease
  const gone = await keeper.settle(lease)
  const left = gone ? 'deletion of its box was verified' : `any remaining resources are being deleted: leasehold status ${lease.id}`
  throw new CliError(
    `lease ${lease.id} ${lease.state}: ${lease.failureError ?? lease.failureCode ?? 'it ended before it was ready'}; ${left}`,
  )
}

const cancel = async ({ cli, client, keeper }: CreateOptions, id: string, key: string | null, claim: Claim): Promise<void> => {
  try {
    const { body } =
      key === null
        ? await client.call<{ lease?: LeaseView }>('POST', `${leasePath(id)}/release`, { ...cancelling, body: { delete: true } })
        : await client.call<{ lease?: LeaseView }>('POST', `${leasePath(id)}/cancel-create`, {
            ...cancelling,
            body: { createAttemptID: key },
          })
    // Without a lease the tombstone stands alone: a create that arrives later makes nothing.
    if (!body.lease) await keeper.drop(claim)
    else if (!(await keeper.settle(body.lease))) cli.say(`cancelled the creation of ${id}; cleanup continues: leasehold status ${id}`)
  } catch (error) {
    cli.warn(`failed to cancel the creation of ${id}: ${messageOf(error)}. Release it with "leasehold stop ${id}"`)
  }
}
