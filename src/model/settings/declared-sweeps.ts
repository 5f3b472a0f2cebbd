/** The setting `sweeps`. Each mode, interval and grace period stands in for one sweep variable, and applies unless that variable is set. */
import { isMapping, parseMapping } from '../../lib/mapping.ts'
import { isNeverPolicy } from '../labels/policy.ts'
import { checkFields, secondsOf, type Field } from './fields.ts'
import { globalVariable, providerVariable, sweepModes, type SweepMode } from './sweep.ts'

interface Policy {
  mode?: SweepMode
  interval?: unknown
  grace?: unknown
}

const isDuration = (value: unknown, leastSeconds: number): boolean => secondsOf(value) >= leastSeconds && secondsOf(value) <= 365 * 86_400

const policyFields: Record<string, Field> = {
  mode: [(value) => sweepModes.some((mode) => mode === value), 'report, approve, delete or off'],
  interval: [(value) => isDuration(value, 1), 'a duration from 1s to 365d, such as 15m'],
  grace: [(value) => isDuration(value, 0), 'a duration up to 365d, such as 1h'],
}

const durations = ({ interval, grace }: Policy, variable: (name: string) => string): Record<string, string> => ({
  ...(interval === undefined ? {} : { [variable('INTERVAL_SECONDS')]: String(secondsOf(interval)) }),
  ...(grace === undefined ? {} : { [variable('GRACE_SECONDS')]: String(secondsOf(grace)) }),
})

const switchValues: Record<SweepMode, string> = { report: 'off', approve: 'approve', delete: 'on', off: 'off' }

const isPairs = (value: unknown): boolean => Array.isArray(value) && value.every((pair) => typeof pair === 'string' && /^[^=]+=/.test(pair))

export interface DeclaredSweeps {
  variables: Record<string, string>
  /** The providers that it names. */
  providers: string[]
  policyLabels: string[]
}

/** @throws Error whose message follows the name of the setting */
export const parseSweeps = (json: string | null): DeclaredSweeps => {
  const fields: Record<string, Field> = {
    ...policyFields,
    providers: [isMapping, 'a mapping of provider names to mode, interval and grace'],
    policyLabels: [isPairs, 'a list of KEY=VALUE pairs, such as [autoShutdown=false]'],
  }
  const all: Policy & { providers?: object; policyLabels?: string[] } = checkFields(parseMapping(json ?? '{}'), fields, 'is invalid')
  const { policyLabels = [] } = all
  const [refusedKey] = policyLabels.find(isNeverPolicy)?.split('=') ?? []
  if (refusedKey !== undefined)
    throw new Error(
      `is invalid: policyLabels cannot list "${refusedKey}", which is an explicit keep label or Leasehold's own. Remove it, and use "leasehold discard" for such an orphan`,
    )
  const variables = { ...(all.mode ? { [globalVariable('MODE')]: all.mode } : {}), ...durations(all, globalVariable) }
  for (const [provider, entry] of Object.entries(all.providers ?? {})) {
    const own: Policy = checkFields(entry, policyFields, `has an invalid entry "${provider}"`)
    const variable = (name: string): string => providerVariable(provider, name)
    if (own.mode) variables[variable(own.mode === 'off' ? 'ENABLED' : 'DELETE')] = switchValues[own.mode]
    Object.assign(variables, durations(own, variable))
  }
  return { variables, providers: Object.keys(all.providers ?? {}), policyLabels }
}
