/** Prices. One that is not known is shown as unknown, never as zero. */
import type { JSX } from 'preact'
import { count } from './format.ts'

export interface Price {
  perHour: number
  currency: string
  source: 'cloud' | 'table'
}

export interface CostTotal {
  count: number
  /** How many have no price. */
  unknown: number
  /** One sum for each currency. */
  perHour: { currency: string; amount: number }[]
}

const money = (amount: number, currency: string): string =>
  amount.toLocaleString('en', { style: 'currency', currency, maximumFractionDigits: amount < 1 ? 4 : 2 })

export const Hourly = ({ of }: { of: object }): JSX.Element => {
  const { price } = of as { price?: Price | null }
  if (!price) return <span class="muted">unknown</span>
  const source = price.source === 'cloud' ? "From the cloud's price list" : 'From your price table'
  return <span title={source}>{money(price.perHour, price.currency)}/h</span>
}

export const totalText = ({ count: all, perHour }: CostTotal): string =>
  perHour.map(({ amount, currency }) => money(amount, currency)).join(' + ') || (all === 0 ? '0' : 'unknown')

export const unknownText = ({ unknown }: CostTotal, noun: string): string =>
  unknown === 0 ? '' : `${count(unknown, noun)} without a price`
