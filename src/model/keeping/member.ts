import type { Identity } from '../removal/identity.ts'
import type { Power } from './record.ts'

/** A member as a read or listing shows it. The provider contract's `FoundResource` explains the fields. */
export interface ReadMember {
  resource: Identity
  existence: 'exists' | 'going' | 'gone'
  labels?: Readonly<Record<string, string>> | null
  createdAt?: number | null
  attachedTo?: readonly string[]
  takesAlong?: readonly string[]
  leavesBehind?: readonly string[]
  outlivesMachine?: boolean
  protection?: string | null
  reportOnly?: string | null
  power?: Power
}
