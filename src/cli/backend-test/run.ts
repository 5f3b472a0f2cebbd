/** One run of `backend test`: records and prints each result, and writes the report. */
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { iso } from '../../lib/iso-time.ts'
import { packageVersion } from '../../lib/package.ts'
import { failed, skipped } from '../../model/backend-test/checks.ts'
import { hasPassed, publicReport, summaryOf, testedBy } from '../../model/backend-test/results.ts'
import type { CheckName, ReportFacts, Results, StepName } from '../../model/backend-test/results.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { BackendCheck, LeaseView } from '../../model/wire/index.ts'
import { isCloud } from '../../providers/registry.ts'
import { printable } from '../output/text.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { messageOf, usageError } from '../support/errors.ts'
import { catchInterrupts, type Interrupts } from '../support/interrupts.ts'
import { classOfError, type Waiter } from './wait.ts'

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

export interface Recorder extends Invocation, Waiter {
  interrupts: Interrupts
  results: Results
  step(name: StepName, work: Work): Promise<BackendCheck>
  check(name: CheckName, work: Work): Promise<BackendCheck>
}

export interface TestRun extends Recorder {
  place: 'cloud' | 'local'
  /** The leases that became active. */
  leases: LeaseView[]
}

const progressMs = 60_000

const ignore = (): void => {}

/** @param problem the result of a check that fails without an interrupt */
export const recordResults = async (
  invocation: Invocation,
  problem: 'warning' | 'failed',
  body: (recorder: Recorder) => Promise<void>,
): Promise<Results> => {
  const { cli, flags } = invocation
  const interrupts = catchInterrupts()
  const results: Results = { steps: [], checks: [] }
  let progress: string | undefined
  const announce: Waiter['announce'] = (awaited, limitMs) => {
    progress = `still waiting for ${awaited}, until ${iso(Date.now() + limitMs)} at the latest`
  }
  const attempt = async (work: Work): Promise<BackendCheck> => {
    const signal = interrupts.abortOnNext()
    signal.addEventListener('abort', () => cli.say('interrupted; ending this step'))
    progress = undefined
    const timer = setInterval(() => cli.say(progress ?? 'still waiting for an answer to a request'), progressMs)
    const outcome = await work(signal).catch((error: unknown) => failed(messageOf(error), classOfError(error)))
    clearInterval(timer)
    return outcome.result === 'failed' && signal.aborted ? { ...outcome, failure: 'interrupted' } : outcome
  }
  const print = (result: string, name: string, detail: string): void => {
    if (!flags.json) cli.io.out(`${result.padEnd(8)}${name.padEnd(8)}${printable(cli.advise(detail))}\n`)
  }
  const step: Recorder['step'] = async (name, work) => {
    const outcome = await attempt(work)
    results.steps.push({ step: name, ...outcome })
    print(outcome.result, name, outcome.detail)
    return outcome
  }
  const check: Recorder['check'] = async (name, work) => {
    const outcome = await attempt(work)
    const result = outcome.result === 'failed' && interrupts.total() === 0 ? problem : outcome.result
    results.checks.push({ check: name, ...outcome, result })
    print(result, name, outcome.detail)
    return outcome
  }
  // A closed pipe would otherwise end the process before it has deleted its boxes.
  process.stdout.on('error', ignore)
  try {
    await body({ ...invocation, interrupts, results, step, check, announce })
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
  const place = isCloud(subject.provider) ? 'cloud' : 'local'
  const leases: LeaseView[] = []
  const problem = subject.mode === 'full' ? 'failed' : 'warning'
  const results = await recordResults(invocation, problem, (recorder) => body({ ...recorder, place, leases }))
  const tested = testedBy(leases, subject.mode === 'direct' ? 'direct' : 'coordinator')
  const seconds = Math.round((performance.now() - startedAt) / 1000)
  cli.show(
    flags,
    { backend: options.name, passed: hasPassed(results), ...results, tested },
    () => `${summaryOf(options.name, results, tested)}\n`,
  )
  const report = publicReport({ ...subject, version: packageVersion(), platform: process.platform, seconds }, results)
  writeReport(invocation, `${JSON.stringify(report, null, 2)}\n`)
}
