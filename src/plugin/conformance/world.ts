/** What a provider supplies to the conformance suite. */
import type { FoundResource, Provider, ResourceIdentity } from '../../providers/contract.ts'

export interface ConformanceWorld {
  provider: Provider
  config: Record<string, unknown>
  /** An unmanaged resource of the same kind: a forged identity for it, and whether it still exists. */
  unmanaged(): Promise<{ identity: ResourceIdentity; exists(): boolean | Promise<boolean> }>
  /** Identities of a live managed resource with one wrong field each, and a description of each. */
  lies(resource: ResourceIdentity, other: ResourceIdentity): [string, ResourceIdentity][]
  /** Ends the resource without the provider, and leaves its companions. */
  kill(resource: ResourceIdentity): Promise<void>
  /** How many live owner resources have this ref, counted without the provider. */
  count(ref: string): Promise<number>
  /** Set if direct boxes cannot end themselves, and reads say so. */
  guard?: 'unarmed'
  /** Each native state, and what it can mean. */
  states: Readonly<Record<string, FoundResource['existence'] | readonly FoundResource['existence'][]>>
  /** Creates a copy with all the resource's tags, and returns its native id. */
  copy(resource: ResourceIdentity): Promise<string>
  /** Creates a resource with this text as its ref tag, and returns its native id. */
  tagged(ref: string): Promise<string>
  /** Makes a listing of the owner's kind fail in the first location, and returns a function that undoes this. */
  breakListing(): Promise<() => Promise<void>>
  /** Makes the account or location unavailable, and returns a function that undoes this. */
  loseAccount(): Promise<() => Promise<void>>
  /** Changes a resource, and so its version. Only with `versions`. */
  touch?(resource: ResourceIdentity): Promise<void>
  /** Leaves files or processes in a box, as a holder would. Only with `wipes`. */
  leave?(resource: ResourceIdentity): Promise<void>
  /** Makes the tags of a resource unreadable. Only with `tagsCanHide`. */
  hideTags?(resource: ResourceIdentity): Promise<void>
  /** Makes the next request to the service fail with a server error, and the later ones succeed. Only with `retriesReads`. */
  failOnce?(): void
  dispose(): Promise<void>
}

export interface ConformanceTraits {
  /** False for a provider without `relabel`. */
  direct?: boolean
  /** The world has `hideTags`. */
  tagsCanHide?: boolean
  /** Reads show a version; the world has `touch`. */
  versions?: boolean
  /** The world has `leave`, and leftovers can be deleted with verification. */
  wipes?: boolean
  /** The provider has the settings `tags` and `ownerTag`. */
  tags?: boolean
  /** The world has `failOnce`. */
  retriesReads?: boolean
  /** Kinds without a `fixedAttemptToken`. The owner must take them along, which is how the engine comes to record them. */
  tokenless?: readonly string[]
  /** Kinds that are attached to nothing. */
  unattached?: readonly string[]
}
