/** Compile-time checks of the sweep's input types. Nothing imports this file, and the build excludes it. */
import { expectTypeOf } from 'expect-type'
import type { CompleteCell, CoverageReport } from '../../model/sweep/inventory.ts'
import type { ObservedResource } from '../../model/sweep/observed-resource.ts'
import type { Coverage, ListedResource } from '../../providers/contract.ts'

expectTypeOf<ListedResource>().toExtend<ObservedResource>()
expectTypeOf<Coverage>().toExtend<CoverageReport>()

// Only a sealed inventory can produce a `CompleteCell`: an object with the same fields lacks the brand.
expectTypeOf<{ location: string; kind: string; startedAt: number; endedAt: number }>().not.toExtend<CompleteCell>()
