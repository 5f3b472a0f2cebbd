/** Creates a lease for a command. The claim is written first, so that an interrupted or crashed create can be found again. */
import { setTimeout as sleep } from 'node:timers/promises'
import { newCreateKey, prepareCreate, replayMs, type Creation, type LeaseRequest } from '../../client/create.ts'
import { LeaseEnded } from '../../client/errors.ts'
import { hex } from '../../lib/ids.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { slugify } from '../../model/slug.ts'
import type { LeaseAnswer, LeaseView } from '../../model/wire/index.ts'
import type { ClaimKeeper } from './claim-keeper.ts'
import type { Cli, Flags } from '../support/cli.ts'
import type { Direct } from '../support/direct.ts'
import { CliError, messageOf } from '../support/errors.ts'
import { NoAnswer, type Client } from '../support/http.ts'
import { Interrupted } from '../support/interrupts.ts'
import { leasePath } from '../../box/lease/get.ts'
import { printable } from '../output/text.ts'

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
  /** A lease id chosen by the caller, which makes the create idempotent. */
  fixedID: string | null
  /** Ends the create; it is cancelled at the coordinator and `Interrupted` is thrown. */
  signal: AbortSignal
}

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
      // A direct create reports its failure only after the rollback, which can take minutes.
      const failure = direct ? answer?.lease.failureError : null
      progress = failure ? `rolling back, because ${failure.replaceAll(': ', ' - ')}` : answer?.lease.progress
      const step = progress?.split(': ')[0]
      if (step !== undefined && step !== before) cli.say(printable(step))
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

const createRemotely = async (options: CreateOptions, id: string): Promise<Created> => {
  const { cli, client, keeper, request, fixedID, signal } = options
  const createAttemptID = fixedID === null ? newCreateKey().createAttemptID : null
  const { claim, created } = await keeper.begin(id, createAttemptID, request)
  const creation = prepareCreate(client, request, {
    leaseID: id,
    createAttemptID,
    signal,
    sshPublicKey: () => keeper.store.locked(id, (file) => file.sshPublicKey()),
    onReplay: (error) => cli.say(`${error.message}; retrying with the same idempotency key for up to ${replayMs / 1000} s`),
    onAccepted: (answer) => warnOfChanges(options, answer),
  })
  try {
    const { lease, leaseToken = null } = await creation.run()
    await keeper.ready(claim, lease)
    return { lease, leaseToken }
  } catch (error) {
    if (error instanceof Interrupted || signal.aborted) await cancel(options, creation, claim)
    else if (error instanceof LeaseEnded) {
      const gone = await keeper.settle(error.lease)
      const left = gone
        ? 'deletion of its box was verified'
        : `any remaining resources are being deleted: leasehold status ${error.lease.id}`
      throw new CliError(`${error.message}; ${left}`)
    } else if (created && !creation.mayExist(error)) await keeper.drop(claim)
    else if (error instanceof NoAnswer) {
      throw new CliError(
        `${error.message}. Lease ${id} may have been created: check with "leasehold status ${id}", release it with "leasehold stop ${id}"`,
      )
    }
    throw error
  }
}

const cancel = async ({ cli, keeper }: CreateOptions, creation: Creation, claim: Claim): Promise<void> => {
  const id = claim.leaseID
  try {
    const lease = await creation.cancel()
    if (lease === null) await keeper.drop(claim)
    else if (!(await keeper.settle(lease))) cli.say(`cancelled the creation of ${id}; cleanup continues: leasehold status ${id}`)
  } catch (error) {
    cli.warn(`failed to cancel the creation of ${id}: ${messageOf(error)}. Release it with "leasehold stop ${id}"`)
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

/** `30h` rather than `1d 6h`, so compared values have the same unit. */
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
