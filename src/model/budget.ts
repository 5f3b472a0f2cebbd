/**
 * Rate limits for an account's provider calls: one token bucket for the whole account, if a setting limits it, and one for each class of
 * operations that the provider has throttled. A throttled response halves the class's rate, which then recovers gradually. Creates and
 * removals each have a guaranteed share of the account's rate.
 */
const operationClasses = ['create', 'read', 'delete'] as const
/** `read` is every call that neither creates nor deletes. */
export type OperationClass = (typeof operationClasses)[number]

/** What a call is granted for. A removal's read counts as a `read`, but like a delete it may use the share of removals. */
export const demands = [...operationClasses, 'removalRead'] as const
export type Demand = (typeof demands)[number]
export const classOf = (demand: Demand): OperationClass => (demand === 'removalRead' ? 'read' : demand)

/** Rate-limit information from a response: a throttling error or its headers. */
export interface RateReport {
  /** The call was throttled and had no effect. */
  throttled: boolean
  /** The provider's retry delay in ms; null if it gave none. */
  retryAfterMs: number | null
  /** The current rate-limit window: its total calls, its remaining calls, and the ms until it resets. */
  limit: number | null
  remaining: number | null
  resetMs: number | null
}

export interface Bucket {
  /** Calls per second; null means unlimited. */
  rate: number | null
  /** Available calls; negative if calls were borrowed. */
  tokens: number
  /** When `tokens` was last updated, in ms. */
  at: number
  /** No call is allowed before this time, in ms. */
  blockedUntil: number | null
  /** ms */
  throttledAt: number | null
  /** How often it was throttled since its rate was last unlimited. */
  throttles: number
  /** The rate at which it was throttled. */
  peak: number | null
  /** Only in the account's bucket: the calls that removals may make even when `tokens` is used up. Default: the maximum. */
  removalTokens?: number
}
/** `all` is the bucket of the whole account. */
export type BucketName = OperationClass | 'all'
/** A missing bucket means no limit. */
export type Budget = Readonly<Partial<Record<BucketName, Bucket>>>

/** This share of the account's bucket is reserved for creates. */
export const createShare = 0.25
/** Removals get this share of the account's rate however many other calls wait. They borrow the calls, and the others repay them. */
const removalShare = 1 - createShare
/** Removals cannot borrow from a service whose own bucket is empty, so other calls leave this many requests in it. */
const leftForRemovals = 10
/** A bucket stores, and can borrow, at most this many seconds of calls. */
const burstSeconds = 2
const smallestBurst = 2
const slowest = 0.05
/** The lowest rate to back off from. Throttling below this rate was caused by other clients. */
const leastPeak = 10
/** The share of the throttled rate that is restored for each second without throttling. */
const recoveryPerSecond = 0.005
/** Throttled responses to concurrent calls count as one. */
const sameMomentMs = 1_000
const longestPauseMs = 60_000
/**
 * Caps the provider's retry delay, so that one wrong header cannot stop removals for a year. A provider that needs longer throttles again.
 */
const longestRetryAfterMs = 3_600_000

export const burstOf = (rate: number): number => Math.max(smallestBurst, rate * burstSeconds)

const free = (now: number): Bucket => ({
  rate: null,
  tokens: 0,
  at: now,
  blockedUntil: null,
  throttledAt: null,
  throttles: 0,
  peak: null,
})

/**
 * The bucket at `now`, with its tokens refilled and its rate recovered. At twice the rate at which it was throttled, it becomes unlimited.
 * @param burst its capacity, if not the default for its rate
 */
export const refilled = (bucket: Bucket, now: number, burst?: number): Bucket => {
  const { rate, peak, throttledAt } = bucket
  if (rate === null) return { ...bucket, at: now }
  const seconds = Math.max(0, now - bucket.at) / 1000
  const regained = peak === null || throttledAt === null ? 0 : peak * recoveryPerSecond * seconds
  const grown = rate + regained
  if (peak !== null && grown >= 2 * peak && (bucket.blockedUntil ?? 0) <= now) return free(now)
  const tokens = Math.min(burst ?? burstOf(grown), bucket.tokens + ((rate + grown) / 2) * seconds)
  return { ...bucket, rate: grown, tokens, at: Math.max(now, bucket.at) }
}

type Buckets = Record<BucketName, Bucket> & { all: { removalTokens: number } }

const refilledAll = (budget: Budget, limit: number | null, now: number, burst: number): Buckets => {
  const of = (name: BucketName): Bucket => refilled(budget[name] ?? free(now), now)
  const whole = budget.all ?? { ...free(now), tokens: burst }
  const earned = (Math.max(0, now - whole.at) / 1000) * (limit ?? 0) * removalShare
  const removalTokens = Math.min(burst * removalShare, (whole.removalTokens ?? Infinity) + earned)
  const all = { ...refilled({ ...whole, rate: limit, peak: null }, now, burst), removalTokens }
  return { all, create: of('create'), read: of('read'), delete: of('delete') }
}

const capacityOf = (limit: number | null, accountBurst = 0): number => Math.max(accountBurst, burstOf(limit ?? 0))

/** Lowers the account's bucket to what the service has left, since other clients draw on it too. */
export const withRemaining = (budget: Budget, remaining: number, limit: number, now: number, accountBurst?: number): Budget => {
  const { all } = refilledAll(budget, limit, now, capacityOf(limit, accountBurst))
  const removalTokens = Math.min(all.removalTokens, remaining)
  const left = Math.max(0, Math.min(leftForRemovals, removalTokens))
  return { ...budget, all: { ...all, tokens: Math.min(all.tokens, remaining - left), removalTokens } }
}

/**
 * Whether any rate limit or pause applies to this class of calls.
 * @param limit the configured calls per second for the whole account
 */
export const isLimited = (budget: Budget, operation: OperationClass, limit: number | null, now: number): boolean => {
  const classBucket = budget[operation]
  if (limit !== null) return true
  return classBucket !== undefined && (refilled(classBucket, now).rate !== null || (classBucket.blockedUntil ?? 0) > now)
}

export interface Reserved {
  budget: Budget
  /** Calls that may be made. */
  granted: number
  /** When the next call can be granted, in ms; null if some were granted. */
  until: number | null
}

/**
 * Grants up to `most` calls at once.
 * @param returned calls that were granted earlier but not made; negative for calls made without a grant
 */
export const reserve = (
  budget: Budget,
  demand: Demand,
  most: number,
  limit: number | null,
  now: number,
  returned = 0,
  accountBurst?: number,
): Reserved => {
  const capacity = capacityOf(limit, accountBurst)
  const buckets = refilledAll(budget, limit, now, capacity)
  const { all, [classOf(demand)]: classBucket } = buckets
  const isRemoval = demand === 'delete' || demand === 'removalRead'
  const add = (calls: number): void => {
    const added = (tokens: number, burst: number): number => Math.max(-burst, Math.min(burst, tokens + calls))
    if (classBucket.rate !== null) classBucket.tokens = added(classBucket.tokens, burstOf(classBucket.rate))
    if (limit === null) return
    all.tokens = added(all.tokens, capacity)
    if (isRemoval) all.removalTokens = added(all.removalTokens, capacity * removalShare)
  }
  add(returned)
  const blocked = Math.max(all.blockedUntil ?? 0, classBucket.blockedUntil ?? 0)
  if (blocked > now) return { budget: buckets, granted: 0, until: blocked }
  const common = all.tokens - (demand === 'create' ? 0 : capacity * createShare)
  const guaranteed = isRemoval ? all.removalTokens : -Infinity
  const available = Math.min(
    most,
    classBucket.rate === null ? most : classBucket.tokens,
    limit === null ? most : Math.max(common, guaranteed),
  )
  const granted = Math.max(0, Math.floor(available + 1e-9))
  if (granted > 0) {
    add(-granted)
    return { budget: buckets, granted, until: null }
  }
  const ownSeconds = classBucket.rate === null ? 0 : (1 - classBucket.tokens) / classBucket.rate
  const accountSeconds = limit === null ? 0 : Math.min(1 - common, (1 - guaranteed) / removalShare) / limit
  return { budget: buckets, granted: 0, until: now + Math.max(1, Math.ceil(Math.max(ownSeconds, accountSeconds) * 1000)) }
}

/** How long calls pause after throttling, in ms. */
const pauseMs = (report: RateReport, throttles: number): number => {
  const emptyFor = report.remaining !== null && report.remaining <= 0 ? report.resetMs : null
  if (report.retryAfterMs !== null || emptyFor !== null)
    return Math.min(longestRetryAfterMs, Math.max(report.retryAfterMs ?? 0, emptyFor ?? 0))
  return Math.min(longestPauseMs, 1000 * 2 ** Math.min(throttles, 10))
}

/**
 * Adapts the rate to a response. Throttling halves it. When few calls remain in the window, it is lowered so that they last until the
 * reset.
 * @param observed the recent calls per second of this class
 * @returns the same object if nothing changes
 */
export const applyRateReport = (budget: Budget, operation: OperationClass, report: RateReport, observed: number, now: number): Budget => {
  const before = refilled(budget[operation] ?? free(now), now)
  const set = (bucket: Bucket): Budget => ({ ...budget, [operation]: bucket })
  if (!report.throttled) {
    const { limit, remaining, resetMs } = report
    if (remaining === null || resetMs === null || resetMs <= 0) return budget
    if (remaining <= 0) return (before.blockedUntil ?? 0) >= now + resetMs ? budget : set({ ...before, blockedUntil: now + resetMs })
    if (limit === null || remaining * 4 > limit) return budget
    const lasting = Math.max(slowest, remaining / (resetMs / 1000))
    if (before.rate !== null && before.rate <= lasting * 1.1) return budget
    return set({
      ...before,
      rate: lasting,
      tokens: Math.min(before.tokens, burstOf(lasting)),
      throttledAt: before.throttledAt ?? now,
      peak: lasting,
    })
  }
  const together = before.throttledAt !== null && now - before.throttledAt < sameMomentMs
  const blockedUntil = Math.max(
    before.blockedUntil ?? 0,
    now + pauseMs(report, together ? Math.max(0, before.throttles - 1) : before.throttles),
  )
  if (together) return set({ ...before, blockedUntil })
  const peak = before.rate ?? Math.max(leastPeak, observed)
  return set({
    rate: Math.max(slowest, peak / 2),
    tokens: Math.min(before.tokens, 0),
    at: now,
    blockedUntil,
    throttledAt: now,
    throttles: before.throttles + 1,
    peak,
  })
}

/** @param untilMs by the database's clock */
export const waitText = (untilMs: number): string => `waiting for the account's rate limit until ${new Date(untilMs).toISOString()}`
