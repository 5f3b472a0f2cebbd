/**
 * Each provider's limit on calls per second per account. Without a setting or a provider default, calls are unlimited until the provider
 * throttles.
 */
import type { Setting } from './config.ts'
import type { ProviderDefaults } from './provider.ts'
import type { Environment, SweepVariable } from './sweep.ts'

const ofAll = 'LEASEHOLD_CALLS_PER_SECOND'
const ofOne = (provider: string): string => `LEASEHOLD_${provider.toUpperCase().replace(/[^A-Z0-9]/g, '_')}_CALLS_PER_SECOND`

const highest = 100_000
const expected = `any, or a number of calls per second from 0.1 to ${highest}`

export type RateResult = { ok: true; rate: Setting<number | null> } | { ok: false; problem: string }

/** The provider's variable overrides the global one. Both are validated, so that an error in either prevents startup. */
export const rateSetting = (environment: Environment, { name: provider, callsPerSecond }: ProviderDefaults): RateResult => {
  let rate: Setting<number | null> = { value: callsPerSecond ?? null, origin: 'default' }
  for (const variable of [ofAll, ofOne(provider)]) {
    const text = environment[variable]?.trim() ?? ''
    if (text === '') continue
    const value = text.toLowerCase() === 'any' ? null : /^\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN
    if (value !== null && !(value >= 0.1 && value <= highest))
      return { ok: false, problem: `environment ${variable}: must be ${expected}, not ${JSON.stringify(text)}` }
    rate = { value, origin: `environment ${variable}` }
  }
  return { ok: true, rate }
}

export const rateVariables = (providers: readonly string[]): SweepVariable[] => [
  {
    name: ofAll,
    text: 'Provider calls per second for each account, across all replicas; `any`: unlimited until the provider throttles.',
    fallback: "the provider's own: `any` unless its guide says otherwise",
  },
  ...providers.map((provider) => ({
    name: ofOne(provider),
    text: 'The rate limit for accounts of this provider.',
    fallback: 'the global rate',
  })),
]
