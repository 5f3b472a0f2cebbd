/** Quarantine and missing resources over generated histories, with mutants that cut them short. */
import { describe, it } from 'vitest'
import type { CompleteCell } from '../../../src/model/sweep/inventory.ts'
import { advance } from '../../../src/model/sweep/quarantine.ts'
import { location } from '../../model/sweep/build.ts'
import { missing } from '../../../src/model/sweep/missing.ts'
import { dies } from './dies.ts'
import { missingHolds, quarantineHolds, quarantineTape, real, realMissing, visibilityMs } from './quarantine.ts'
import { holdsFor, patience, worldsEach } from './tape.ts'

describe('a quarantine ends after two complete inventories and the grace period, without a change', () => {
  it(`holds in ${worldsEach} worlds`, { timeout: patience }, () => holdsFor(quarantineTape, quarantineHolds, real, worldsEach))
  it('catches a mutant that counts an incomplete inventory', () =>
    dies(quarantineTape, quarantineHolds, { ...real, advance: (before, sighting) => advance(before, { ...sighting, complete: true }) }))
  it('catches a mutant that ignores a reversed change', () =>
    dies(quarantineTape, quarantineHolds, {
      ...real,
      advance: (before, sighting) =>
        sighting.kind === 'orphan' && before !== null
          ? advance(before, { ...sighting, fingerprint: before.fingerprint })
          : advance(before, sighting),
    }))
  it('catches a mutant that continues the quarantine after an absence', () =>
    dies(quarantineTape, quarantineHolds, {
      ...real,
      advance: (before, sighting) => (sighting.kind === 'orphan' ? advance(before, sighting) : { kind: 'uncounted', quarantine: before }),
    }))
  it('catches a mutant that checks only the time', () =>
    dies(quarantineTape, quarantineHolds, { ...real, isEligible: (quarantine, grace, now) => now >= quarantine.firstSeenAt + grace }))
  it('catches a mutant that checks only the count', () =>
    dies(quarantineTape, quarantineHolds, { ...real, isEligible: (quarantine) => quarantine.timesSeen >= 2 }))
})

describe('missing is never concluded from an incomplete inventory (I5)', () => {
  it(`holds in ${worldsEach / 4} worlds`, { timeout: patience }, () => holdsFor(quarantineTape, missingHolds, realMissing, worldsEach / 4))
  it('catches a mutant that treats a partial cell as complete', () =>
    dies(quarantineTape, missingHolds, {
      ...realMissing,
      cell: ({ startedAt, endedAt }) => ({ location, kind: 'machine', startedAt, endedAt }) as unknown as CompleteCell,
    }))
  it('catches a mutant that skips the exact read', () =>
    dies(quarantineTape, missingHolds, { ...realMissing, missing: (one, absence, _, rules) => missing(one, absence, 'absent', rules) }))
  it('catches a mutant that needs only one inventory', () =>
    dies(quarantineTape, missingHolds, {
      ...realMissing,
      missing: (one, absence, read, rules) =>
        missing(one, absence && { ...absence, count: 2, lastAt: absence.firstAt + visibilityMs }, read, rules),
    }))
})
