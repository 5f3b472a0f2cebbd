/** When a holder writes, moves and drops claims. The files themselves are `store/claims.ts`, the decisions `model/direct/claim-file.ts`. */
import { existsSync, renameSync } from 'node:fs'
import { messageOf } from '../client/errors.ts'
import type { Client } from '../client/index.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import { claimRefusal, claimTime, claimUse, directAddress, isDirectClaim, type Claim } from '../model/direct/claim-file.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { ClaimChanged, openClaims, type ClaimStore, type LockedClaim } from '../store/claims.ts'
import type { Reporter } from '../box/context.ts'
import { BoxError } from '../box/errors.ts'
import { removalIsFinal } from '../box/lease/get.ts'

export interface ClaimKeeper {
  store: ClaimStore
  /**
   * Writes the claim before the create is sent. Until `ready` it serves only for recovery. A claim from elsewhere is refused.
   */
  begin(
    leaseID: string,
    createAttemptID: string | null,
    request: { slug?: string; provider?: string; idleTimeoutSeconds?: number; labels?: Record<string, string> },
  ): Promise<Begun>
  /** Records the created lease, and moves the claim if the coordinator chose another id. */
  ready(claim: Claim, lease: LeaseView): Promise<Claim>
  /** Claims an existing lease for this repository. Another repository's claim is refused, or moved by `reclaim`. */
  use(lease: LeaseView, intent: 'use' | 'reclaim'): Promise<Claim>
  /** This repository may not use the lease, because another has claimed it. */
  foreignClaim(leaseID: string): Claim | null
  /** Runs `work` under the lock of the lease's claim, or with null if this machine has no claim on it. */
  locked<T>(leaseID: string, work: (file: LockedClaim | null) => Promise<T>): Promise<T>
  /** Drops the claim of a create that produced nothing, unless the claim has changed meanwhile. */
  drop(claim: Claim): Promise<void>
  /** Drops the claim of an ended lease whose deletion the coordinator completes. */
  forget(lease: LeaseView): Promise<void>
  /** Drops the claim if the lease's deletion is verified, and returns whether it is. */
  settle(lease: LeaseView): Promise<boolean>
}
export interface Begun {
  claim: Claim
  /** False: the claim was there before this command. */
  created: boolean
}

export interface ClaimOptions {
  client: Client
  /** The data folder, and where that setting comes from. */
  data: { value: string; origin: string }
  /** Leases are claimed for the repository that contains this folder. */
  folder: string
  reporter: Pick<Reporter, 'warn'>
  now?: () => number
}

const lockWaitMs = 60_000

const refused = (message: string): BoxError => new BoxError('claim_refused', message)

export const openClaimKeeper = ({ client, data, folder, reporter, now: clock = Date.now }: ClaimOptions): ClaimKeeper => {
  const store = openClaims(data.value)
  const here = repositoryRoot(folder)
  const now = (): string => claimTime(clock())

  const read = (leaseID: string): Claim | null => {
    const found = store.read(leaseID)
    if (found.kind === 'bad') throw refused(`the claim file of ${leaseID} ${found.problem}; check ${store.folder}/${leaseID}.json`)
    if (found.kind === 'claim' && isDirectClaim(found.claim)) throw refused(`${leaseID} is a direct lease: add --direct`)
    return found.kind === 'claim' ? found.claim : null
  }
  const writing = (work: Promise<Claim>): Promise<Claim> =>
    work.catch((error: unknown) => {
      if (error instanceof BoxError) throw error
      if (error instanceof ClaimChanged) throw refused(error.message)
      throw new BoxError(
        'claim_failed',
        `failed to write the claim: ${messageOf(error)}. Check the data folder ${data.value} (from ${data.origin}), or set LEASEHOLD_DATA to a writable folder`,
      )
    })
  const write = (expected: Claim | null, next: Omit<Claim, 'revision'>): Promise<Claim> => writing(store.write(expected, next))
  const factsOf = (lease: LeaseView) => ({
    leaseID: lease.id,
    slug: lease.slug,
    provider: lease.provider,
    cloudID: lease.cloudID,
    cloudImmutableID: lease.cloudImmutableID,
    providerScope: lease.scope,
    idleTimeoutSeconds: lease.idleTimeoutSeconds,
    labels: { ...lease.labels, state: lease.state === 'active' ? 'ready' : 'provisioning' },
    coordinator: client.url,
    createAttemptID: lease.createAttemptID,
  })
  const drop = async (claim: Claim): Promise<void> => {
    try {
      await store.remove(claim)
    } catch (error) {
      reporter.warn(`failed to remove the claim of ${claim.leaseID}: ${messageOf(error)}`)
    }
  }
  const forget = async (lease: LeaseView): Promise<void> => {
    const found = store.read(lease.id)
    // Another coordinator may have a lease with the same id.
    if (found.kind !== 'claim' || found.claim.coordinator !== client.url) return
    if (lease.state === 'expired' && store.unsavedResults(lease.id).some(({ kind }) => kind === 'edits'))
      reporter.warn(
        `lease ${lease.id} (${lease.slug}) of ${found.claim.repoRoot} expired before its --sync-back finished, so any edits were deleted with its box`,
      )
    await drop(found.claim)
  }

  return {
    store,
    drop,
    forget,
    foreignClaim(leaseID) {
      const found = store.read(leaseID)
      return found.kind === 'claim' && claimUse(found.claim, here, 'use').kind === 'refused' ? found.claim : null
    },
    locked: (leaseID, work) => (store.read(leaseID).kind === 'claim' ? store.locked(leaseID, work, lockWaitMs) : work(null)),
    async begin(leaseID, createAttemptID, request) {
      const existing = read(leaseID)
      if (existing) {
        const use = claimUse(existing, here, 'use')
        if (use.kind === 'refused') throw refused(claimRefusal(leaseID, use.owner))
        return { claim: existing, created: false }
      }
      const claim = await write(null, {
        leaseID,
        slug: request.slug ?? '',
        provider: request.provider ?? '',
        cloudID: null,
        cloudImmutableID: null,
        providerScope: null,
        repoRoot: here,
        claimedAt: now(),
        lastUsedAt: now(),
        idleTimeoutSeconds: request.idleTimeoutSeconds ?? 0,
        labels: { ...request.labels, state: 'provisioning' },
        coordinator: client.url,
        createAttemptID,
      })
      return { claim, created: true }
    },
    async ready(claim, lease) {
      const next = { ...claim, ...factsOf(lease), lastUsedAt: now() }
      if (claim.leaseID === lease.id) return await write(claim, next)
      const moved = await write(null, next)
      const own = store.privateFiles(claim.leaseID).folder
      if (existsSync(own)) renameSync(own, store.privateFiles(lease.id).folder)
      await drop(claim)
      return moved
    },
    use(lease, intent) {
      // Reading under the lock lets any number of commands use the lease at once.
      const update = (file: LockedClaim): Claim => {
        const existing = read(lease.id)
        if (!existing) return file.write(null, { ...factsOf(lease), repoRoot: here, claimedAt: now(), lastUsedAt: now() })
        const use = claimUse(existing, here, intent)
        if (use.kind === 'refused') throw refused(claimRefusal(lease.id, use.owner))
        const place = use.kind === 'move' ? { repoRoot: here, claimedAt: now() } : {}
        return file.write(existing, { ...existing, ...factsOf(lease), ...place, lastUsedAt: now() })
      }
      return writing(store.locked(lease.id, update, lockWaitMs))
    },
    async settle(lease) {
      if (!(await removalIsFinal(client, lease))) return false
      // Direct mode removes its claims itself, under the lock of the removal.
      if (client.url !== directAddress) await forget(lease)
      return true
    },
  }
}
