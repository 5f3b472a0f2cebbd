import { patience } from './test/support/until.ts'
import { defineConfig } from 'vitest/config'

export default defineConfig({
  test: {
    include: ['test/**/*.test.ts'],
    globalSetup: ['test/support/services/global.ts'],
    setupFiles: process.env.LEASEHOLD_TEST_LAG ? ['test/support/lag.ts'] : [],
    reporters: ['default', './test/support/reporter.ts'],
    pool: 'forks',
    // Three on two cores gain nothing: what waits for an Engine or a database then waits for a core.
    maxWorkers: 2,
    testTimeout: 90_000 * patience,
    hookTimeout: 60_000 * patience,
    // As long as `until` waits; the default of one second is a claim about speed.
    expect: { poll: { timeout: 25_000 * patience } },
    teardownTimeout: 30_000,
  },
})
