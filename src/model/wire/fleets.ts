/** API types for fleets. */
import type { MachineSpec } from '../provision/machine.ts'

export interface FleetView {
  name: string
  project: string
  backend: string
  /** held: stopped by the churn breaker until it is resumed or scaled; draining: deleted, with boxes remaining. */
  state: 'running' | 'paused' | 'held' | 'draining'
  /** The desired number of ready boxes. */
  size: number
  ready: number
  /** Boxes that are being created or wiped, or were not checked recently. */
  coming: number
  /** Boxes that are leased, or were retained on release. */
  taken: number
  ending: number
  /** Boxes that are neither leased nor counted, because of a database stop, a hold or a contradiction. */
  setAside: number
  setAsideWhy: string | null
  ttlSeconds: number
  labels: Record<string, string>
  machine: MachineSpec
  /** Null: that of its backend. */
  setup: string | null
  createdBy: string
  createdAt: string
  changedAt: string
  pausedAt: string | null
  heldAt: string | null
  heldWhy: string | null
  deletedAt: string | null
}
