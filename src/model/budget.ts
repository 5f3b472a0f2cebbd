/**
 * How many calls an account gets: a bucket for the whole of it, where a setting limits it, and one for each class of operations that its provider has
 * throttled. A throttled answer halves the class's rate, quiet gives it back bit by bit. Creates and removals each have a guaranteed share of the whole.
 */
export const operationClasses = ['create', 'read', 'delete'] as const
/** `read` is every call that neither makes nor removes anything. */
export type OperationClass = (typeof operationClasses)[number]

/** What a call is granted for. A removal's read counts as a `read`, but like a delete it may use the share of removals. */
export const demands = [...operationClasses, 'removalRead'] as const
export type Demand = (typeof demands)[number]
export const classOf = (demand: Demand): OperationClass => (demand === 'removalRead' ? 'read' : demand)

/** What an answer says of the account's rate: a refusal, or what its headers tell. */
export interface RateReport {
  /** It was refused for its rate, and nothing was done. */
  throttled: boolean
  /** When the provider says to come again, in ms; null: it does not say. */
  retryAfterMs: number | null
  /** Of the window that the call fell into: how many calls it has, how many are left, and how long it lasts from now on, in ms. */
  limit: number | null
  remaining: number | null
  resetMs: number | null
}

export interface Bucket {
  /** Calls a second; null: as many as anybody wants. */
  rate: number | null
  /** Calls saved up; below 0: made on credit. */
  tokens: number
  /** ms: up to when `tokens` is counted. */
  at: number
  /** ms: no call before. */
  blockedUntil: number | null
  /** ms */
  throttledAt: number | null
  /** Since its rate was last free. */
  throttles: number
  /** The rate at which it was throttled. */
  peak: number | null
  /** Of the account's bucket: the calls that removals may make even when `tokens` is used up. Default: as many as can be saved up. */
  removalTokens?: number
}
/** `all` is that of the whole account. */
export type BucketName = OperationClass | 'all'
/** A bucket that is missing limits nothing. */
export type Budget = Readonly<Partial<Record<BucketName, Bucket>>>

/** Of everything but creates, this share of the account's bucket is out of reach. */
export const createShare = 0.25
/** Removals get this share of the account's rate however many other calls wait. They borrow the calls, and the others repay them. */
const removalShare = 1 - createShare
/** Removals cannot borrow from a service whose own bucket is empty, so other calls leave this many requests in it. */
const leftForRemovals = 10
/** A bucket saves up what this time gives, and goes into debt no further. */
const burstSeconds = 2
const smallestBurst = 2
const slowest = 0.05
/** Where fewer calls than that were made when it was throttled, others made them: it begins to slow down from here. */
const leastPeak = 10
/** Of the rate at which it was throttled, given back in each second without another throttled answer. */
const regainedASecond = 0.005
/** Answers to calls that were under way together count as one. */
const sameMomentMs = 1_000
const longestPauseMs = 60_000
/** A provider that means longer says so again; one wrong header must not stop removals for a year. */
const longestToldMs = 3_600_000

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
  const regained = peak === null || throttledAt === null ? 0 : peak * regainedASecond * seconds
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

/** Does anything stand between a call of this class and its provider? @param limit the setting: calls a second of the whole account */
export const isLimited = (budget: Budget, operation: OperationClass, limit: number | null, now: number): boolean => {
  const own = budget[operation]
  if (limit !== null) return true
  return own !== undefined && (refilled(own, now).rate !== null || (own.blockedUntil ?? 0) > now)
}

export interface Reserved {
  budget: Budget
  /** Calls that may be made. */
  granted: number
  /** ms: when the next one can be granted; null: some were. */
  until: number | null
}

/**
 * Grants up to `most` calls at once.
 * @param returned calls that were granted before and not made; below 0: made without having been granted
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
  const { all, [classOf(demand)]: own } = buckets
  const isRemoval = demand === 'delete' || demand === 'removalRead'
  const add = (calls: number): void => {
    const added = (tokens: number, burst: number): number => Math.max(-burst, Math.min(burst, tokens + calls))
    if (own.rate !== null) own.tokens = added(own.tokens, burstOf(own.rate))
    if (limit === null) return
    all.tokens = added(all.tokens, capacity)
    if (isRemoval) all.removalTokens = added(all.removalTokens, capacity * removalShare)
  }
  add(returned)
  const blocked = Math.max(all.blockedUntil ?? 0, own.blockedUntil ?? 0)
  if (blocked > now) return { budget: buckets, granted: 0, until: blocked }
  const common = all.tokens - (demand === 'create' ? 0 : capacity * createShare)
  const guaranteed = isRemoval ? all.removalTokens : -Infinity
  const available = Math.min(most, own.rate === null ? most : own.tokens, limit === null ? most : Math.max(common, guaranteed))
  const granted = Math.max(0, Math.floor(available + 1e-9))
  if (granted > 0) {
    add(-granted)
    return { budget: buckets, granted, until: null }
  }
  const ownSeconds = own.rate === null ? 0 : (1 - own.tokens) / own.rate
  const accountSeconds = limit === null ? 0 : Math.min(1 - common, (1 - guaranteed) / removalShare) / limit
  return { budget: buckets, granted: 0, until: now + Math.max(1, Math.ceil(Math.max(ownSeconds, accountSeconds) * 1000)) }
}

/** How long a throttled account is left alone, in ms. */
const pauseMs = (report: RateReport, throttles: number): number => {
  const emptyFor = report.remaining !== null && report.remaining <= 0 ? report.resetMs : null
  if (report.retryAfterMs !== null || emptyFor !== null) return Math.min(longestToldMs, Math.max(report.retryAfterMs ?? 0, emptyFor ?? 0))
  return Math.min(longestPauseMs, 1000 * 2 ** Math.min(throttles, 10))
}

/**
 * What an answer teaches: the rate is halved when it was throttled, and lowered to what lasts until the window's end when little of it is left.
 * @param observed calls of this class in the last second or so, a second
 * @returns the same object: it teaches nothing
 */
export const learn = (budget: Budget, operation: OperationClass, report: RateReport, observed: number, now: number): Budget => {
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

/** @param untilMs the database's time */
export const waitText = (untilMs: number): string => `waiting for the account's rate limit until ${new Date(untilMs).toISOString()}`
