/**
 * Each provider's sweep settings, with their origins. An empty variable counts as unset, and an explicit 0 is kept where it is valid. An
 * invalid value is rejected with the variable's name.
 */
import { type BackendTiming, fallbackTiming } from '../provision/timing.ts'
import type { Setting } from './index.ts'
import type { ProviderDefaults } from './provider.ts'

export const sweepModes = ['report', 'approve', 'delete', 'off'] as const
export type SweepMode = (typeof sweepModes)[number]

/** Whether orphans can be deleted in this mode, with or without an approval. */
export const deletesOrphans = (mode: SweepMode | null): boolean => mode === 'approve' || mode === 'delete'

export interface SweepSettings {
  mode: Setting<SweepMode>
  intervalMs: Setting<number>
  graceMs: Setting<number>
  reportEveryMs: Setting<number>
  /** The provider is in `delete` mode, although the global mode is `approve`. */
  overridesApproval?: true
  /** In delete mode, idle dedicated hosts are released too. */
  releasesHosts?: true
  /** The `KEY=VALUE` pairs that are no wish to keep an orphan. */
  policyLabels?: readonly string[]
}

export type Environment = Readonly<Record<string, string | undefined>>
export type SettingsResult = { ok: true; settings: SweepSettings } | { ok: false; problem: string }

const prefix = 'LEASEHOLD_ORPHAN_CLEANUP_'
export const globalVariable = (rest: string): string => `${prefix}${rest}`
export const providerVariable = (provider: string, rest: string): string =>
  `LEASEHOLD_${provider.toUpperCase().replace(/[^A-Z0-9]/g, '_')}_ORPHAN_SWEEP_${rest}`

export interface SweepVariable {
  name: string
  /** A one-sentence description. */
  text: string
  fallback: string
}

const hostSwitch = 'LEASEHOLD_AWS_MAC_HOST_SWEEP_RELEASE'

const ofAll: readonly SweepVariable[] = [
  {
    name: `${prefix}MODE`,
    text: 'The sweep mode: `report` only reports orphans, `approve` deletes those that a person approves, `delete` deletes them after the grace period, `off` disables sweeps and overrides all other sweep settings.',
    fallback: '`report`',
  },
  {
    name: `${prefix}INTERVAL_SECONDS`,
    text: 'How often each backend is swept.',
    fallback: '900, or 3600 on AWS, Azure, GCP and Hetzner',
  },
  {
    name: `${prefix}GRACE_SECONDS`,
    text: 'The grace period before an orphan can be deleted. 0 in `delete` mode requires `serve --allow-zero-grace`.',
    fallback: '900',
  },
  { name: `${prefix}REPORT_EVERY_SECONDS`, text: 'How often an open finding is reported again; 0: at every sweep.', fallback: '86400' },
  { name: hostSwitch, text: 'On: in `delete` mode, also release idle Mac dedicated hosts.', fallback: 'off' },
]

const ofOne = (provider: string): SweepVariable[] => [
  { name: providerVariable(provider, 'ENABLED'), text: 'Off: never sweep this provider, regardless of other settings.', fallback: 'on' },
  {
    name: providerVariable(provider, 'DELETE'),
    text: 'On: `delete` for this provider; off: `report`; `approve`: that mode.',
    fallback: 'the global mode',
  },
  {
    name: providerVariable(provider, 'INTERVAL_SECONDS'),
    text: 'How often this provider’s backends are swept.',
    fallback: 'the global interval',
  },
  {
    name: providerVariable(provider, 'GRACE_SECONDS'),
    text: 'The grace period for this provider’s orphans.',
    fallback: 'the global grace period',
  },
]

/** Every sweep variable: the global ones, then each provider's. */
export const sweepVariables = (providers: readonly string[]): SweepVariable[] => [...ofAll, ...providers.flatMap(ofOne)]

type Read<T> = { ok: true; value: Setting<T> | null } | { ok: false; problem: string }
const refused = (variable: string, text: string, expected: string): { ok: false; problem: string } => ({
  ok: false,
  problem: `environment ${variable}: must be ${expected}, not ${JSON.stringify(text)}`,
})

const given = (environment: Environment, variable: string): string | null => {
  const text = environment[variable]?.trim()
  return text === undefined || text === '' ? null : text
}

const readMode = (environment: Environment): Read<SweepMode> => {
  const variable = `${prefix}MODE`
  const text = given(environment, variable)
  if (text === null) return { ok: true, value: null }
  const mode = sweepModes.find((one) => one === text.toLowerCase())
  return mode
    ? { ok: true, value: { value: mode, origin: `environment ${variable}` } }
    : refused(variable, text, 'report, approve, delete or off')
}

const words: Readonly<Record<string, boolean>> = { 1: true, true: true, yes: true, on: true, 0: false, false: false, no: false, off: false }
/** @returns null if the word means neither on nor off */
export const switchOf = (text: string): boolean | null => {
  const word = text.toLowerCase()
  return Object.hasOwn(words, word) ? words[word] === true : null
}

const readSwitch = (environment: Environment, variable: string): Read<boolean> => {
  const text = given(environment, variable)
  if (text === null) return { ok: true, value: null }
  const on = switchOf(text)
  if (on === null) return refused(variable, text, '1, true, yes, on, 0, false, no or off')
  return { ok: true, value: { value: on, origin: `environment ${variable}` } }
}

const readProviderMode = (environment: Environment, provider: string): Read<SweepMode> => {
  const variable = providerVariable(provider, 'DELETE')
  const text = given(environment, variable)
  if (text === null) return { ok: true, value: null }
  const origin = `environment ${variable}`
  if (text.toLowerCase() === 'approve') return { ok: true, value: { value: 'approve', origin } }
  const on = switchOf(text)
  if (on === null) return refused(variable, text, 'approve, 1, true, yes, on, 0, false, no or off')
  return { ok: true, value: { value: on ? 'delete' : 'report', origin } }
}

const longestSeconds = 365 * 86_400
const readSeconds = (environment: Environment, variable: string, zero: 'allowed' | 'refused'): Read<number> => {
  const text = given(environment, variable)
  if (text === null) return { ok: true, value: null }
  const ms = /^\d+(\.\d+)?$/.test(text) ? Math.round(Number(text) * 1000) : Number.NaN
  if (!(ms <= longestSeconds * 1000) || (ms === 0 && (zero === 'refused' || Number(text) !== 0)))
    return refused(variable, text, `${zero === 'allowed' ? '0 or ' : ''}a number of seconds up to ${longestSeconds}`)
  return { ok: true, value: { value: ms, origin: `environment ${variable}` } }
}

export const defaultGraceMs = 900_000
const defaultReportEveryMs = 86_400_000

/** How far apart two times must be to be ordered despite clock skew and listing lag. */
export const marginMs = ({ marginSeconds = fallbackTiming.marginSeconds, visibilitySeconds = 0 }: Partial<BackendTiming>): number =>
  Math.max(marginSeconds, 2 * visibilitySeconds) * 1000

/**
 * `off`, global or per provider, overrides everything. Next comes the provider's DELETE, then the global mode. Overridden variables are
 * validated too, so that an error does not stay hidden.
 */
export const effectiveMode = (
  environment: Environment,
  provider: string,
): { ok: true; mode: Setting<SweepMode> } | { ok: false; problem: string } => {
  const global = readMode(environment)
  if (!global.ok) return global
  const enabled = readSwitch(environment, providerVariable(provider, 'ENABLED'))
  if (!enabled.ok) return enabled
  const own = readProviderMode(environment, provider)
  if (!own.ok) return own
  if (global.value?.value === 'off') return { ok: true, mode: global.value }
  if (enabled.value?.value === false) return { ok: true, mode: { value: 'off', origin: enabled.value.origin } }
  return { ok: true, mode: own.value ?? global.value ?? { value: 'report', origin: 'default' } }
}

/**
 * All sweep settings of one provider.
 * @param allowZeroGrace `--allow-zero-grace`; without it, a grace period of 0 in `delete` mode is rejected
 * @param declared the values of the setting `sweeps`, by the variable that overrides each
 */
export const sweepSettings = (
  variables: Environment,
  defaults: ProviderDefaults,
  allowZeroGrace: boolean,
  declared: Setting<Environment> = { value: {}, origin: 'default' },
): SettingsResult => {
  const applying = Object.entries(declared.value).filter(([name]) => given(variables, name) === null)
  const environment = { ...variables, ...Object.fromEntries(applying) }
  const traced = <T>(setting: Setting<T>): Setting<T> =>
    applying.some(([name]) => setting.origin === `environment ${name}`) ? { ...setting, origin: declared.origin } : setting
  const { name: provider, sweepIntervalSeconds = 900 } = defaults
  const mode = effectiveMode(environment, provider)
  if (!mode.ok) return mode
  const read = (name: string, own: string | null, zero: 'allowed' | 'refused', fallback: number): Read<number> => {
    const global = readSeconds(environment, `${prefix}${name}`, zero)
    if (!global.ok) return global
    const special = own === null ? null : readSeconds(environment, providerVariable(provider, own), zero)
    if (special?.ok === false) return special
    return { ok: true, value: special?.value ?? global.value ?? { value: fallback, origin: 'default' } }
  }
  const interval = read('INTERVAL_SECONDS', 'INTERVAL_SECONDS', 'refused', sweepIntervalSeconds * 1000)
  if (!interval.ok) return interval
  const grace = read('GRACE_SECONDS', 'GRACE_SECONDS', 'allowed', defaultGraceMs)
  if (!grace.ok) return grace
  const report = read('REPORT_EVERY_SECONDS', null, 'allowed', defaultReportEveryMs)
  if (!report.ok) return report
  const hosts = readSwitch(environment, hostSwitch)
  if (!hosts.ok) return hosts
  const isApprovalGlobal = given(environment, `${prefix}MODE`)?.toLowerCase() === 'approve'
  const settings: SweepSettings = {
    ...(isApprovalGlobal && mode.mode.value === 'delete' ? { overridesApproval: true } : {}),
    ...(hosts.value?.value === true ? { releasesHosts: true } : {}),
    mode: traced(mode.mode),
    intervalMs: traced(interval.value as Setting<number>),
    graceMs: traced(grace.value as Setting<number>),
    reportEveryMs: report.value as Setting<number>,
  }
  if (settings.mode.value === 'delete' && settings.graceMs.value === 0 && !allowZeroGrace)
    return {
      ok: false,
      problem: `${settings.graceMs.origin}: a grace period of 0 in delete mode (${settings.mode.origin}) deletes orphans the second time they are seen; pass --allow-zero-grace to confirm`,
    }
  return { ok: true, settings }
}

/** The settings where nothing is ever swept. @param origin why not */
export const sweepsOff = (origin: string): SweepSettings => {
  const of = <T>(value: T) => ({ value, origin })
  return { mode: of('off'), intervalMs: of(900_000), graceMs: of(900_000), reportEveryMs: of(86_400_000) }
}
