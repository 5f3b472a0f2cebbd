/** When the CLI writes, moves and drops claims. The files themselves are `store/claims.ts`, the decisions `model/direct/claim-file.ts`. */
import { existsSync, renameSync } from 'node:fs'
import { repositoryRoot } from '../../lib/git-root.ts'
import { claimRefusal, claimTime, claimUse, isDirectClaim, type Claim } from '../../model/direct/claim-file.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { ClaimChanged, openClaims, type ClaimStore } from '../../store/claims.ts'
import type { Cli } from '../support/cli.ts'
import { CliError, messageOf, usageError } from '../support/errors.ts'
import { removalIsFinal } from '../../box/lease/get.ts'
import type { Session } from '../support/session.ts'

export interface ClaimKeeper {
  store: ClaimStore
  /**
   * Writes the claim before the create is sent. Until `ready` it serves only for recovery. Exit 2 if the lease is claimed from elsewhere.
   */
  begin(
    leaseID: string,
    createAttemptID: string | null,
    request: { slug?: string; provider?: string; idleTimeoutSeconds?: number; labels?: Record<string, string> },
  ): Promise<Begun>
  /** Records the created lease, and moves the claim if the coordinator chose another id. */
  ready(claim: Claim, lease: LeaseView): Promise<Claim>
  /** Claims an existing lease for this repository. Another repository's claim is refused with exit 2, or moved by `reclaim`. */
  use(lease: LeaseView, intent: 'use' | 'reclaim'): Promise<Claim>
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

export const keepClaims = (cli: Cli, { settings, client, direct }: Session): ClaimKeeper => {
  const store = openClaims(settings.data.value)
  const here = repositoryRoot(cli.io.folder)
  const now = (): string => claimTime(cli.io.now())

  const read = (leaseID: string): Claim | null => {
    const found = store.read(leaseID)
    if (found.kind === 'bad') throw usageError(`the claim file of ${leaseID} ${found.problem}; check ${store.folder}/${leaseID}.json`)
    if (found.kind === 'claim' && isDirectClaim(found.claim)) throw usageError(`${leaseID} is a direct lease: add --direct`)
    return found.kind === 'claim' ? found.claim : null
  }
  const write = async (expected: Claim | null, next: Omit<Claim, 'revision'>): Promise<Claim> => {
    try {
      return await store.write(expected, next)
    } catch (error) {
      if (error instanceof ClaimChanged) throw usageError(error.message)
      throw new CliError(
        `failed to write the claim: ${messageOf(error)}. Check the data folder ${settings.data.value} (from ${settings.data.origin})`,
      )
    }
  }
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
      cli.warn(`failed to remove the claim of ${claim.leaseID}: ${messageOf(error)}`)
    }
  }
  const forget = async (lease: LeaseView): Promise<void> => {
    const found = store.read(lease.id)
    // Another coordinator may have a lease with the same id.
    if (found.kind === 'claim' && found.claim.coordinator === client.url) await drop(found.claim)
  }

  return {
    store,
    drop,
    forget,
    async begin(leaseID, createAttemptID, request) {
      const existing = read(leaseID)
      if (existing) {
        const use = claimUse(existing, here, 'use')
        if (use.kind === 'refused') throw usageError(claimRefusal(leaseID, use.owner))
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
    async use(lease, intent) {
      const existing = read(lease.id)
      if (!existing) return await write(null, { ...factsOf(lease), repoRoot: here, claimedAt: now(), lastUsedAt: now() })
      const use = claimUse(existing, here, intent)
      if (use.kind === 'refused') throw usageError(claimRefusal(lease.id, use.owner))
      const place = use.kind === 'move' ? { repoRoot: here, claimedAt: now() } : {}
      return await write(existing, { ...existing, ...factsOf(lease), ...place, lastUsedAt: now() })
    },
    async settle(lease) {
      if (!(await removalIsFinal(client, lease))) return false
      // The direct door removes its claims itself, under the lock of the removal.
      if (!direct) await forget(lease)
      return true
    },
  }
}

/** Drops the claims of those leases that are gone for good; looks only at leases that have a claim file. */
export const settleAll = async (keeper: ClaimKeeper, leases: readonly LeaseView[]): Promise<void> => {
  let claimed: Set<string>
  try {
    claimed = new Set(keeper.store.ids())
  } catch {
    return
  }
  for (const lease of leases) if (claimed.has(lease.id)) await keeper.settle(lease)
}
