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

/** Why a machine exists. `held`: a hold or freeze blocks its deletion. `deleting`: its deletion is unfinished for another reason. */
export type MachineKind = 'lease' | 'retained' | 'held' | 'deleting' | 'pool' | 'host' | 'orphan'
export type MachineSort = 'cost' | 'name' | 'kind' | 'owner' | 'backend' | 'created'

/** Every machine that this installation created and that still exists. */
export interface RunningTotal extends CostTotal {
  /** Only kinds that have machines. */
  byKind: (CostTotal & { kind: MachineKind })[]
  /** The 100 most expensive owners, as in `UsageRow`. */
  byOwner: (CostTotal & { project: string; owner: string | null; ownerName?: string })[]
}

export interface Costs {
  /** Live leases. */
  leases: CostTotal
  /** Open orphans. */
  orphans: CostTotal
  running: RunningTotal
}

export interface MachineView {
  kind: MachineKind
  /** Resolves to this machine: the slug of a live lease, if no other machine has had it, or else an id. */
  name: string
  /** Its slug or box name, which may mean another machine by now. Older coordinators send neither this nor `endedBy`. */
  title?: string
  endedBy?: string
  project: string
  owner: string | null
  ownerName?: string
  backend: string
  location: string
  cloudID: string
  /** What to pass to `explain`. */
  subject: { type: 'lease' | 'instance' | 'resource'; id: string }
  createdAt: string
  price: Price | null
}

/** A project's monthly cap and this month's usage. */
export interface CapView extends Money {
  project: string
  spent: number
}

export interface UsageRow {
  /** The UTC date; only in usage by day. */
  day?: string
  project: string
  /** `fleet:NAME` for the time that a fleet's machines had no lease; null for machines without an owner. */
  owner: string | null
  ownerName?: string
  /** Only in usage by a label: its value, or null for time without that label. */
  label?: string | null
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
