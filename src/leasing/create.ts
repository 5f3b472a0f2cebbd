/** Creates a lease at a coordinator. The claim is written first, so that an interrupted or crashed create can be found again. */
import { existsSync } from 'node:fs'
import { newCreateKey, prepareCreate, replayMs, type Creation, type LeaseRequest } from '../client/create.ts'
import { LeaseEnded, messageOf, NoAnswer } from '../client/errors.ts'
import type { Client } from '../client/index.ts'
import { cancelCreate, hasEnded } from '../client/leases.ts'
import { type Claim, claimRefusal, isReady } from '../model/direct/claim-file.ts'
import type { LeaseAnswer, LeaseView } from '../model/wire/index.ts'
import type { Reporter } from '../box/context.ts'
import { BoxError } from '../box/errors.ts'
import { keepsFiles } from '../model/lease/stopped.ts'
import type { ClaimKeeper } from './claims.ts'

export interface Created {
  lease: LeaseView
  leaseToken: string | null
  /** The request's `reuse` named an existing lease. */
  reused?: boolean | undefined
}

export interface CreateOptions {
  client: Client
  keeper: ClaimKeeper
  reporter: Reporter
  request: LeaseRequest
  id: string
  /** A repeated create with this id returns the same lease. */
  isFixedID: boolean
  /** For a reused lease that another repository has claimed. */
  intent?: 'use' | 'reclaim' | undefined
  /** Cancels the create at the coordinator. */
  signal: AbortSignal
  /** Called once the lease exists, before the wait for its box. Default: reports the coordinator's warnings. */
  onAccepted?: (answer: LeaseAnswer) => void
}

/**
 * A request renews the box that has its name, so one that could not enter that box must be stopped before.
 * @returns whether this machine lacks a key that the box may need. @throws BoxError claim_refused
 */
const checkNamed = async ({ client, keeper, request: { reuse, project }, intent, signal }: CreateOptions): Promise<boolean> => {
  if (reuse === undefined) return false
  // The create itself reports a coordinator that refuses or does not answer.
  const answer = await client.get<{ leases: LeaseView[] }>('/v1/leases', { query: { reuse, project }, signal }).catch(() => null)
  const [named] = answer?.leases ?? []
  if (named?.reuse !== reuse || hasEnded(named) || named.cleanup.state !== 'none') return false
  const foreign = intent === 'reclaim' ? null : keeper.foreignClaim(named.id)
  if (foreign) throw new BoxError('claim_refused', claimRefusal(named.id, foreign.repoRoot))
  return !keepsFiles(named) && !existsSync(keeper.store.privateFiles(named.id).sshKey)
}

/** @returns an active lease. @throws BoxError create_failed, which says what is left; ClientError; the reason of `signal` */
export const createClaimedLease = async (options: CreateOptions): Promise<Created> => {
  const { client, keeper, reporter, request, id, signal } = options
  const createAttemptID = options.isFixedID ? null : newCreateKey().createAttemptID
  const lacksKey = await checkNamed(options)
  const { claim, created } = await keeper.begin(id, createAttemptID, request)
  const sshPublicKey = (): Promise<string> => keeper.store.locked(id, (file) => file.sshPublicKey())
  // With a key of its own, the request is refused unless the box is dead or needs none.
  const creation = prepareCreate(client, lacksKey ? { sshPublicKey: await sshPublicKey(), ...request } : request, {
    leaseID: id,
    createAttemptID,
    signal,
    sshPublicKey,
    onReplay: (error) => reporter.notice(`${error.message}; retrying with the same idempotency key for up to ${replayMs / 1000} s`),
    onAccepted: options.onAccepted ?? (({ warnings = [] }) => warnings.forEach((warning) => reporter.warn(warning))),
  })
  try {
    const { lease, leaseToken = null, reused } = await creation.run()
    if (reused) await keeper.drop(claim)
    else if (lease.warning !== undefined) reporter.warn(lease.warning)
    // Other callers of a reuse name may have updated the claim meanwhile.
    await (request.reuse === undefined ? keeper.ready(claim, lease) : keeper.use(lease, options.intent ?? 'use'))
    return { lease, leaseToken, reused }
  } catch (error) {
    if (signal.aborted) await cancel(options, creation, claim)
    else if (error instanceof LeaseEnded) {
      if (request.reuse !== undefined && error.lease.id !== id) await keeper.drop(claim)
      const gone = await keeper.settle(error.lease)
      const left = gone
        ? 'deletion of its box was verified'
        : `any remaining resources are being deleted: leasehold status ${error.lease.id}`
      throw new BoxError('create_failed', `${error.message}; ${left}`)
    } else if (created && !creation.mayExist(error)) await keeper.drop(claim)
    else if (error instanceof NoAnswer) {
      const next = `check with "leasehold status ${id}", release it with "leasehold stop ${id}"`
      throw new BoxError('create_failed', `${error.message}. Lease ${id} may have been created: ${next}`)
    }
    throw error
  }
}

const cancel = async ({ reporter, keeper }: CreateOptions, creation: Creation, claim: Claim): Promise<void> => {
  const id = claim.leaseID
  try {
    const lease = await creation.cancel()
    if (lease === null) await keeper.drop(claim)
    else if (!(await keeper.settle(lease))) reporter.notice(`cancelled the creation of ${id}; cleanup continues: leasehold status ${id}`)
  } catch (error) {
    reporter.warn(`failed to cancel the creation of ${id}: ${messageOf(error)}. Release it with "leasehold stop ${id}"`)
  }
}

/** Cancels a claimed create that never arrived, so that it cannot arrive later, and drops the claim. @returns whether there was one */
export const cancelUnsent = async (
  { client, keeper, reporter }: Pick<CreateOptions, 'client' | 'keeper' | 'reporter'>,
  identifier: string,
): Promise<boolean> => {
  const claim = keeper.store.list().claims.find(({ leaseID, slug }) => leaseID === identifier || slug === identifier)
  if (!claim || claim.createAttemptID === null || isReady(claim) || claim.coordinator !== client.url) return false
  if (await cancelCreate(client, { leaseID: claim.leaseID, createAttemptID: claim.createAttemptID })) return false
  await keeper.drop(claim)
  reporter.notice(`lease ${claim.leaseID} was never created; cancelled the request and dropped its claim`)
  return true
}
