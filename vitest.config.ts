import { join } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { Sequencer } from './test/support/sequencer.ts'
import { filesByWorker, tier, type Worker } from './test/support/tiers.ts'
import { patience } from './test/support/until.ts'

const lag = Boolean(process.env.LEASEHOLD_TEST_LAG)

// For every process of a run: Go programs such as the Engine collect garbage less often, and huge pages make a worker's forks cheaper.
process.env.GOGC ??= '300'
process.env.GLIBC_TUNABLES ??= 'glibc.malloc.hugetlb=1'

// For two cores: about a third of a file's time is spent waiting, and more with services.
const maxWorkers = tier === 'quick' ? 3 : 4

const projectOf = ([worker, include]: [Worker, string[]]): TestProjectInlineConfiguration => ({
  test: {
    name: worker,
    include,
    setupFiles: ['intervals', 'timeouts', 'package-alias', 'bundled-cleanup', 'compile-cache', ...(lag ? ['lag'] : [])].map(
      (name) => `test/support/${name}.ts`,
    ),
    pool: 'forks',
    // A shared worker loads each module once for all its files. The lag setup mocks modules, which needs isolation.
    isolate: lag || worker !== 'shared',
    // Node.js loads and runs the files faster than Vite does. Version 22.13 cannot load TypeScript without a flag.
    experimental: { viteModuleRunner: lag || !process.features.typescript, nodeLoader: false },
    unstubEnvs: true,
    // Spawning a process costs time in proportion to the parent's memory, and the prune suites spawn git thousands of times.
    // The memory reducer would collect a worker's whole heap whenever a test waits.
    execArgv: ['--max-semi-space-size=4', '--max-old-space-size=1792', '--no-memory-reducer'],
    // Node.js processes that tests start reuse compiled code instead of stripping types again.
    // The cloud SDKs would otherwise look for a metadata service.
    env: {
      PATH: `${process.env.PATH}:${join(import.meta.dirname, '.tmp/sops/bin')}`,
      NODE_COMPILE_CACHE: join(import.meta.dirname, '.tmp/compiled'),
      AWS_EC2_METADATA_DISABLED: 'true',
      METADATA_SERVER_DETECTION: 'none',
    },
    ...(worker === 'alone' && { maxWorkers: 1, sequence: { groupOrder: 1 } }),
    testTimeout: 90_000 * patience,
    hookTimeout: 60_000 * patience,
    // As long as `until` waits; the default of one second is a claim about speed.
    expect: { poll: { timeout: 25_000 * patience } },
  },
})

export default defineConfig({
  test: {
    projects: [...filesByWorker(import.meta.dirname)].map(projectOf),
    globalSetup: ['test/support/program.ts', 'test/support/services/global.ts'],
    reporters: ['default', './test/support/reporter.ts'],
    sequence: { sequencer: Sequencer },
    maxWorkers,
    teardownTimeout: 30_000,
  },
})
