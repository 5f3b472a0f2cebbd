import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { fullRun } from './test/support/full-run.ts'
import { Sequencer } from './test/support/sequencer.ts'
import { patience } from './test/support/until.ts'

/** Need no service, but are too slow for the quick run. */
const fullRunOnly = [
  'test/system/{azure-delete-kill,azure-kill,backup,daytona-kill,demo,direct-crowd,direct-kill,install,kill,notifications,oidc,soak,unattended}.test.ts',
  'test/action/{action,oidc}.test.ts',
]

const lag = Boolean(process.env.LEASEHOLD_TEST_LAG)

export default defineConfig({
  resolve: { alias: { 'leasehold/provider': join(import.meta.dirname, 'src/plugin/index.ts') } },
  test: {
    include: ['test/**/*.test.ts', 'docs/examples/**/*.test.js'],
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
    // The cloud SDKs would otherwise look for a metadata service.
    env: {
      NODE_COMPILE_CACHE: join(import.meta.dirname, '.tmp/compiled'),
      AWS_EC2_METADATA_DISABLED: 'true',
      METADATA_SERVER_DETECTION: 'none',
    },
    sequence: { sequencer: Sequencer },
    // For two cores. In the full run, one worker is usually waiting for Docker or for a lock to expire.
    maxWorkers: fullRun ? 3 : 2,
    testTimeout: 90_000 * patience,
    hookTimeout: 60_000 * patience,
    // As long as `until` waits; the default of one second is a claim about speed.
    expect: { poll: { timeout: 25_000 * patience } },
    teardownTimeout: 30_000,
  },
})
