/** What every part of the loop works with. */
import type { Log } from '../../engine/context.ts'
import type { EngineCalls } from '../../providers/swarm/index.ts'
import type { Store } from '../../store/store.ts'
import type { Identity } from '../controller/identity.ts'
import type { GitLimits } from '../git/run.ts'
import type { ReachOptions } from '../volumes/reach.ts'
import type { AppSetLocation } from './options.ts'
import type { Pruning } from '../sweep/context.ts'

export interface LoopTime {
  /** ms of a clock that only goes forward; never the store's, never the wall's (I4). */
  monotonic(): number
  /** Resolves after that many ms, or at once when the signal ends. */
  pause(ms: number, signal: AbortSignal): Promise<void>
}

export interface LoopOptions {
  store: Store
  log: Log
  /** Names this process in the database's locks. */
  replicaId: string
  controllerId: string
  appSet: AppSetLocation
  /** ms between two readings of the app set. */
  intervalMs: number
  /** By name; `''`: the one that is meant where none is named. */
  swarms: ReadonlyMap<string, EngineCalls>
  /** Swarms that may leave the settings with releases on them, by cluster id or former name. Missing: none. */
  abandon?: readonly string[]
  /** Missing: volumes are reached on the manager's own node only. */
  reach?: ReachOptions
  /** A folder of this process alone. */
  cache: string
  /** The text of the file of credentials; null: there is none. */
  credentials: string | null
  environment: Readonly<Record<string, string | undefined>>
  time: LoopTime
  gitLimits?: GitLimits
  /** Missing: the defaults, with the controller's opt-ins off. */
  pruning?: Pruning
}

export interface LoopContext {
  store: Store
  log: Log
  replicaId: string
  controllerId: string
  identity: Identity
  time: LoopTime
  /** Ends with the process. */
  signal: AbortSignal
}
