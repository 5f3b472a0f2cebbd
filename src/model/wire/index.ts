/**
 * The types of API responses and `--json` output. Times are ISO 8601 UTC with milliseconds. Absent, null and empty differ: a field that
 * does not apply yet is null, and only an optional field is ever omitted.
 *
 * `scripts/wire-types.ts` generates the other files of this folder, except `handwritten.ts` and `runs.ts`, from the API's schemas.
 */
import type { Start } from '../lease/stopped.ts'
import type { Role } from './dashboard.ts'
import type { Capped, LeaseState, LeaseView } from './leases.ts'

export type * from './cost.ts'
export type * from './dashboard.ts'
export type * from './fleets.ts'
export type * from './forecast.ts'
export type * from './handwritten.ts'
export type * from './installation.ts'
export type * from './leases.ts'
export type * from './notifications.ts'
export type * from './status.ts'
export type * from './sweeps.ts'
export type * from './views.ts'

/** Any response that has a lease. */
export interface LeaseAnswer {
  lease: LeaseView
  /** Only in the response to a create. It can read, renew and release this lease, and nothing else. */
  leaseToken?: string
  /** Warnings, such as caps that were applied; absent if there are none. */
  warnings?: string[]
  /** The warnings about caps, as data. */
  capped?: Capped[]
  /** The warning that the reused box was started again, as data. */
  started?: (Start & { warning: string }) | undefined
  /** The request's `reuse` named this existing lease. */
  reused?: boolean
}

/** The page size of the API's lists. */
export const defaultLimit = 100

export const leaseStates: readonly LeaseState[] = ['provisioning', 'active', 'released', 'expired', 'failed']
export const roles: readonly Role[] = ['reader', 'user', 'operator', 'approver', 'admin']
