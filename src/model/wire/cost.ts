/** Prices, totals and usage. Amounts in different currencies are never added. */

export interface Price {
  perHour: number
  currency: string
  source: 'cloud' | 'table'
}

export interface Money {
  currency: string
  amount: number
}

export interface CostTotal {
  count: number
  /** How many have no price. */
  unknown: number
  /** One sum for each currency. */
  perHour: Money[]
}

/** Of live leases and open orphans. */
export type Costs = Record<'leases' | 'orphans', CostTotal>

export interface UsageRow {
  project: string
  /** `fleet:NAME` for the time that a fleet's machines had no lease; null for machines without an owner. */
  owner: string | null
  /** Includes `unpricedHours`. */
  hours: number
  unpricedHours: number
  cost: Money[]
}

export interface UsageView {
  from: string
  to: string
  rows: UsageRow[]
}
