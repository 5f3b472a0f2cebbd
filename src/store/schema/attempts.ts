/** The tables of create attempts and their removals. */
import type { Generated } from 'kysely'
import type { AttemptId, InstanceId, LeaseId, Ref, RemovalId, ScopeId } from '../../model/ids.ts'
import type { PowerHistory } from '../../model/keeping/record.ts'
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
  /** Written before the provider is called, so that after a crash "may exist" is distinct from "never requested". */
  called_at: number | null
  /** The calling replica. Once it is known to be dead, its call on a local provider cannot create a resource any more. */
  called_by: string | null
  deadline_at: number
  /** Read it with `attemptEndedAt`. */
  ended_at: number | null
  kind: string | null
  native_id: string | null
  immutable_id: string | null
  facts: string | null
  error: string | null
  /** The key that signed its tag; null if no signed tag was written. */
  mac_key: Generated<string | null>
  /** The time of the first of the consecutive lookups that found nothing, and their number. */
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
  /** When to look up a price; null once that is settled. */
  price_due_at: Generated<number | null>
  /**
   * The result of the last change to a backstop that destroys its machine; null: none was tried. `fixed`: it could not be postponed.
   * `off`: the machine was stopped, so it had none.
   */
  backstop: Generated<'moved' | 'fixed' | 'off' | null>
  /** When that backstop fires. */
  backstop_at: Generated<number | null>
  /** When its machine ended, by the provider's time if it gave one. Null if it still exists, or ended together with its instance. */
  machine_ended_at: Generated<number | null>
  /** JSON of `Requested`; null before the first call, or if an older version made it. */
  requested: Generated<string | null>
  /** What sweeps and removals saw of its machine as an orphan. */
  power: Generated<PowerHistory>
  /** JSON of `Discard`. */
  discard: Generated<string | null>
  /** JSON: the identity of its machine, once a sweep has verified that as an orphan. */
  orphan: Generated<string | null>
  /** When the backstop's loop next considers its machine; null: never. */
  watch_at: Generated<number | null>
  /** Set once, when a sweep in `approve` mode finds its machine orphaned. Its backstop is kept at or after this time. */
  review_until: Generated<number | null>
  /** When that loop first found a sign that keeps the machine. Null once the sign is lifted and the backstop restored. */
  kept_since: Generated<number | null>
  /** JSON: the native ids that its signs last named, by which `discard` finds the group. */
  kept_ids: Generated<string | null>
  /** A hash of the signs that the periodic listing last showed on its machine; null if it showed none. */
  listed_signs: Generated<string | null>
}
/** A machine that an attempt created and that no instance accounts for. Kept forever, because usage is computed from it. */
export interface OrphanChargesTable {
  scope: ScopeId
  immutable_id: string
  project: string
  /** Its price is that of the attempt. */
  attempt_id: AttemptId
  location: string
  native_id: string
  /** `provider/location/native-id` */
  target: string
  name: string
  owner: string | null
  started_at: number
  ended_at: number | null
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
  /** JSON list of the immutable ids whose deletion is verified, in order. */
  progress: string
  opened_at: number
  started_at: number | null
  accepted_at: number | null
  gone_at: number | null
  /** Failures in a row. */
  failures: number
  /** The time of the first failure. It is kept after a later success. */
  first_failed_at: number | null
  error: string | null
  failed_at: number | null
  retry_at: number | null
  held_by: string | null
  /** When it was first blocked since its last delete call; null if it has not been. */
  kept_since: Generated<number | null>
  /** Describes the last block or failure. Read it with `refusalOf`, which knows whether it still applies. */
  refusal: Generated<'protected' | 'blocked' | 'denied' | null>
  /** Verification polls since the delete call was accepted. */
  polls: number
  /** JSON of `RemovalEvidence`, written when the removal opens; null: an older version opened it. */
  evidence: string | null
  /** JSON list of ResourceIdentity: the members that the ordering sweep classified, before binding; null: no sweep ordered it. */
  planned: string | null
  /** JSON of `Baseline`, written with the identity where a group has several members. */
  baseline: string | null
  /** JSON of `Stopped`: why the removal needs manual review; null if it does not, or if `error` alone gives the reason. */
  stopped: string | null
  /** JSON list of `Acknowledged`: the absences that an operator acknowledged. */
  acknowledged: Generated<string>
  /** Consecutive quick retries of the current member, which do not count as failures. */
  tries: Generated<number>
  /** When a sweep first began it; null: none did. */
  begun_at: number | null
  /** When it last resumed after a drop or exhausted retries; null: never. Its evidence and the daily limit use this time. */
  continued_at: number | null
  /** When the removal was closed without verifying deletion. */
  closed_at: number | null
  closed_by: string | null
  closed_reason: string | null
  /** The row waits for its account's rate limit as long as `due_at` equals this time. */
  waits_until: Generated<number | null>
}
