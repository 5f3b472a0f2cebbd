/** The order in which test files start. */
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/**
 * Generated worlds replace the global timers and randomness, so they get the workers while those are fresh.
 * The long files come next, so that no worker is left to finish one alone.
 */
const startFirst = [/\/simulation\/engine\/(worlds|mutants)/, /\/test\/chaos\/|real-swarm/, /\/test\/(system|conformance)\//, /./]

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => startFirst.findIndex((pattern) => pattern.test(moduleId))
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b))
  }
}
