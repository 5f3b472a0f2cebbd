/** I8 over generated days, with mutants that break it. */
import { describe, it } from 'vitest'
import { allowedPerSweep, defaultLimits } from '../../../src/model/sweep/limits.ts'
import { dies } from './dies.ts'
import { i8, limitsTape, right, type Decide } from './limits.ts'
import { holdsFor, patience, worldsEach } from './tape.ts'

describe('no sweep exceeds its limits, per run or per day (I8)', () => {
  it(`holds in ${worldsEach} worlds`, { timeout: patience }, () => holdsFor(limitsTape, i8, right, worldsEach))
  it("catches a mutant that forgets today's removals", () =>
    dies<Decide>(limitsTape, i8, (eligible, approved, now, context) => right(eligible, approved, now, { ...context, begunInLastDay: 0 })))
  it('catches a mutant that starts the part of a plan that fits', () =>
    dies<Decide>(limitsTape, i8, (eligible, approved, now, context) =>
      right(eligible.slice(0, allowedPerSweep(context.oursInScope, defaultLimits)), approved, now, context),
    ))
  it('catches a mutant that accepts any approval', () =>
    dies<Decide>(limitsTape, i8, (eligible, approved, now, context) =>
      right(
        eligible,
        approved.map((plan) => ({ ...plan, pending: eligible })),
        now,
        context,
      ),
    ))
})
