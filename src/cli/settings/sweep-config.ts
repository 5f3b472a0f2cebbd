/** The settings of sweeps as `serve` takes them and `config` shows them. */
import { parseSweeps } from '../../model/settings/declared-sweeps.ts'
import { unknownKey } from '../../model/settings/fields.ts'
import type { Setting } from '../../model/settings/index.ts'
import { sweepSettings, type Environment, type SweepSettings } from '../../model/settings/sweep.ts'
import { providerRegistry } from '../../providers/registry.ts'
import { usageError } from '../support/errors.ts'

/**
 * @param declared the setting `sweeps`
 * @throws CliError exit 2 naming the variable, its value and the valid values; also for an unknown provider, and for a grace period of 0
 * in delete mode without `allowZeroGrace`
 */
export const readSweepSettings = (
  environment: Environment,
  allowZeroGrace: boolean,
  declared: Setting<string | null> = { value: null, origin: 'default' },
): Map<string, SweepSettings> => {
  const { variables, providers, policyLabels } = parseSweeps(declared.value)
  const names = providerRegistry.map(({ name }) => name)
  const unknown = providers.find((name) => !names.includes(name))
  if (unknown !== undefined) throw usageError(`${declared.origin}: sweeps.providers has an ${unknownKey(unknown, names)}`)
  return new Map(
    providerRegistry.map((provider) => {
      const result = sweepSettings(environment, provider, allowZeroGrace, { value: variables, origin: declared.origin })
      if (!result.ok) throw usageError(result.problem)
      return [provider.name, { ...result.settings, policyLabels }]
    }),
  )
}

export interface SweepRow {
  /** `sweep.<provider>.<setting>` */
  name: string
  value: string | number
  origin: string
  /** The variable that sets it for all providers. */
  environment: string
}

/** Each provider's effective settings, with their sources. */
export const sweepRows = (settings: ReadonlyMap<string, SweepSettings>): SweepRow[] =>
  [...settings].flatMap(([provider, { mode, intervalMs, graceMs, reportEveryMs }]) =>
    (
      [
        ['mode', mode.value, mode.origin, 'MODE'],
        ['intervalSeconds', intervalMs.value / 1000, intervalMs.origin, 'INTERVAL_SECONDS'],
        ['graceSeconds', graceMs.value / 1000, graceMs.origin, 'GRACE_SECONDS'],
        ['reportEverySeconds', reportEveryMs.value / 1000, reportEveryMs.origin, 'REPORT_EVERY_SECONDS'],
      ] as const
    ).map(([name, value, origin, variable]) => ({
      name: `sweep.${provider}.${name}`,
      value,
      origin,
      environment: `LEASEHOLD_ORPHAN_CLEANUP_${variable}`,
    })),
  )

export const rateRows = (rates: ReadonlyMap<string, Setting<number | null>>): SweepRow[] =>
  [...rates].map(([provider, { value, origin }]) => ({
    name: `rate.${provider}.callsPerSecond`,
    value: value ?? 'any',
    origin,
    environment: 'LEASEHOLD_CALLS_PER_SECOND',
  }))
