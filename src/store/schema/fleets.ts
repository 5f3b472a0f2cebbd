/** The tables of fleets and compacted instances; see `index.ts`. */
import type { Generated } from 'kysely'
import type { InstanceId, LeaseId, Ref } from '../../model/ids.ts'
import type { LeaseState } from '../../model/wire/index.ts'
import type { Due } from './due.ts'

/** A warm pool on one backend. `id` is `project/name`. */
export interface FleetsTable extends Due {
  id: string
  project: string
  name: string
  backend: string
  /** The target number of ready, unleased boxes. */
  size: number
  /** The TTL that each box must still support. A box with less lifetime left is replaced. */
  ttl_seconds: number
  /** JSON: the labels of the boxes, not of their leases. */
  labels: string
  created_by: string
  created_at: number
  /** When an operator last changed the fleet. */
  changed_at: number
  /** Paused by an operator: no boxes are created or replaced. */
  paused_at: number | null
  /** Suspended by the churn breaker, until a trial box works or an operator resumes or scales the fleet. */
  held_at: number | null
  held_why: string | null
  /** When it last created a trial box while suspended, or resumed by itself. */
  retried_at: Generated<number | null>
  /** The fleet is draining: idle boxes are deleted, and none are created. */
  deleted_at: number | null
  /** JSON: a `MachineSpec`; null: the backend's default. */
  machine: Generated<string | null>
  /** Null: that of its backend. */
  setup: Generated<string | null>
}
/** The permanent summary of a compacted instance and its lease. */
export interface CompactedTable {
  ref: Ref
  project: string
  instance_id: InstanceId
  lease_id: LeaseId | null
  /** The lease's slug, or the instance's name. */
  slug: string
  owner: string | null
  provider: string
  backend: string
  lease_state: LeaseState | null
  created_at: number
  ended_at: number
  compacted_at: number
}
