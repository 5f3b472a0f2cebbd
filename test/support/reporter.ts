/**
 * Prints the last lines of a run, on exit: the 30 slowest files, a line for each warning and failure, and `12 passed, 0 failed[, 3 skipped]`.
 * A file that does not load, an error outside of tests and leftover processes count as failures. A run without tests fails.
 * `LEASEHOLD_TEST_SUMMARY` names a file that also receives the last line. Every file's time is saved in `.tmp/test-times/TIER.txt`.
 */
import { mkdirSync, writeFileSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Reporter, TestModule } from 'vitest/node'
import { watchForLeftovers } from './leftovers.ts'
import { tier } from './tiers.ts'

const timesFile = `.tmp/test-times/${tier}.txt`

export interface Counts {
  passed: number
  failed: number
  skipped: number
}

export const summary = ({ passed, failed, skipped }: Counts): string =>
  `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`

const count = (modules: readonly TestModule[], errorsOutside: number): Counts => {
  const counts: Counts = { passed: 0, failed: errorsOutside, skipped: 0 }
  for (const module of modules) {
    let own = 0
    for (const test of module.children.allTests()) {
      const { state } = test.result()
      if (state === 'passed') counts.passed += 1
      else if (state === 'failed') own += 1
      else counts.skipped += 1
    }
    for (const suite of module.children.allSuites()) if (suite.errors().length > 0) own += 1
    if (own === 0 && module.state() === 'failed') own = 1
    counts.failed += own
  }
  return counts
}

/** `file > name: what it said first`, of each test and file that failed. */
const failures = (modules: readonly TestModule[]): string[] =>
  modules.flatMap((module) => {
    const first = (errors: readonly { message?: string }[] | undefined): string => (errors?.[0]?.message ?? '').split('\n')[0] ?? ''
    const tests = [...module.children.allTests('failed')].map((test) => `${test.fullName}: ${first(test.result().errors)}`)
    const suites = [...module.children.allSuites()].filter((suite) => suite.errors().length > 0)
    const whole = [
      ...suites.map((suite) => `${suite.fullName}: ${first(suite.errors())}`),
      ...module.errors().map((error) => first([error])),
    ]
    return [...tests, ...whole].map((text) => `${module.relativeModuleId} > ${text}`)
  })

/** What tests have reported with `annotate(text, 'warning')`. */
const warnings = (modules: readonly TestModule[]): string[] =>
  modules
    .flatMap((module) => [...module.children.allTests()])
    .flatMap((test) =>
      test.annotations().flatMap(({ type, message }) => (type === 'warning' ? `WARNING: ${test.fullName}: ${message}` : [])),
    )

const timesOf = (modules: readonly TestModule[]): string[] =>
  modules
    .map((module) => ({ file: module.relativeModuleId, ms: module.diagnostic().collectDuration + module.diagnostic().duration }))
    .toSorted((a, b) => b.ms - a.ms)
    .map(({ file, ms }) => `${(ms / 1000).toFixed(1).padStart(7)} s  ${file}`)

/** Files with tests that were skipped for lack of the vendors' schemas and recordings. Such a test names their variable in its title. */
const withoutVendorFiles = (modules: readonly TestModule[]): string[] =>
  modules
    .filter((module) => [...module.children.allTests('skipped')].some((test) => test.fullName.includes('LEASEHOLD_TEST_VENDOR')))
    .map((module) => module.relativeModuleId)

const lacksVendorFiles = 'Skipped for lack of LEASEHOLD_TEST_VENDOR (sources: CONTRIBUTING.md#vendor-files)'

const hints = {
  quick: [
    'This was the quick tier. Set CI=true to add PostgreSQL, Docker, Swarm and the slow suites.',
    ...(process.platform === 'linux' ? [] : ['Tests of process boxes were skipped, because they need Linux.']),
  ],
  merge: ['This was the merge tier. "npm run test:release" runs the rest.'],
  release: ['This was the release tier. "CI=true npm test" runs the rest.'],
}

/** A pipe that is full answers EAGAIN; the line must come out whole all the same. */
const writeAll = (text: string): void => {
  let rest = Buffer.from(text)
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(1, rest))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') return
    }
  }
}

export default class SummaryReporter implements Reporter {
  #counts: Counts = { passed: 0, failed: 0, skipped: 0 }
  #failures: string[] = []
  #warnings: string[] = []
  #times: string[] = []
  #withoutVendorFiles: string[] = []

  onInit(): void {
    const endLeftovers = watchForLeftovers()
    process.once('exit', () => {
      const left = endLeftovers(this.#counts.failed > 0 ? 'failed' : 'passed').map(
        (command) => `process left running, now killed: ${command}`,
      )
      const counts = { ...this.#counts, failed: this.#counts.failed + Math.min(left.length, 1) }
      if (counts.failed > 0 || counts.passed === 0) process.exitCode = Number(process.exitCode) || 1
      const file = process.env.LEASEHOLD_TEST_SUMMARY
      if (file !== undefined && file !== '') writeFileSync(file, `${summary(counts)}\n`)
      const lines = [
        ...(this.#times.length > 1 ? [`Slowest files (all are in ${timesFile}):`, ...this.#times.slice(0, 30)] : []),
        ...(tier === 'quick' ? [] : this.#withoutVendorFiles.map((name) => `${lacksVendorFiles}: tests in ${name}`)),
        ...(counts.passed === 0 || (tier === 'quick' && counts.skipped > 0) ? hints[tier] : []),
        ...this.#warnings,
        ...[...this.#failures, ...left].map((text) => `FAILED: ${text}`),
        summary(counts),
      ]
      writeAll(`${lines.join('\n')}\n`)
    })
  }

  onTestRunEnd(modules: readonly TestModule[], errorsOutside: readonly unknown[]): void {
    this.#counts = count(modules, errorsOutside.length)
    this.#failures = failures(modules)
    this.#withoutVendorFiles = withoutVendorFiles(modules)
    this.#warnings = warnings(modules)
    this.#times = timesOf(modules)
    if (this.#times.length < 2) return
    mkdirSync(dirname(timesFile), { recursive: true })
    writeFileSync(timesFile, `${this.#times.join('\n')}\n`)
  }
}
