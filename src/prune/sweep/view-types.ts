/** The types of prune status. Times are in ms. */
import type { ForecastView } from '../../model/wire/forecast.ts'
import type { Emptied } from '../../model/prune/sweep/emptied.ts'
import type { GateHold } from '../../model/prune/sweep/gate.ts'
import type { PruneRule, PruneState, UnitObject } from '../../model/prune/sweep/unit.ts'

/** One release, or what one release dropped. */
export interface PruneItemView {
  target: string
  release: string
  application: string | null
  /** Null if it is not to be deleted. */
  rule: PruneRule | null
  /** `reported`: it would be deleted if pruning were enabled. `waiting`: for an approval, a hold, an apply or its turn. */
  stage: 'spared' | 'reported' | 'quarantine' | 'waiting' | PruneState
  why: string
  /** When its next step is expected; null if that does not depend on time. */
  nextAt: number | null
  /** As of the sweep. Missing once its removal has ended, and while it is not to be deleted. */
  forecast?: ForecastView
  objects: readonly (UnitObject & { gone: boolean })[]
  /** The volumes to delete with it, including their data. */
  volumes: readonly string[]
  notes: readonly string[]
  proof: readonly string[]
  finding: string | null
  removal: string | null
}

/** The newest sweep of one Swarm. */
export interface PruneSweepView extends Emptied {
  swarm: string
  clusterId: string
  sweptAt: number
  /** The controller's own opt-in. */
  mode: 'report' | 'delete'
  /** `unknown`: the Swarm could not be read. */
  gate: 'open' | 'needs-approval' | 'held' | 'unknown'
  why: string
  heldBy: readonly GateHold[]
  /** The plan that needs approval. */
  plan: { id: string; why: string; command: string } | null
  items: readonly PruneItemView[]
}
