import type { GuardState } from '../direct/guard-files.ts'
import type { Identity } from '../removal/identity.ts'
import type { Power } from './record.ts'

/** A resource that is deleted with a member but is no member itself, such as a pod's claim or a container's volume. */
export interface Dependent {
  kind: string
  nativeId: string
  /** Those that the create did not ask for. */
  labels?: Readonly<Record<string, string>>
  annotations?: Readonly<Record<string, string>>
  /** Its users outside the group, such as `container backup`. */
  usedBy?: readonly string[]
  protection?: string | null
}

/** A member as a read or listing shows it. The provider contract's `FoundResource` explains the fields. */
export interface ReadMember {
  resource: Identity
  existence: 'exists' | 'going' | 'gone'
  labels?: Readonly<Record<string, string>> | null
  annotations?: Readonly<Record<string, string>>
  dependents?: readonly Dependent[]
  createdAt?: number | null
  attachedTo?: readonly string[]
  takesAlong?: readonly string[]
  leavesBehind?: readonly string[]
  outlivesMachine?: boolean
  protection?: string | null
  reportOnly?: string | null
  power?: Power
  guard?: GuardState
}
