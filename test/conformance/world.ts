/** What a provider supplies to the conformance suite. */
import type { FoundResource, Provider, ResourceIdentity } from '../../src/providers/contract.ts'

export interface ConformanceWorld {
  provider: Provider
  config: Record<string, unknown>
  /** An unmanaged resource of the same kind: a forged identity for it, and whether it still exists. */
  stranger(): Promise<{ identity: ResourceIdentity; stands(): boolean | Promise<boolean> }>
  /** Identities of a live managed resource with one wrong field each, and a description of each. */
  lies(resource: ResourceIdentity, other: ResourceIdentity): [string, ResourceIdentity][]
  /** Ends the resource by other hands, leaving whatever the provider has of its own. */
  kill(resource: ResourceIdentity): Promise<void>
  /** How many owner resources stand that carry the ref, counted without the provider. */
  count(ref: string): Promise<number>
  /** The provider's published state table: its word for a state, and what it can mean. */
  states: Readonly<Record<string, FoundResource['existence'] | readonly FoundResource['existence'][]>>
  /** Something that carries all tags of the resource and that no attempt made; its native id. */
  copy(resource: ResourceIdentity): Promise<string>
  /** Something that carries a ref tag of this text, whatever it is; its native id. */
  tagged(ref: string): Promise<string>
  /** Makes a listing of the owner's kind fail in the first location, and returns a function that undoes this. */
  breakListing(): Promise<() => Promise<void>>
  /** Makes the account, or the location, of everything answer that it is not there itself; and returns a function that undoes this. */
  loseAccount(): Promise<() => Promise<void>>
  /** Changes something of a resource that its version tells; only where reads show one. */
  touch?(resource: ResourceIdentity): Promise<void>
  /** Leaves something in a living resource as a holder would: more than one thing, where it has several kinds. Only with `wipes`. */
  leave?(resource: ResourceIdentity): Promise<void>
  /** Makes the tags of a resource unreadable; only where a provider's can be. */
  hideTags?(resource: ResourceIdentity): Promise<void>
  dispose(): Promise<void>
}

export interface ConformanceTraits {
  /** The world has `hideTags`. */
  tagsCanHide?: boolean
  /** Reads show a version; the world has `touch`. */
  versions?: boolean
  /** The world has `leave`, and leftovers can be deleted with verification. */
  wipes?: boolean
  /** Kinds without a `fixedAttemptToken`. The owner must take them along, which is how the engine comes to record them. */
  tokenless?: readonly string[]
  /** Kinds that are attached to nothing. */
  unattached?: readonly string[]
}
