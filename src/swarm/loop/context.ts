/** The options and context that all parts of the loop share. */
import type { Agent } from 'node:http'
import type { Log } from '../../engine/context.ts'
import type { EngineCalls } from '../docker/index.ts'
import type { Store } from '../../store/store.ts'
import type { Logins } from '../../lib/docker/logins.ts'
import type { Identity } from '../controller/identity.ts'
import type { openRepository } from '../git/repository.ts'
import type { LimitPolicy } from '../../model/sweep/limits.ts'

export interface LoopTime {
  /** A monotonic clock in ms; never the store's clock or the wall clock (I4). */
  monotonic(): number
  /** Resolves after that many ms, or at once when the signal aborts. */
  pause(ms: number, signal: AbortSignal): Promise<void>
}

export interface LoopOptions {
  store: Store
  log: Log
  /** Names this process in the database's locks. */
  replicaId: string
  controllerId: string
  appSet: AppSetLocation
  /** How often the app set is read. */
  intervalMs: number
  /** By name; `''` for the default Swarm. */
  swarms: ReadonlyMap<string, EngineCalls>
  /** Swarms that may be removed from the settings while they have releases, by cluster id or former name. */
  abandon?: readonly string[]
  /** Missing: volumes are reached on the manager's own node only. */
  reach?: ReachOptions
  /** A folder that only this process uses. */
  cache: string
  /** The content of the credentials file; null if there is none. */
  credentials: string | null
  /** The pinned host keys of SSH remotes. */
  knownHostsFile?: string | undefined
  /** The age key for SOPS files. */
  ageKeyFile?: string | undefined
  /** Without it the push webhook is off. */
  webhookSecret?: string | undefined
  environment: Readonly<Record<string, string | undefined>>
  time: LoopTime
  /** For chart downloads. Without it, no proxy is used. */
  httpsAgent?: Agent
  /** Replaces git, for tests that poll many times. */
  openRepository?: typeof openRepository
  /** Registry credentials for an application's `registryAuth`. If absent, no registry is consulted. */
  logins?: ((secret: string | undefined) => Logins) | undefined
  /** Missing: the defaults, with the controller's opt-ins off. */
  pruning?: Pruning
}

export interface LoopContext extends Pick<LoopOptions, 'store' | 'log' | 'replicaId' | 'controllerId' | 'time' | 'logins'> {
  identity: Identity
  /** Aborts when the process stops. */
  signal: AbortSignal
}

export interface Pruning {
  /** Whether to prune applications that left the app set or moved to another Swarm. */
  prune: boolean
  pruneVolumes: boolean
  /** How long the quarantine lasts, and then how long services stay at zero before anything is deleted. */
  graceMs: number
  /** How long volumes outlive their release. If it is missing, `volumeGraceOf` chooses. */
  volumeGraceMs?: number
  limits: LimitPolicy
  /** The controller's own stack. Null: detected from the container that it runs in, if any. */
  ownStack: string | null
}

export interface ReachOptions {
  /** Any image with Node.js; null: no job is run. */
  image: string | null
  /** The names are only for display: each Engine is asked for its node id. */
  engines: ReadonlyMap<string, EngineCalls>
}

export type AppSetLocation =
  /** One mounted or manually written file. It must be readable at startup. */
  | { mode: 'file'; path: string }
  /** A folder that another process publishes to. */
  | { mode: 'folder'; folder: string; path: string }
  | { mode: 'git'; url: string; revision: string; path: string }
