/** Decides whether a new lease fits under its project's monthly cap. Amounts are in millionths of the cap's currency. */
import { formatDuration } from '../../lib/duration.ts'
import { amountText, fromMicros, hourMs, monthStart, raiseCapAdvice } from '../cost.ts'
import { LeaseholdError } from '../errors.ts'

export interface NewLease {
  hourlyMicros: number
  startsAt: number
  ttlSeconds: number
}

export interface MonthLoad {
  startsAt: number
  spentMicros: number
  /** What live leases can still cost in that month. */
  committedMicros: number
}

/** The first month in which the lease would exceed the cap. */
export interface Excess extends MonthLoad {
  leaseMicros: number
  /** In whole minutes; 0 if no TTL fits. */
  fittingTtlSeconds: number
}

export const fullCostOf = ({ hourlyMicros, ttlSeconds }: NewLease): number => Math.ceil((hourlyMicros * ttlSeconds) / 3600)

/** @param months this month and the next @returns null if the lease fits in every month that it touches */
export const findExcess = (capMicros: number, months: readonly MonthLoad[], lease: NewLease): Excess | null => {
  const endsAt = lease.startsAt + lease.ttlSeconds * 1000
  for (const month of months) {
    const since = Math.max(lease.startsAt, month.startsAt)
    const until = Math.min(endsAt, monthStart(month.startsAt, 1))
    if (until <= since) continue
    const leaseMicros = Math.round((lease.hourlyMicros * (until - since)) / hourMs)
    const room = capMicros - month.spentMicros - month.committedMicros
    if (leaseMicros <= room) continue
    const affordableMs = room > 0 ? (room / lease.hourlyMicros) * hourMs : 0
    const fittingMinutes = Math.floor((since - lease.startsAt + affordableMs) / 60_000)
    return { ...month, leaseMicros, fittingTtlSeconds: fittingMinutes * 60 }
  }
  return null
}

/** A tenth less than what fits now, because idle pools, retained boxes and the month's end shrink the room while the user retries. */
const advisedTtl = (fittingSeconds: number): string => {
  const minutes = Math.max(1, Math.floor((fittingSeconds * 0.9) / 60))
  return formatDuration(minutes * 60_000).replaceAll(' ', '')
}

export const excessRefusal = (project: string, cap: { amount: number; currency: string }, excess: Excess): LeaseholdError => {
  const { amount, currency } = cap
  const { fittingTtlSeconds } = excess
  const money = (micros: number): string => amountText({ amount: fromMicros(micros), currency }, 'total')
  const month = new Date(excess.startsAt).toISOString().slice(0, 7)
  const figures = `${money(excess.spentMicros)} is spent, live leases can still cost ${money(excess.committedMicros)}, and this one can cost ${money(excess.leaseMicros)}`
  const steps = [
    fittingTtlSeconds > 0 ? `Pass --ttl ${advisedTtl(fittingTtlSeconds)} or less` : 'No TTL fits',
    ...(excess.committedMicros > 0 ? ['Stopping a lease frees its share'] : []),
    `To raise the cap, ${raiseCapAdvice(project, currency)}`,
  ]
  return new LeaseholdError(
    'cap_reached',
    `this lease could take project "${project}" over its monthly cap of ${amount} ${currency} in ${month}: ${figures}. ${steps.join('. ')}`,
    {
      cap: 'monthlyCap',
      limit: amount,
      spent: fromMicros(excess.spentMicros),
      committed: fromMicros(excess.committedMicros),
      leaseCost: fromMicros(excess.leaseMicros),
      fittingTtlSeconds,
      currency,
      resetsAt: new Date(monthStart(excess.startsAt, 1)).toISOString(),
      retryAfterSeconds: 60,
    },
  )
}
