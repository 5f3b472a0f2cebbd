/** The order in which test files start. */
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const startFirst = [
  // The longest files mostly wait, so CPU-bound files run beside them.
  /\/test\/(chaos\/chaos|swarm\/sweep\/real-swarm|system\/(image|kubernetes))/,
  // These start the most processes, which is cheaper while a worker's memory is small.
  /\/test\/swarm\//,
  // The other long files, early enough that no worker is left to finish one alone.
  /\/test\/(system|conformance|dashboard|cli\/boxes)\//,
  /\/test\/(modes\/|library\/boxes|leasing\/endings|simulation\/swarm)/,
  /./,
]

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // A shared worker ends if the next file is an isolated one, so those come first.
    const rank = ({ moduleId, project }: TestSpecification): number =>
      project.name === 'isolated' ? -1 : startFirst.findIndex((pattern) => pattern.test(moduleId))
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b))
  }
}
