/** The types of prune status. Times are in ms. */
import type * as api from '../../model/wire/prune.ts'
import type { Internal } from '../wire.ts'

export type PruneItemView = Internal<api.PruneItemView>
export type PruneSweepView = Internal<api.PruneSweepView>
