/**
 * A claim is the local file that records that this machine's user owns a lease. This module has its format, its validation and the check
 * whether it may be used from a repository. File access and locks are in `store/claims.ts`.
 */
import { isLeaseId } from '../ids.ts'

export interface Claim {
  leaseID: string
  /** 32 hex digits, new on every write. Compare-and-set compares this first. */
  revision: string
  slug: string
  provider: string
  /** The provider's own id of the resource; null while it is not known. */
  cloudID: string | null
  cloudImmutableID: string | null
  /** The account behind the backend, as the provider names it. */
  providerScope: string | null
  /** The repository that the lease is used from, or the working folder outside a repository. */
  repoRoot: string
  /** RFC 3339, whole seconds, UTC. */
  claimedAt: string
  lastUsedAt: string
  idleTimeoutSeconds: number
  /** `state` is `ready`, or `provisioning`, which only authorizes recovery. */
  labels: Record<string, string>
  /** The address of the lease's coordinator, or `direct`. */
  coordinator: string
  /** The create's idempotency key, so that it can be cancelled if its response was lost. Null for a lease that was created elsewhere. */
  createAttemptID: string | null
}

export type ClaimCheck = { ok: true; claim: Claim } | { ok: false; problem: string }

export type ClaimRead = { kind: 'claim'; claim: Claim } | { kind: 'none' } | { kind: 'bad'; problem: string }

/** Replaces the coordinator's address for a direct lease. */
export const directAddress = 'direct'
export const isDirectClaim = (claim: Claim): boolean => claim.coordinator === directAddress

export const isReady = (claim: Claim): boolean => claim.labels['state'] === 'ready'

/** RFC 3339 with whole seconds. */
export const claimTime = (nowMs: number): string => new Date(nowMs).toISOString().replace(/\.\d{3}Z$/, 'Z')

const timePattern = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/
const isText = (value: unknown): value is string => typeof value === 'string'
const isTextOrNull = (value: unknown): boolean => value === null || isText(value)
const isTime = (value: unknown): boolean => isText(value) && timePattern.test(value) && !Number.isNaN(Date.parse(value))

const fields: Record<keyof Claim, (value: unknown) => boolean> = {
  leaseID: (value) => isText(value) && isLeaseId(value),
  revision: (value) => isText(value) && /^[0-9a-f]{32}$/.test(value),
  slug: isText,
  provider: isText,
  cloudID: isTextOrNull,
  cloudImmutableID: isTextOrNull,
  providerScope: isTextOrNull,
  repoRoot: (value) => isText(value) && value.startsWith('/'),
  claimedAt: isTime,
  lastUsedAt: isTime,
  idleTimeoutSeconds: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
  labels: (value) => typeof value === 'object' && value !== null && !Array.isArray(value) && Object.values(value).every(isText),
  coordinator: isText,
  createAttemptID: isTextOrNull,
}

/** Validates a claim file's content. An unknown field is rejected too, because it may matter to a newer version. */
export const checkClaim = (value: unknown, leaseID: string): ClaimCheck => {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return { ok: false, problem: 'is not a JSON object' }
  const record = value as Record<string, unknown>
  for (const [name, accepts] of Object.entries(fields)) {
    if (!Object.hasOwn(record, name)) return { ok: false, problem: `lacks the field ${name}` }
    if (!accepts(record[name])) return { ok: false, problem: `has an invalid value in ${name}` }
  }
  const unknown = Object.keys(record).find((name) => !Object.hasOwn(fields, name))
  if (unknown !== undefined) return { ok: false, problem: `has an unknown field ${JSON.stringify(unknown.slice(0, 60))}` }
  if (record['leaseID'] !== leaseID) return { ok: false, problem: `refers to lease ${record['leaseID'] as string}` }
  return { ok: true, claim: record as unknown as Claim }
}

/** Compares every field. A claim is only removed if it is unchanged by this comparison. */
export const sameClaim = (a: Claim, b: Claim): boolean => canonical(a) === canonical(b)

const canonical = (claim: Claim): string =>
  JSON.stringify(claim, (_key, value: unknown) =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
      : value,
  )

export type ClaimUse = { kind: 'ours' } | { kind: 'move'; from: string } | { kind: 'refused'; owner: string }

/** Whether the lease may be used from this repository. Another repository's claim is refused unless it is being reclaimed. */
export const claimUse = (claim: Claim, repoRoot: string, intent: 'use' | 'reclaim'): ClaimUse => {
  if (claim.repoRoot === repoRoot) return { kind: 'ours' }
  return intent === 'reclaim' ? { kind: 'move', from: claim.repoRoot } : { kind: 'refused', owner: claim.repoRoot }
}

/** The error for using a lease that another repository has claimed. */
export const claimRefusal = (leaseID: string, owner: string): string =>
  `lease ${leaseID} is claimed from ${owner}. Use it from there, or move the claim here with "leasehold run --id ${leaseID} --reclaim -- COMMAND"`

/** What protects a box from a release by another caller on this machine. */
export const releaseRefusals = {
  claimed: ({ leaseID, repoRoot }: Claim): string =>
    `lease ${leaseID} is claimed by ${repoRoot}. To stop it from here, run "leasehold stop ${leaseID} --reclaim"`,
  inUse: (leaseID: string): string =>
    `another run is still using ${leaseID}. The box expires once it is idle; "leasehold stop ${leaseID}" deletes it now`,
}

/** The error for an ambiguous slug, which selects none of its claims. */
export const sharedSlug = (slug: string, claims: readonly Claim[]): string =>
  `the slug "${slug}" is claimed by ${claims.map((claim) => `${claim.leaseID} on ${claim.provider}`).join(' and ')}: specify the lease by id`
