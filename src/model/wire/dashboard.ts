/** Browser sessions, and the figures of the dashboard's charts. */

/** A reader can change nothing. */
export type Role = 'reader' | 'user' | 'operator' | 'approver' | 'admin'

export interface SessionView {
  name: string
  role: Role
  project: string | null
  /** The owner of the caller's leases, if that is not `name`, as after single sign-on. */
  owner?: string
}

/** One hour. */
export interface ActivityView {
  from: string
  leasesCreated: number
  deletions: number
  /** From the order to delete until its verification; null without deletions. */
  meanDeletionSeconds: number | null
  longestDeletionSeconds: number | null
}
