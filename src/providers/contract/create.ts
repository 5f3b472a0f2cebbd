/** Creating a box. */
import type { MovingLabels } from '../../model/direct/labels.ts'
import type { InstallationId, LeaseId, Ref } from '../../model/ids.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { Services } from '../../model/provision/services.ts'
import type { Setup } from '../../model/provision/setup.ts'
import type { BootFailure, CallContext, Config, Rated, ResourceIdentity } from './resource.ts'

export interface CreateRequest {
  /** Write `ref`, `installation`, `attemptToken` and `mac` as tags on every resource, in the request that creates it. */
  ref: Ref
  installation: InstallationId
  attemptNumber: number
  /** The idempotency key: the same token must never create a second resource. */
  attemptToken: string
  /** The signed tag; null: write none. It is not a secret. */
  mac: string | null
  leaseId: LeaseId | null
  /** The lease's slug or the instance's name. */
  name: string
  project: string
  location: string
  /** What the lease or fleet asked for, already checked against `machineChoices`. */
  machine: MachineSpec
  /** The `choice` of this attempt's placement; empty without `placements`. */
  choice: Record<string, string>
  labels: Record<string, string>
  /** Variables to set inside the box. Keep them out of listings, process tables and logs. Empty for `ssh` and `exec` providers. */
  secretEnvironment: Record<string, string>
  /** For an `ssh` provider. The keys are in OpenSSH format, and the same on every call of an attempt. */
  ssh?: {
    hostKey: { publicKey: string; privateKey: string }
    /** The holder's public key. Null for a fleet's box, which gets one through `grant`. */
    authorizedKey: string | null
  }
  /** For a provider that `runsSetup`: run `program` with /bin/sh, as root if possible. The box is ready without waiting for it. */
  setup?: Setup
  /** Only if `machineChoices` has `serviceImages`. The box is ready once they are. */
  services?: Services
  /** Allocate a dedicated host of the `type` in the `zone` of `choice`, instead of a box. It is `ready` at once. */
  isHost?: true
  /** The backstop: the box ends itself this long after its creation, even if no coordinator is left. */
  maximumLifetimeSeconds: number
  /** Makes it a direct box, whose guard replaces the backstop. Never set for a brokered box. */
  direct?: DirectRequest
  config: Config
}

export interface DirectRequest {
  /** The guard script to run in the box. */
  guard: string
  /** The time on the clock that the labels were made with. The guard counts from it. */
  nowMs: number
  /** A watcher deletes the box after its expiry, so a time limit that cannot be moved should only stop it. */
  isWatched?: boolean
  /** What `relabel` will write if the create is quick. A provider may start the guard with these, and then skip that write. */
  readyLabels?: MovingLabels
}

export interface PrepareContext extends CallContext {
  /** Shown to the user who waits for the lease. The part before the first ": " names the step. */
  progress: (text: string) => void
  services?: Services
}

/** `failed` fails the lease with this code. */
export type PrepareOutcome = { kind: 'ready' } | { kind: 'failed'; code: string; message: string }

export interface CreateContext extends CallContext {
  /**
   * Await this for each companion (a key pair, an address) as soon as its id is known. The engine stores the id as proof of ownership,
   * and deletes the companion if the attempt never completes. Do not delete it yourself.
   */
  record?: (member: ResourceIdentity) => Promise<void>
}

export type CreateOutcome = Rated &
  (
    | /** `resource` is the owner. Unless it is `ready`, the engine reads it until it is, and polls `operation` if there is one. */
      { kind: 'created'; resource: ResourceIdentity; ready: boolean; operation?: string }
    /**
     * The response proves that this call created nothing but the companions it recorded. Set `tryElsewhere` if another placement may
     * succeed, as after a capacity or regional quota error. Set `lacksAddress` if the quota is that of public addresses, and
     * `isOutage` after a server error or a lost connection, so that the next placement waits.
     */
    | { kind: 'rejected'; code: string; message: string; tryElsewhere?: true; lacksAddress?: true; isOutage?: true }
    /** The owner may or may not exist. */
    | { kind: 'uncertain'; message: string; resource: ResourceIdentity | null }
  )

/** The state of a long-running create or delete. `tryElsewhere` is short for that `code` with `retry: 'elsewhere'`. */
export type OperationOutcome = Rated &
  (
    | { kind: 'running' | 'done' }
    | ({ kind: 'failed'; tryElsewhere?: 'capacity' | 'quota' } & BootFailure)
    | { kind: 'unknown'; error: string }
  )

/** For machines that run only on a host that was allocated beforehand. A host is created, read and removed like any other resource. */
export interface DedicatedHosts {
  kind: string
  /** How long a host must stay allocated. */
  minimumSeconds: number
  isNeeded(machine: MachineSpec, config: Config): boolean
  /** The location of a new host, or why the backend cannot allocate it. */
  locate(type: string, zone: string, config: Config): { location: string } | { refused: string }
}
