import { expect } from 'vitest'
import { holdsFor, type Property } from './tape.ts'

const mutantDiesWithin = 1000
/** A fixed seed, so that finding a rare world does not depend on luck. */
const seed = 1

/** Asserts that the property catches a decision that breaks its rule. */
export const dies = <Decision>(length: number, property: Property<Decision>, mutant: Decision): void => {
  expect(() => holdsFor(length, property, mutant, mutantDiesWithin, seed)).toThrow(/Property failed/)
}
