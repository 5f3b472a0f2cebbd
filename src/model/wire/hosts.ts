export const hostStates = ['allocating', 'available', 'in-use', 'releasing', 'released', 'failed'] as const

/** A dedicated host that Leasehold allocated. */
export interface HostView {
  /** The id of its instance record, for `explain`, `receipt` and holds. */
  id: string
  cloudID: string | null
  project: string
  backend: string
  type: string
  zone: string
  state: (typeof hostStates)[number]
  createdAt: string
  /** The end of its minimum allocation period. */
  releasableAt: string
  /** When it will be released automatically; null if it will not, and `detail` says why. */
  releaseAt: string | null
  detail: string | null
}
