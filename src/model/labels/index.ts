/** The labels and tags on created resources. They inform users and support checks, but never authorize a deletion alone. */
import { LeaseholdError } from '../errors.ts'

/**
 * Trims, replaces invalid characters with `_`, truncates to 63 characters and cleans the ends. This is lossy, so the result is never used
 * as a key.
 */
export const labelValue = (text: string): string => {
  const value = text
    .trim()
    .replace(/[^A-Za-z0-9_.-]/g, '_')
    .slice(0, 63)
    .replace(/^[_.-]+|[_.-]+$/g, '')
  return value === '' ? 'unknown' : value
}

/** Labels store times as Unix seconds. */
export const labelTime = (ms: number): string => String(Math.floor(ms / 1000))

export const isReserved = (key: string): boolean => {
  const plain = key
    .trim()
    .toLowerCase()
    .replace(/[.\-/]/g, '_')
  return plain === 'leasehold' || plain.startsWith('leasehold_')
}

/**
 * Validates a user's labels. A reserved key is rejected, not overwritten, so that a user cannot forge a ref.
 * @throws LeaseholdError bad_request
 */
export const checkUserLabels = (labels: Record<string, string>): Record<string, string> => {
  const entries = Object.entries(labels)
  if (entries.length > 32) throw new LeaseholdError('bad_request', `labels: at most 32 are allowed, got ${entries.length}`)
  for (const [key, value] of entries) {
    if (isReserved(key)) throw new LeaseholdError('bad_request', `labels: "${key}" is reserved for Leasehold; use another key`)
    // Silently overwriting the label would change its meaning: "keep" would protect nothing.
    if (leaseholdLabels.has(key.trim().toLowerCase()))
      throw new LeaseholdError(
        'bad_request',
        key.trim().toLowerCase() === 'keep'
          ? `labels: "${key}" is set by Leasehold; to keep the box, use --keep ("keep": true in the API)`
          : `labels: "${key}" is set by Leasehold; use another key`,
      )
    if (!/^[A-Za-z0-9][A-Za-z0-9_./-]{0,62}$/.test(key))
      throw new LeaseholdError(
        'bad_request',
        `labels: "${key}" is not a valid label key: use at most 63 letters, digits and _ . / -, starting with a letter or digit`,
      )
    if (value.length > 256) throw new LeaseholdError('bad_request', `labels: the value of "${key}" is longer than 256 characters`)
  }
  return labels
}

/** Names a machine's project. After a restore it chooses the project that gets the record, and it proves nothing. */
export const projectLabel = 'leasehold_project'

/** The label that records the create option `withholdToken`. */
export const tokenWithheld = { lease_token: 'withheld' } as const

/** @param labels a lease's, as JSON */
export const withholdsToken = (labels: string): boolean =>
  (JSON.parse(labels) as Record<string, string>)['lease_token'] === tokenWithheld.lease_token

export interface LabelFacts {
  leaseId: string
  slug: string
  owner: string
  provider: string
  keep: boolean
  createdAtMs: number
  expiresAtMs: number
  ttlSeconds: number
  idleSeconds: number
}

/** The labels of a brokered resource, written once and never updated. Times are Unix seconds. */
export const brokeredLabels = (facts: LabelFacts, user: Record<string, string>): Record<string, string> => {
  return {
    ...user,
    leasehold: 'true',
    created_by: 'leasehold',
    keep: String(facts.keep),
    lease: facts.leaseId,
    slug: labelValue(facts.slug),
    owner: labelValue(facts.owner),
    provider: labelValue(facts.provider),
    state: 'leased',
    created_at: labelTime(facts.createdAtMs),
    last_touched_at: labelTime(facts.createdAtMs),
    ttl_secs: String(facts.ttlSeconds),
    idle_timeout_secs: String(facts.idleSeconds),
    expires_at: labelTime(facts.expiresAtMs),
  }
}

/** The labels of a warm-pool box. They name its fleet, never a lease. */
export const fleetLabels = (
  facts: { fleet: string; provider: string; createdAtMs: number },
  user: Record<string, string>,
): Record<string, string> => ({
  ...user,
  leasehold: 'true',
  created_by: 'leasehold',
  fleet: labelValue(facts.fleet),
  provider: labelValue(facts.provider),
  state: 'ready',
  created_at: labelTime(facts.createdAtMs),
})

/** Every resource that Leasehold creates has this label. */
const always = 'created_by'
/** If that label is missing, labels were removed or are hidden from these credentials, and a keep label may be among them. */
export const lostOwnershipLabels = (labels: Readonly<Record<string, string>>): boolean => !Object.hasOwn(labels, always)

/** Whether Leasehold writes the value of this key. */
export const isLeaseholdLabel = (key: string): boolean => leaseholdLabels.has(key.toLowerCase())

const leaseholdLabels: ReadonlySet<string> = new Set([
  'fleet',
  ...Object.keys(
    brokeredLabels(
      { leaseId: '', slug: '', owner: '', provider: '', keep: false, createdAtMs: 0, expiresAtMs: 0, ttlSeconds: 0, idleSeconds: 0 },
      {},
    ),
  ),
])
