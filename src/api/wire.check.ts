/**
 * Compile-time check that the Swarm controller's own views, converted by `wire`, equal their schemas. Nothing imports this file, and the
 * build excludes it.
 */
import { expectTypeOf } from 'expect-type'
import type { Static } from 'typebox'
import type * as wirePrune from '../prune/wire.ts'
import type { VolumeCoverage } from './schemas/prune-volumes.ts'
import type * as prune from './schemas/prune.ts'

expectTypeOf<Static<typeof prune.PruneStatus>>().branded.toEqualTypeOf<wirePrune.PruneStatusView>()
expectTypeOf<Static<typeof prune.Application>>().branded.toEqualTypeOf<wirePrune.ApplicationView>()
expectTypeOf<Static<typeof prune.SwarmPlace>>().branded.toEqualTypeOf<wirePrune.SwarmView>()
expectTypeOf<Static<typeof prune.Leftovers>>().branded.toEqualTypeOf<wirePrune.LeftoversView>()
expectTypeOf<Static<typeof prune.PlanAnswer>>().branded.toEqualTypeOf<wirePrune.PlanAnswerView>()
expectTypeOf<Static<typeof VolumeCoverage>>().branded.toEqualTypeOf<wirePrune.VolumeCoverageView>()
expectTypeOf<Static<typeof prune.Diff>>().branded.toEqualTypeOf<wirePrune.DiffView>()
expectTypeOf<Static<typeof prune.History>>().branded.toEqualTypeOf<wirePrune.HistoryView>()
expectTypeOf<Static<typeof prune.applied>>().branded.toEqualTypeOf<wirePrune.ApplyAnswerView>()
