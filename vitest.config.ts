import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { fullRun } from './test/support/full-run.ts'
import { patience } from './test/support/until.ts'

/** Need no service, but are too slow for the quick run. */
const fullRunOnly = ['test/system/{demo,direct-crowd,direct-kill,install,kill,soak}.test.ts']

/**
 * Generated worlds replace the global timers and randomness, so they get the workers while those are fresh.
 * The long files come next, so that no worker is left to finish one alone.
 */
const startFirst = [/\/simulation\/engine\/(worlds|mutants)/, /\/test\/chaos\/|real-swarm/, /\/test\/(system|conformance)\//, /./]

class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => startFirst.findIndex((pattern) => pattern.test(moduleId))
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b))
  }
}

const lag = Boolean(process.env.LEASEHOLD_TEST_LAG)

export default defineConfig({
  test: {
    include: ['test/**/*.test.ts'],
    exclude: fullRun ? [] : fullRunOnly,
    globalSetup: ['test/support/services/global.ts'],
    setupFiles: ['test/support/intervals.ts', ...(lag ? ['test/support/lag.ts'] : [])],
    reporters: ['default', './test/support/reporter.ts'],
    pool: 'forks',
    // A worker loads each module once for all its files. The lag setup mocks modules, which needs isolation.
    isolate: lag,
    unstubEnvs: true,
    // Spawning a process costs time in proportion to the parent's memory, and the prune suites spawn git thousands of times.
    execArgv: ['--max-semi-space-size=4', '--max-old-space-size=1024'],
    // Node.js processes that tests start reuse compiled code instead of stripping types again.
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, '.tmp/compiled') },
    sequence: { sequencer: Sequencer },
    // Three on two cores gain nothing: what waits for an Engine or a database then waits for a core.
    maxWorkers: 2,
    testTimeout: 90_000 * patience,
    hookTimeout: 60_000 * patience,
    // As long as `until` waits; the default of one second is a claim about speed.
    expect: { poll: { timeout: 25_000 * patience } },
    teardownTimeout: 30_000,
  },
})
