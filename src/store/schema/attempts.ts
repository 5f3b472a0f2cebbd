/** The tables of create attempts and their removals. */
import type { Generated } from 'kysely'
import type { AttemptId, InstanceId, LeaseId, Ref, RemovalId, ScopeId } from '../../model/ids.ts'
import type { RemovalState } from '../../model/removal/state.ts'
import type { Due } from './due.ts'

export interface AttemptsTable {
  id: AttemptId
  ref: Ref
  instance_id: InstanceId
  number: number
  token: string
  project: string
  backend: string
  scope: ScopeId
  location: string
  outcome: 'open' | 'bound' | 'absent' | 'abandoned'
  opened_at: number
  /** Written before the provider is called: after a crash it tells "may exist" from "was never asked for". */
  called_at: number | null
  /** The replica that called: once it is known to be dead, its call can't surface any more on this machine. */
  called_by: string | null
  deadline_at: number
  ended_at: number | null
  kind: string | null
  native_id: string | null
  immutable_id: string | null
  facts: string | null
  error: string | null
  /** The key that signed its tag; null if no signed tag was written. */
  mac_key: Generated<string | null>
  /** Looks that found nothing, in a row, and the first of them. */
  absent_since: number | null
  absent_count: Generated<number>
  /** JSON: the `choice` of its placement; null before the first call. */
  choice: Generated<string | null>
  /** The code of a rejection after which another placement may succeed. */
  rejection: Generated<string | null>
  /** Create calls after the first. */
  repeats: Generated<number>
  /** JSON: the companions recorded at creation. */
  members: Generated<string | null>
  /** The provider's handle for a create that is still running. */
  operation: Generated<string | null>
  /** JSON: the SSH access, stored when the box is ready. */
  access: Generated<string | null>
  /** The native id of the dedicated host that it was placed on. */
  host: Generated<string | null>
  /** The machine's hourly price in millionths of the currency; null: unknown. */
  price_micros: Generated<number | null>
  price_currency: Generated<string | null>
  price_source: Generated<'cloud' | 'table' | null>
  /** When to look for a price; null once that is settled. */
  price_due_at: Generated<number | null>
}
export interface RemovalsTable extends Due {
  /** The provider's handle for the delete that it accepted last. */
  operation: Generated<string | null>
  id: RemovalId
  version: number
  /** The attempt whose resource is deleted. It has the recorded identity. */
  attempt_id: AttemptId
  instance_id: InstanceId
  lease_id: LeaseId | null
  project: string
  backend: string
  provider: string
  ref: Ref
  name: string
  scope: ScopeId
  location: string
  /** Why it was ordered: `released`, `expired`, `create-failed`, `create-cancelled`, … */
  cause: string
  state: RemovalState
  /** JSON list of ResourceIdentity, bound before the first deletion; null while preparing. */
  identity: string | null
  /** JSON list of immutable ids whose removal is proved, in order. */
  progress: string
  opened_at: number
  started_at: number | null
  accepted_at: number | null
  gone_at: number | null
  /** Failures in a row. */
  failures: number
  /** The first of all its failures; stays when a later try goes well. */
  first_failed_at: number | null
  error: string | null
  failed_at: number | null
  retry_at: number | null
  held_by: string | null
  /** Polls for proof since the request was accepted. */
  polls: number
  /** JSON of `RemovalEvidence`, written when it is opened; null: a version without it opened it. */
  evidence: string | null
  /** JSON list of ResourceIdentity: what the sweep that ordered it judged, before anything is bound; null: none did. */
  planned: string | null
  /** JSON of `Baseline`, written with the identity where a group has several members. */
  baseline: string | null
  /** JSON of `Stopped`: why it waits for a person; null: it does not, or its error alone says why. */
  stopped: string | null
  /** JSON list of `Acknowledged`: absences that a person answers for. */
  acknowledged: Generated<string>
  /** Consecutive quick retries of the current member, which do not count as failures. */
  tries: Generated<number>
  /** When a sweep first began it; null: none did. */
  begun_at: number | null
  /** When it was last gone on with after it had been dropped or given up: its ground is of then, and a day's limit counts it then; null: never. */
  continued_at: number | null
  /** A person said that nothing more is to be done about it. */
  closed_at: number | null
  closed_by: string | null
  closed_reason: string | null
  /** It waits for its account's rate while it is due at this very moment. */
  waits_until: Generated<number | null>
}
