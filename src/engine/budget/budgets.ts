/**
 * One replica's use of the accounts' rate budgets. It reserves a second's worth of calls at once, so a call needs no write, and an
 * unlimited account costs one small read per second. The budgets are in the database, so replicas share the limits that any of them learns.
 */
import { steadyNow } from '../../lib/clock.ts'
import {
  burstOf,
  classOf,
  demands,
  isLimited,
  applyRateReport,
  reserve,
  withRemaining,
  type Budget,
  type Demand,
  type OperationClass,
  type RateReport,
} from '../../model/budget.ts'
import { lockBudget, readBudget, saveBudget } from '../../store/budgets.ts'
import type { Store } from '../../store/store.ts'
import { WaitsForBudget } from './deferral.ts'

const freshMs = 1_000
/** Reserved calls that are unused for this long are returned. */
const keepMs = 2_000
const observedSeconds = 5
const mostCounted = 10_000
/** Jitter for waiters that would otherwise all retry at the same time. */
const spreadMs = 1_000
const longestQueueMs = 60_000
const longestGroupedQueueMs = 3_600_000
/** A removal that resumes also deletes a companion, and has a share in some reads. */
const requestsPerRemoval = 2.4

export interface Account {
  provider: string
  scope: string
  /** The provider's `accountBurst`. */
  burst?: number | undefined
}

export interface Budgets {
  /**
   * Takes one call of the class, before a step that will call the provider.
   * @throws WaitsForBudget
   */
  admit(account: Account, demand: Demand): Promise<void>
  /**
   * Counts a call of an admitted step. Calls beyond the admitted one overdraw the budget.
   * @throws WaitsForBudget while the provider has asked to back off
   */
  charge(account: Account, demand: Demand): void
  /**
   * Counts one more request of a step that continues in any case.
   * @param isAdmitted the request may use a call that `admit` took
   * @returns ms to pause before it; 0: it is within its rate
   */
  pace(account: Account, demand: Demand, isAdmitted?: boolean): Promise<number>
  /** Records the provider's rate report. @returns the database's time in ms when calls of this class may resume; null: now */
  heard(account: Account, operation: OperationClass, report: RateReport): Promise<number | null>
  /** Records how many requests the service has left for the account. */
  remaining(account: Account, requests: number): Promise<void>
}

type PerDemand<T> = Record<Demand, T>
const perDemand = <T>(make: () => T): PerDemand<T> => Object.fromEntries(demands.map((demand) => [demand, make()])) as PerDemand<T>

interface Local {
  budget: Budget
  /** By the monotonic clock; -Infinity: never. */
  readAt: number
  /** The database's time at `readAt`. */
  now: number
  /** Reserved and unused calls; negative when overdrawn. */
  reserved: PerDemand<number>
  reservedSince: PerDemand<number>
  /** Calls that admitted steps have taken and not made yet. */
  taken: PerDemand<number>
  /** The database's time. */
  waitsUntil: PerDemand<number>
  /** When the next refused step should retry, in the database's time. */
  nextSlot: PerDemand<number>
  made: PerDemand<number[]>
  turn: Promise<unknown>
}

const newLocal = (): Local => ({
  budget: {},
  readAt: Number.NEGATIVE_INFINITY,
  now: 0,
  reserved: perDemand(() => 0),
  reservedSince: perDemand(() => 0),
  taken: perDemand(() => 0),
  waitsUntil: perDemand(() => 0),
  nextSlot: perDemand(() => 0),
  made: perDemand(() => []),
  turn: Promise.resolve(),
})

/** @param limitOf a provider's configured calls per second and account; null: no limit */
export const createBudgets = (store: Store, limitOf: (provider: string) => number | null): Budgets => {
  const locals = new Map<string, Local>()
  const localOf = ({ provider, scope }: Account): Local => {
    const key = `${provider} ${scope}`
    const known = locals.get(key) ?? newLocal()
    locals.set(key, known)
    return known
  }
  /** Serializes work per account, so that many callers share one reservation. */
  const inTurn = <T>(local: Local, work: () => Promise<T>): Promise<T> => {
    const result = local.turn.then(work)
    local.turn = result.catch(() => {})
    return result
  }
  const isFresh = (local: Local): boolean => steadyNow() - local.readAt < freshMs
  const keep = (local: Local, budget: Budget, now: number): void => {
    local.budget = budget
    local.readAt = steadyNow()
    local.now = now
  }
  const limits = (local: Local, account: Account, demand: Demand): boolean =>
    isLimited(local.budget, classOf(demand), limitOf(account.provider), local.now)

  /**
   * @param most the most calls to reserve ahead, which other classes then cannot use
   * @returns true: a call was taken; false: nothing limits it
   */
  const take = async (local: Local, account: Account, demand: Demand, most = Infinity): Promise<boolean> => {
    if (!isFresh(local)) keep(local, await store.read((session) => readBudget(session, account.provider, account.scope)), await store.now())
    if (!limits(local, account, demand)) return false
    const kept = steadyNow() - local.reservedSince[demand] < keepMs
    if (kept && local.reserved[demand] >= 1) {
      local.reserved[demand]--
      return true
    }
    const now = await store.now()
    if (local.waitsUntil[demand] > now) throw new WaitsForBudget(local.waitsUntil[demand])
    const returned = local.reserved[demand]
    const limit = limitOf(account.provider)
    const answer = await store.write(async (tx) => {
      const before = await lockBudget(tx, account.provider, account.scope)
      const rate = before[classOf(demand)]?.rate ?? limit ?? 1
      const reserved = reserve(before, demand, Math.max(1, Math.ceil(Math.min(rate, most))), limit, tx.now, returned, account.burst)
      await saveBudget(tx, account.provider, account.scope, reserved.budget)
      return { ...reserved, now: tx.now }
    })
    keep(local, answer.budget, answer.now)
    local.reserved[demand] = answer.granted
    local.reservedSince[demand] = steadyNow()
    if (answer.until !== null) {
      local.waitsUntil[demand] = answer.until
      throw new WaitsForBudget(answer.until + Math.floor(Math.random() * Math.min(spreadMs, answer.until - answer.now)))
    }
    local.reserved[demand]--
    return true
  }

  /**
   * Spaces waiting steps at the current rate. Otherwise all of them would come back for each free call. With a large
   * burst, deletes resume in groups of a quarter of it: each must read its resources again, and a group shares those requests.
   */
  const queued = (local: Local, account: Account, demand: Demand, until: number): WaitsForBudget => {
    const rate = Math.min(local.budget[classOf(demand)]?.rate ?? Infinity, limitOf(account.provider) ?? Infinity)
    const groupSize = demand === 'delete' ? (account.burst ?? 0) / 4 : 0
    const slotMs = (groupSize > 0 ? 1000 * requestsPerRemoval : 1000) / rate
    const groupMs = groupSize * slotMs
    const slot = Math.min(Math.max(until, local.nextSlot[demand]), until + (groupMs > 0 ? longestGroupedQueueMs : longestQueueMs))
    local.nextSlot[demand] = slot + slotMs
    return new WaitsForBudget(Math.ceil(groupMs > 0 ? Math.ceil(slot / groupMs) * groupMs : slot))
  }

  const observed = (local: Local, demand: Demand): number => {
    const since = steadyNow() - observedSeconds * 1000
    local.made[classOf(demand)] = local.made[classOf(demand)].filter((at) => at > since)
    const made = local.made[classOf(demand)]
    const span = Math.max(1, (steadyNow() - (made[0] ?? steadyNow())) / 1000)
    return made.length / span
  }

  const count = (local: Local, demand: Demand): void => {
    const made = local.made[classOf(demand)]
    // The newer half is enough to measure the rate.
    if (made.length >= mostCounted) made.splice(0, mostCounted / 2)
    made.push(steadyNow())
  }

  return {
    async admit(account, demand) {
      const local = localOf(account)
      if (isFresh(local) && !limits(local, account, demand)) return
      const taken = await inTurn(local, () => take(local, account, demand)).catch((error: unknown) => {
        throw error instanceof WaitsForBudget ? queued(local, account, demand, error.until) : error
      })
      // An admitted step may make no call. Its call then passes to the next step, up to the burst size.
      const rate = local.budget[classOf(demand)]?.rate ?? limitOf(account.provider)
      if (taken) local.taken[demand] = Math.min(burstOf(rate ?? 0), local.taken[demand] + 1)
    },
    charge(account, demand) {
      const local = localOf(account)
      count(local, demand)
      if (local.taken[demand] >= 1) {
        local.taken[demand]--
        return
      }
      const blocked = local.budget[classOf(demand)]?.blockedUntil ?? 0
      // Estimate the database's time from the last read and the monotonic clock.
      if (blocked > local.now + (steadyNow() - local.readAt)) throw new WaitsForBudget(blocked)
      if (limits(local, account, demand)) local.reserved[demand]--
    },
    async pace(account, demand, isAdmitted = false) {
      const local = localOf(account)
      count(local, demand)
      if (local.taken[demand] >= 1 && isAdmitted) {
        local.taken[demand]--
        return 0
      }
      if (isFresh(local) && !limits(local, account, demand)) return 0
      try {
        await inTurn(local, () => take(local, account, demand, observed(local, demand)))
        return 0
      } catch (error) {
        if (!(error instanceof WaitsForBudget)) throw error
        local.reserved[demand]--
        return Math.max(0, error.until - (await store.now()))
      }
    },
    async remaining(account, requests) {
      const limit = limitOf(account.provider)
      if (limit === null || requests >= (account.burst ?? 0)) return
      await inTurn(localOf(account), () =>
        store.write(async (tx) => {
          const before = await lockBudget(tx, account.provider, account.scope)
          await saveBudget(tx, account.provider, account.scope, withRemaining(before, requests, limit, tx.now, account.burst))
        }),
      )
    },
    async heard(account, operation, report) {
      const local = localOf(account)
      const now = await store.now()
      // Most responses do not change the budget, so skip the write.
      if (!report.throttled && applyRateReport(local.budget, operation, report, observed(local, operation), now) === local.budget)
        return null
      return inTurn(local, async () => {
        const answer = await store.write(async (tx) => {
          const before = await lockBudget(tx, account.provider, account.scope)
          const budget = applyRateReport(before, operation, report, observed(local, operation), tx.now)
          if (budget !== before) await saveBudget(tx, account.provider, account.scope, budget)
          return { budget, now: tx.now }
        })
        keep(local, answer.budget, answer.now)
        for (const demand of demands.filter((one) => report.throttled && classOf(one) === operation)) {
          local.reserved[demand] = Math.min(0, local.reserved[demand])
          local.taken[demand] = 0
        }
        const until = answer.budget[operation]?.blockedUntil ?? 0
        return until > answer.now ? until : null
      })
    },
  }
}
