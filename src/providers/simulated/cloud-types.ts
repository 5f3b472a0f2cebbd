/** The interface of the simulated cloud. `cloud.ts` implements it. */
import type { Database } from './database.ts'
import type { Fault, FaultSpec } from './faults.ts'
import type { OnEnd, Resource, Row } from './resource.ts'
import type { Kind } from './words.ts'

export interface LaunchSpec {
  kind: Kind
  location: string
  name: string
  /** null: they will not be readable. */
  tags: Record<string, string> | null
  /** Immutable. A machine's token makes its launch idempotent. */
  token?: string | null
  /** ms from now until it exists, until a machine runs, until a listing shows it. */
  delayMs?: number
  startMs?: number
  invisibleMs?: number
  /** ms from now until the machine ends by itself; null: never. */
  lifetimeMs?: number | null
  atDeadline?: Row['at_deadline']
  /** How long it is still listed after its end, ms. */
  lingerMs?: number
}

export interface Attach {
  member: string
  target: string
  onEnd: OnEnd
}

export type Ending =
  | { kind: 'absent' }
  /** The version differs from the requested one, so nothing was done. */
  | { kind: 'changed'; version: number }
  | { kind: 'blocked'; by: string }
  /** The deletion is in progress. */
  | { kind: 'accepted'; requestId: string }
  | { kind: 'ended'; requestId: string }

/** A resource that is attached to or from a listed one. */
export interface Neighbour {
  onEnd: OnEnd
  /** `under`: the listed one is attached to it; `above`: it is attached to the listed one. */
  side: 'under' | 'above'
  id: string
  kind: Kind
  ref: string | null
  token: string | null
}

export interface ListQuery {
  location: string
  kind: Kind
  /** Only resources after this sequence number. */
  after: number
  size: number
  /** Only those that came into being before now - this, ms. */
  olderThanMs: number
  /** `tagged`: all that may carry a ref tag; `ref`: all that may carry this one. What has unreadable tags may carry any. */
  filter: 'tagged' | { ref: string; token?: string }
}
export interface Listed {
  deadlineAt?: number | null
  endedAt?: number | null
  isProtected?: boolean
  resource: Resource
  seq: number
  neighbours: Neighbour[]
}

export interface Cloud {
  readonly path: string
  readonly database: Database
  account(): string
  /** Machine and members in one call, idempotent by the machine's token. */
  launch(
    specs: readonly LaunchSpec[],
    attach?: readonly { member: number; target: number; onEnd: OnEnd }[],
  ): { resources: Resource[]; repeated: boolean }
  /** The existing resource with this token. `used`: there was one, and it is gone. */
  byToken(token: string): Resource | 'used' | 'coming' | null
  get(id: string): Resource | null
  /** With what is attached to it, and what it is attached to. */
  look(id: string): Listed | null
  list(query: ListQuery): { listed: Listed[]; more: boolean }
  /** Everything, also without tags and also what listings don't show yet. */
  all(): Resource[]
  locations(): string[]
  /** Creates a copy with a new id and the same tags, but without the immutable token. @throws NotFoundError */
  copy(id: string): Resource
  /** @param how.spot the cloud itself reclaims the resource, and reports that for an hour */
  end(id: string, how?: { delayMs?: number; durationMs?: number; version?: string; spot?: boolean }): Ending
  /** Why the cloud itself ended a machine; null if it did not. */
  endReason(id: string): string | null
  /** A request id for a deletion that is accepted and never happens. */
  requestId(): string
  attach(edge: Attach): void
  setTags(id: string, tags: Record<string, string> | null): void
  /** Writes these labels and leaves every other tag as it is, in one step. @throws NotFoundError */
  addTags(id: string, labels: Record<string, string>): void
  /** Moves the deadline; false if the machine has ended. */
  rearm(id: string, lifetimeMs: number): boolean
  stop(id: string): void
  /** Starts a stopped machine. A deadline that has passed meanwhile ends it 15 minutes later. */
  start(id: string): void
  detach(member: string): void
  /** Deletion protection refuses delete calls. It stops neither a cascade nor the machine's deadline. */
  setProtection(id: string, protection: 'on' | 'off'): void
  /** A holder leaves something on a machine that runs. @throws NotFoundError */
  leave(id: string, item: string): void
  /** What holders left on it. */
  contents(id: string): string[]
  /** Deletes those contents. False if the machine is not running. */
  wipe(id: string): boolean
  addFault(fault: FaultSpec): Fault
  faults(): Fault[]
  clearFaults(): number
  close(): void
}
