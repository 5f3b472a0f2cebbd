/** One run of `backend test`: records and prints each result, and writes the report. */
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { packageVersion } from '../../lib/package.ts'
import { failed, skipped } from '../../model/backend-test/checks.ts'
import { hasPassed, publicReport, summaryOf } from '../../model/backend-test/results.ts'
import type { CheckName, ReportFacts, Results, StepName } from '../../model/backend-test/results.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { BackendCheck } from '../../model/wire/index.ts'
import { printable } from '../output/text.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { messageOf, usageError } from '../support/errors.ts'
import { catchInterrupts, type Interrupts } from '../support/interrupts.ts'

export interface TestOptions {
  /** Of the backend. */
  name: string
  machine: MachineSpec
  connectTimeoutMs: number | undefined
  reportFile: string | undefined
}

export interface Invocation {
  cli: Cli
  flags: Flags
  options: TestOptions
}

/** The next interrupt aborts the signal. An error counts as a failure. */
export type Work = (signal: AbortSignal) => Promise<BackendCheck>

export interface TestRun extends Invocation {
  interrupts: Interrupts
  results: Results
  step(name: StepName, work: Work): Promise<BackendCheck>
  check(name: CheckName, work: Work): Promise<BackendCheck>
}

export interface Patience {
  limitMs: number
  pollMs: number
  signal: AbortSignal
}

/** @returns the first value that is final, or the last one when the time is up */
export const poll = async <T>(
  read: () => Promise<T>,
  isFinal: (value: T) => boolean,
  { limitMs, pollMs, signal }: Patience,
): Promise<T> => {
  const deadline = performance.now() + limitMs
  for (;;) {
    const value = await read()
    if (isFinal(value) || performance.now() >= deadline) return value
    await sleep(pollMs, undefined, { signal }).catch(() => signal.throwIfAborted())
  }
}

const ignore = (): void => {}

/** @param problem the result of a check that fails without an interrupt */
export const recordResults = async (
  invocation: Invocation,
  problem: 'warning' | 'failed',
  body: (run: TestRun) => Promise<void>,
): Promise<Results> => {
  const { cli, flags } = invocation
  const interrupts = catchInterrupts()
  const results: Results = { steps: [], checks: [] }
  const attempt = (work: Work): Promise<BackendCheck> => {
    const signal = interrupts.abortOnNext()
    signal.addEventListener('abort', () => cli.say('interrupted; ending this step'))
    return work(signal).catch((error: unknown) => failed(messageOf(error)))
  }
  const print = (result: string, name: string, detail: string): void => {
    if (!flags.json) cli.io.out(`${result.padEnd(8)}${name.padEnd(8)}${printable(cli.advise(detail))}\n`)
  }
  const step: TestRun['step'] = async (name, work) => {
    const outcome = await attempt(work)
    results.steps.push({ step: name, ...outcome })
    print(outcome.result, name, outcome.detail)
    return outcome
  }
  const check: TestRun['check'] = async (name, work) => {
    const outcome = await attempt(work)
    const result = outcome.result === 'failed' && interrupts.total() === 0 ? problem : outcome.result
    results.checks.push({ check: name, ...outcome, result })
    print(result, name, outcome.detail)
    return outcome
  }
  // A closed pipe would otherwise end the process before it has deleted its boxes.
  process.stdout.on('error', ignore)
  try {
    await body({ ...invocation, interrupts, results, step, check })
  } finally {
    interrupts.close()
    if (process.stdout.writable) process.stdout.off('error', ignore)
  }
  if (interrupts.total() > 0) results.interrupted = true
  cli.exitCode = hasPassed(results) ? 0 : 1
  return results
}

export const notRun: Work = () => Promise.resolve(skipped('not checked, because the test stopped earlier'))

const writeReport = ({ cli, options: { reportFile } }: Invocation, text: string): void => {
  try {
    if (reportFile !== undefined) writeFileSync(resolve(cli.io.folder, reportFile), text)
  } catch (error) {
    throw usageError(`cannot write the report: ${messageOf(error)}. Give --report a file in a folder that you can write to`)
  }
}

export const runTest = async (
  invocation: Invocation,
  subject: Pick<ReportFacts, 'provider' | 'mode'>,
  body: (run: TestRun) => Promise<void>,
): Promise<void> => {
  const { cli, flags, options } = invocation
  // A bad path must fail before anything costs money, and a killed run must not leave an older result.
  writeReport(invocation, '')
  const startedAt = performance.now()
  const results = await recordResults(invocation, subject.mode === 'full' ? 'failed' : 'warning', body)
  const seconds = Math.round((performance.now() - startedAt) / 1000)
  cli.show(flags, { backend: options.name, passed: hasPassed(results), ...results }, () => `${summaryOf(options.name, results)}\n`)
  const report = publicReport({ ...subject, version: packageVersion(), platform: process.platform, seconds }, results)
  writeReport(invocation, `${JSON.stringify(report, null, 2)}\n`)
}
