/** The results of `backend test`, their summary, and the report that is safe to publish. */
import { counted } from '../../lib/counted.ts'
import { verdictReasons } from '../sweep/verdict-reasons.ts'
import type { BackendCheck, LeaseView } from '../wire/index.ts'
import { failureClasses, type FailureClass } from './failures.ts'
import type { LeaseMode } from './timer.ts'

export type StepName = 'create' | 'enter' | 'list' | 'delete' | 'verify'
type RehearsalCheck = 'earlier' | 'orphan' | 'crash' | 'timer' | 'report' | 'spare' | 'collect' | 'cleanup'
export type CheckName = 'lookup' | 'sweep' | 'armed' | 'moved' | RehearsalCheck

export interface Results {
  interrupted?: true
  steps: (BackendCheck & { step: StepName })[]
  checks: (Omit<BackendCheck, 'result'> & { check: CheckName; result: BackendCheck['result'] | 'warning' })[]
}

export const hasPassed = ({ steps, checks }: Results): boolean => [...steps, ...checks].every(({ result }) => result !== 'failed')

/** A policy can allow exactly these, so a pass says nothing about other types, regions or the other mode. */
export interface Tested {
  types: string[]
  regions: string[]
  mode: LeaseMode
}

export const testedBy = (leases: readonly Pick<LeaseView, 'machine' | 'machineType' | 'location'>[], mode: LeaseMode): Tested => ({
  types: [...new Set(leases.flatMap(({ machineType, machine }) => machineType ?? machine?.type ?? []))],
  regions: [...new Set(leases.flatMap(({ location }) => location ?? []))],
  mode,
})

const testedText = ({ types, regions, mode }: Tested): string[] => {
  const how = mode === 'direct' ? 'in direct mode' : 'with a coordinator'
  return types.length === 0 ? [] : [`It tested only ${types.join(' and ')} in ${regions.join(' and ')}, ${how}.`]
}

export const summaryOf = (backend: string, results: Results, tested: Tested): string => {
  const warnings = results.checks.filter(({ result }) => result === 'warning').length
  const skips = results.checks.filter(({ result }) => result === 'skipped').length
  return [
    `Backend ${backend} ${hasPassed(results) ? 'passed' : 'failed'} the test.`,
    ...(results.interrupted ? ['The test was interrupted.'] : []),
    ...(warnings > 0 ? [`${counted(warnings, 'warning')}: machines could be left running.`] : []),
    ...(skips > 0 ? [`${counted(skips, 'check')} skipped.`] : []),
    ...testedText(tested),
  ].join(' ')
}

export interface ReportFacts {
  version: string
  platform: string
  provider: string
  mode: LeaseMode | 'full'
  seconds: number
}

/** A provider package's name may be a company's. */
const publicProviders = ['process', 'docker', 'simulated', 'aws', 'azure', 'gcp', 'hetzner', 'daytona', 'kubernetes']

/** The class of the first failure; null if the test passed. A newer coordinator may send a class that this version lacks. */
const failureOf = ({ steps, checks }: Results): FailureClass | null => {
  const first = [...steps, ...checks].find(({ result }) => result === 'failed')
  return first ? (failureClasses.find((known) => known === first.failure) ?? 'other') : null
}

/** Has only numbers and words that Leasehold itself defines, so it shows no account, address, path, name or message. */
export const publicReport = ({ version, platform, provider, mode, seconds }: ReportFacts, results: Results): object => ({
  version,
  platform,
  provider: publicProviders.includes(provider) ? provider : 'other',
  mode,
  passed: hasPassed(results),
  failure: failureOf(results),
  interrupted: results.interrupted === true,
  seconds,
  steps: results.steps.map(({ step, result }) => ({ step, result })),
  checks: results.checks.map(({ check, result, verdict = '' }) => ({
    check,
    result,
    ...(Object.hasOwn(verdictReasons, verdict) && { verdict }),
  })),
})
