/** Price tables, monthly caps and the arithmetic of usage. Stored money is in millionths of its currency. */
import { LeaseholdError } from './errors.ts'
import type { Placement } from './provision/machine.ts'
import type { MachineKind, Money, Price, UsageRow } from './wire/cost.ts'

/** In the order in which they are shown. */
export const machineKinds: Record<MachineKind, string> = {
  lease: 'leased',
  retained: 'retained',
  held: 'held',
  deleting: 'being deleted',
  pool: 'warm pool',
  host: 'dedicated host',
  orphan: 'orphaned',
}

/** How many machines a list by end compares. A forecast can take many reads, so a short page compares fewer. */
export const comparedByEnd = (limit: number): number => Math.min(500, Math.max(100, limit * 10))

export const toMicros = (amount: number): number => Math.round(amount * 1e6)
export const fromMicros = (micros: number): number => Math.round(micros) / 1e6

export const currencyPattern = /^[A-Z]{3}$/
const highestPrice = 1_000_000
export const isPrice = (value: unknown): value is number => typeof value === 'number' && value >= 0 && value <= highestPrice

/** The backend settings `prices` and `currency`. */
export interface PriceTable {
  prices?: Record<string, number>
  currency?: string
}

/** @throws LeaseholdError bad_request */
export const parsePriceTable = ({ prices, currency }: Readonly<Record<string, unknown>>): PriceTable => {
  if (currency != null && (typeof currency !== 'string' || !currencyPattern.test(currency)))
    throw new LeaseholdError('bad_request', 'config: currency must be three capital letters, such as USD')
  if (prices == null) return currency == null ? {} : { currency }
  if (typeof prices !== 'object' || Array.isArray(prices) || !Object.values(prices).every(isPrice))
    throw new LeaseholdError(
      'bad_request',
      `config: prices must map machine types to hourly prices from 0 to ${highestPrice}, such as {"t3.medium":0.0416,"default":0.1}`,
    )
  if (currency == null) throw new LeaseholdError('bad_request', 'config: prices needs a currency; also set one, such as currency=USD')
  return { prices: prices as Record<string, number>, currency }
}

/** The first of the entries `TYPE/spot` (for a spot machine), `TYPE` and `default`. */
export const tablePrice = ({ prices = {}, currency }: PriceTable, { type, market }: Placement['choice']): Price | null => {
  const keys = [...(type === undefined ? [] : [`${type}/${market}`, type]), 'default']
  const perHour = keys.map((key) => prices[key]).find(isPrice)
  return perHour === undefined || currency === undefined ? null : { perHour, currency, source: 'table' }
}

export interface PriceColumns {
  price_micros: number | null
  price_currency: string | null
  price_source: Price['source'] | null
}

export const storedPrice = (row: PriceColumns | undefined): Price | null =>
  row?.price_micros == null || row.price_currency === null || row.price_source === null
    ? null
    : { perHour: fromMicros(row.price_micros), currency: row.price_currency, source: row.price_source }

/** One sum for each currency. Parts without a currency are left out. */
export const sumByCurrency = (parts: readonly { currency: string | null; micros: number }[]): Money[] =>
  [...Map.groupBy(parts, ({ currency }) => currency)]
    .flatMap(([currency, some]) =>
      currency === null ? [] : [{ currency, amount: fromMicros(some.reduce((sum, { micros }) => sum + micros, 0)) }],
    )
    .toSorted((a, b) => a.currency.localeCompare(b.currency))

/**
 * The most expensive first, and items without a price last. Currencies are never compared: each is ranked by itself, and they are taken in
 * turn. Equal items keep their order.
 */
export const byCost = <T>(items: readonly T[], sumsOf: (item: T) => readonly Money[]): T[] => {
  const sums = items.flatMap((item) => sumsOf(item).map((sum) => ({ ...sum, item })))
  const ranked = [...Map.groupBy(sums, ({ currency }) => currency).values()].flatMap((some) =>
    some.toSorted((a, b) => b.amount - a.amount).map((sum, rank) => ({ ...sum, rank })),
  )
  const priced = ranked.toSorted((a, b) => a.rank - b.rank || a.currency.localeCompare(b.currency)).map(({ item }) => item)
  return [...new Set([...priced, ...items])]
}

/** Machine time of one owner at one hourly price. */
export interface PricedTime {
  project: string
  owner: string | null
  label: string | null
  currency: string | null
  micros: number | null
  /** The start of its period, in ms. */
  period: number
  ms: number
}

export const hourMs = 3_600_000
const hoursOf = (times: readonly PricedTime[]): number => Math.round((times.reduce((sum, { ms }) => sum + ms, 0) / hourMs) * 1e4) / 1e4

export const costOf = (times: readonly PricedTime[]): Money[] =>
  sumByCurrency(times.map(({ currency, micros, ms }) => ({ currency, micros: ((micros ?? 0) * ms) / hourMs })))

export const usageRows = (times: readonly PricedTime[], per?: 'day', by?: string): UsageRow[] =>
  [...Map.groupBy(times, ({ project, owner, label, period }) => JSON.stringify([project, owner, label, period])).values()].map((some) => {
    const { project, owner, label, period } = some[0] as PricedTime
    const unpriced = some.filter(({ currency }) => currency === null)
    const day = per === 'day' ? { day: new Date(period).toISOString().slice(0, 10) } : {}
    const labelled = by === undefined ? {} : { label }
    return { ...day, project, owner, ...labelled, hours: hoursOf(some), unpricedHours: hoursOf(unpriced), cost: costOf(some) }
  })

/** The start of a UTC month, `offset` months after the one that contains `ms`. */
export const monthStart = (ms: number, offset = 0): number => Date.UTC(new Date(ms).getUTCFullYear(), new Date(ms).getUTCMonth() + offset)

export interface CapColumns {
  cap_micros: number | null
  cap_currency: string | null
  /** The month's total in the cap's currency, as of `spent_at`. */
  spent_micros: number | null
  spent_at: number | null
  /** At least what the leases that were live at `spent_at`, or granted since, can cost after it. Null: unknown. */
  committed_micros: number | null
}

/** A total from an earlier month counts as zero. */
export const monthlyCapOf = (row: CapColumns, now: number): (Money & { spent: number }) | null => {
  if (row.cap_micros === null || row.cap_currency === null) return null
  const spent = (row.spent_at ?? 0) < monthStart(now) ? 0 : fromMicros(row.spent_micros ?? 0)
  return { amount: fromMicros(row.cap_micros), currency: row.cap_currency, spent }
}

/** The highest threshold that the month's usage has reached, in percent; 0: none. */
export const capThreshold = ({ amount, spent }: { amount: number; spent: number }): 0 | 80 | 100 =>
  spent >= amount ? 100 : toMicros(spent) * 5 >= toMicros(amount) * 4 ? 80 : 0

/** Only displayed amounts are rounded to these. */
export const decimals = { hourly: 4, total: 2 } as const
export type AmountKind = keyof typeof decimals

/** An amount above zero is never shown as zero. @param format adds the currency to the rounded amount */
export const roundedText = (amount: number, kind: AmountKind, format: (rounded: string) => string): string => {
  const rounded = amount.toFixed(decimals[kind])
  return amount > 0 && Number(rounded) === 0 ? `<${format((10 ** -decimals[kind]).toFixed(decimals[kind]))}` : format(rounded)
}

export const amountText = ({ amount, currency }: Money, kind: AmountKind): string =>
  roundedText(amount, kind, (rounded) => `${rounded} ${currency}`)

/** For sentences: at least two decimals, and up to four for a small amount. */
export const moneyText = ({ amount, currency }: Money): string =>
  `${amount.toFixed(amount < 1 ? 4 : 2).replace(/(\.\d\d\d*?)0+$/, '$1')} ${currency}`

export const raiseCapAdvice = (project: string, currency: string): string =>
  `ask an admin to run "leasehold admin project update ${project} --monthly-cap AMOUNT --currency ${currency}", or to change monthlyCap in leasehold.yml if the project is declared there`

/** Null until the project's spending alone has reached its cap. */
export const capRefusal = (project: string, row: CapColumns, now: number): LeaseholdError | null => {
  const cap = monthlyCapOf(row, now)
  if (cap === null || cap.spent < cap.amount) return null
  const { amount, currency, spent } = cap
  const resetsAt = new Date(monthStart(now, 1)).toISOString()
  return new LeaseholdError(
    'cap_reached',
    `project "${project}" has spent ${amountText({ amount: spent, currency }, 'total')} this month, and its monthly cap is ${amount} ${currency}. Existing leases keep running. Wait until ${resetsAt}, or ${raiseCapAdvice(project, currency)}`,
    { cap: 'monthlyCap', limit: amount, spent, currency, resetsAt, retryAfterSeconds: 60 },
  )
}
