/** Reading and listing. A failed or partial read is always reported as such, never as an empty result. */
import type { Ref, ScopeId } from '../../model/ids.ts'
import type { BootFailure, Contradiction, FoundResource, Rated, ResourceIdentity } from './resource.ts'

export interface Unauthenticated {
  /** The service rejected the credentials, or there are none. `backend test` then stops waiting. */
  isUnauthenticated?: true
}

export type ScopeOutcome = Rated &
  /** `advice` is added to the error if this is not the account of the backend. */
  (
    | { kind: 'known'; scope: ScopeId; description: string; advice?: string }
    /** Set `missing` to a failure code if the service says that the account does not exist. New leases then fail instead of waiting. */
    | ({ kind: 'unknown'; error: string; missing?: string } & Unauthenticated)
  )

export type FindOutcome = Rated &
  (
    | { kind: 'complete'; found: FoundResource[]; contradictions: Contradiction[] }
    /** Proves no absence. If only the tags of some resources could not be read, name those in `unreadable` and give the rest in `found`. */
    | { kind: 'incomplete'; why: string; unreadable?: readonly string[]; found?: FoundResource[] }
  )

export type ReadOutcome = Rated &
  (
    | { kind: 'present'; found: FoundResource; contradictions: Contradiction[] }
    /** An exact not-found for the immutable id; `proof` says how it is known. A missing account or location is `unknown` instead. */
    | {
        kind: 'absent'
        proof: string
        contradictions: Contradiction[]
        /**
         * The service still lists the resource as terminated. `reason` is set only if the service itself ended it, as with spot.
         * `boot` applies if the box never became ready. `at` is when its billing ended, in ms, if the service reports that.
         */
        terminated?: { reason: string | null; boot?: BootFailure; at?: number }
        /** The service has hidden the resource instead of deleting it, and no call can do more. Only for a box that is one resource. */
        isHidden?: true
      }
    /** What exists does not match the identity. `isOriginalGone`: another immutable id has the name, and resources cannot be renamed. */
    | { kind: 'replaced'; why: string; isOriginalGone?: boolean }
    /** `denied` names the missing permission, if that is the cause. */
    | ({ kind: 'unknown'; error: string; denied?: string } & Unauthenticated)
  )

/** Identifies a group: the resources that one attempt created. */
export interface InspectRequest {
  ref: Ref
  location: string
  attemptToken: string
  /** The members that the attempt recorded or a sweep saw. */
  known: readonly ResourceIdentity[]
  /** The kinds of the companions that the attempt recorded, if its create is known to have reached the machine. */
  recordedKinds?: readonly string[] | undefined
}

export type InspectOutcome = Rated &
  (
    | /** Every member that exists, with its labels and attachments. */
      { kind: 'complete'; members: FoundResource[] }
    | { kind: 'incomplete'; why: string; denied?: string }
  )

/** A resource in a listing. List everything with a ref tag, even a malformed one. */
export interface ListedResource extends FoundResource {
  name: string
  /** In ms; null if the service does not report it. */
  createdAt: number | null
  labels: Record<string, string> | null
  attachedTo: string[]
  reportOnly: string | null
  /** Of a machine: what `price` needs to know, such as its `type`. */
  choice?: Record<string, string>
}

/** How completely one kind was listed in one location. Only `complete` is evidence of absence. */
export interface Coverage extends Rated, Unauthenticated {
  location: string
  kind: string
  state: { kind: 'complete' } | { kind: 'partial'; why: string } | { kind: 'denied'; permission: string }
  pages: number
}

export type ListingItem =
  | { type: 'page'; location: string; kind: string; resources: ListedResource[] }
  | { type: 'coverage'; coverage: Coverage }
  | { type: 'contradiction'; contradiction: Contradiction }
  /** Optional: resources with the label `leasehold=true` and no ref tag. They are only reported. `error`: some may be missing. */
  | { type: 'unreferenced'; resources: ListedResource[]; error?: string }
