/** The dependencies that all parts of the engine share. Created once, at startup. */
import type { AttemptRow } from '../store/attempts.ts'
import type { InstallationRow } from '../store/installation.ts'
import type { Store } from '../store/store.ts'
import type { Gap } from '../model/lease/limit-gaps.ts'
import type { DeclaredProject } from '../model/settings/declared.ts'
import type { AdmissionCaps } from '../model/lease/admission.ts'
import type { SweepSettings } from '../model/settings/sweep.ts'
import type { LimitPolicy } from '../model/sweep/limits.ts'
import type { Budgets } from './budget/budgets.ts'
import type { EngineQueue } from './budget/engine-queue.ts'
import type { Keyring } from './identity/keyring.ts'
import type { Meter } from './meter.ts'
import type { Signals } from './pipeline/signals.ts'
import type { UntimedProvider } from './backends/timing.ts'
import type { FloorProblem } from '../model/direct/floor.ts'

/** The part of a logger that the engine uses; telemetry is passed in, never imported. */
export interface Log {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

export const silentLog: Log = { debug() {}, info() {}, warn() {}, error() {} }

/** The leases under a new hold or freeze. */
export interface HeldLeases {
  leaseIDs: readonly string[]
  /** The id of a hold on a resource, which may be a member that no record names. */
  resourceHold?: string | undefined
}

export interface EngineContext {
  /** Set in direct mode, where boxes have a guard instead of a backstop. */
  direct?: true
  /** Only in direct mode: how long after a lease's expiry its guard ends the box, in ms. */
  guardGraceMs?: (leaseId: string) => number
  /** Only in direct mode: gives cloud machines and pods the deadlines that their holds and freezes ask for. */
  moveFloors?: (held?: HeldLeases) => Promise<FloorProblem[]>
  /** Only in direct mode: the deletion of a machine has shown that these credentials can write to the attempt's account. */
  onDeleteAccepted?: (attempt: AttemptRow) => void
  /** Only in direct mode: the data folder ends with its CI job. */
  isCi?: boolean
  store: Store
  /** Wrapped so that every call counts against its account's budget. */
  providers: ReadonlyMap<string, UntimedProvider>
  budgets: Budgets
  engineQueue: EngineQueue
  /** A provider's configured calls per second and account; null: no limit. */
  callsPerSecond(provider: string): number | null
  /** Read at startup. A fork requires a restart. */
  installation: Pick<InstallationRow, 'installation_id' | 'secret'>
  keyring: Keyring
  /** Names this process in locks. */
  replicaId: string
  log: Log
  meter: Meter
  signals: Signals
  /** The settings of a provider's sweeps, each with its origin. */
  sweepSettings(provider: string): SweepSettings
  /** How much sweeps may delete without approval (I8). */
  limits: LimitPolicy
  /** How many orphans a sweep may delete whatever their share. */
  orphanShareExempt: number
  /** How many leases and creates projects and owners may have. */
  caps: AdmissionCaps
  /** Names a lease that was requested without a slug. */
  newSlug: () => string
  /** Bars approving one's own plan. */
  fourEyes: boolean
  /** `applications`: this process does not work on leases. */
  work: 'all' | 'applications'
  /** The backends that only other replicas can serve, as `project/name`. */
  skipped?: () => readonly string[]
  /** Why each declared backend or fleet has not been applied. */
  unapplied?: ReadonlyMap<string, string>
  /** What the configuration declares, which the next start applies again. Backends and fleets are `backend PROJECT/NAME` and the like. */
  declared?: { entries: ReadonlySet<string>; projects: readonly DeclaredProject[] }
  /** The settings of this process that cannot take effect. */
  ineffective?: readonly Gap[]
  /** After a stall of this process, extends the idle deadlines that fell into it. Undefined if there was no stall. */
  catchUp(): Promise<void> | undefined
}

export const isSkipped = (
  { skipped }: Pick<EngineContext, 'skipped'>,
  { project, backend }: { project: string; backend: string },
): boolean => skipped?.().includes(`${project}/${backend}`) ?? false

export const missingProvider = (name: string): string =>
  `provider "${name}" is not loaded: name its package in providerPackages, and pass that file with --config; or upgrade Leasehold`

/** Throws if the database names a provider that this process has not loaded. */
export const providerOf = (context: EngineContext, name: string): UntimedProvider => {
  const provider = context.providers.get(name)
  if (!provider) throw new Error(missingProvider(name))
  return provider
}
