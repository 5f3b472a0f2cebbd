/** Prices. One that is not known is shown as unknown, never as zero. */
import type { JSX } from 'preact'
import { decimals, roundedText, type AmountKind } from '../../src/model/cost.ts'
import type { CostTotal, Money, Price } from '../../src/model/wire/index.ts'
import { count } from './format.ts'

/** Only an hourly price below ten cents needs more than two decimals. */
export const money = (amount: number, currency: string, given: AmountKind = 'total'): string => {
  const kind = amount < 0.1 ? given : 'total'
  return roundedText(amount, kind, (rounded) =>
    Number(rounded).toLocaleString('en', { style: 'currency', currency, minimumFractionDigits: 2, maximumFractionDigits: decimals[kind] }),
  )
}

export const Hourly = ({ of: { price } }: { of: { price: Price | null } }): JSX.Element => {
  if (!price) return <span class="muted">unknown</span>
  const source = price.source === 'cloud' ? "From the cloud's price list" : 'From your price table'
  return <span title={source}>{money(price.perHour, price.currency, 'hourly')}/h</span>
}

export const sumsText = (sums: readonly Money[], kind: AmountKind = 'total'): string =>
  sums.map(({ amount, currency }) => money(amount, currency, kind)).join(' + ')

export const hourlySums = ({ price }: { price: Price | null }): Money[] =>
  price ? [{ currency: price.currency, amount: price.perHour }] : []

export const ownerText = ({ owner, ownerName, project }: { owner: string | null; ownerName?: string; project: string }): string =>
  `${ownerName ?? owner?.replace(/^fleet:/, 'fleet ') ?? 'no owner'}${project === 'default' ? '' : ` in ${project}`}`

export const totalText = ({ count: all, perHour }: CostTotal): string => sumsText(perHour, 'hourly') || (all === 0 ? '0' : 'unknown')

export const unknownText = ({ unknown }: CostTotal, noun: string): string =>
  unknown === 0 ? '' : `${count(unknown, noun)} without a price`
