/** A resource as a provider lists it. `ListedResource` of the provider contract fits this type. */

import type { ReadMember } from '../keeping/member.ts'
import type { Identity } from '../removal/identity.ts'

export interface ObservedResource extends ReadMember {
  resource: Identity & { facts?: Readonly<Record<string, string>> }
  /** Null: absent or unreadable. */
  tags: { ref: string | null; installation: string | null; attempt: string | null; mac: string | null }
  fixedAttemptToken: string | null
  providerState: string
  name: string
  createdAt: number | null
  /** Null: unreadable, which is not the same as none. */
  labels: Readonly<Record<string, string>> | null
  /** Native ids. */
  attachedTo: readonly string[]
  /** Why the provider forbids deleting the resource in this shape. */
  reportOnly: string | null
  /** Native ids of what the provider deletes with it. */
  takesAlong?: readonly string[]
  launchedAt?: number | null
  attachedAt?: number | null
  /** When its newest backstop fires, in ms. */
  backstopAt?: number | undefined
  choice?: Readonly<Record<string, string>>
}
