/**
 * Detects unknown `LEASEHOLD_` variables, because a misspelt one would be ignored silently. One that resembles a deletion setting prevents
 * startup.
 */
import { nearest } from '../../lib/nearest.ts'
import { environmentOf, isServiceLink, settingNames } from './config.ts'
import { rateVariables } from './rate.ts'
import { sweepVariables, type Environment } from './sweep.ts'

/** Variables that are not settings: read by the CLI, providers or `bin/leasehold`, or set inside a box. */
const others = [
  'LEASEHOLD_CONFIG',
  'LEASEHOLD_DOCKER_HOST',
  'LEASEHOLD_PROCESS_MODE',
  'LEASEHOLD_NODE',
  'LEASEHOLD_LEASE_TOKEN',
  'LEASEHOLD_LEASE_ID',
  'LEASEHOLD_REF',
  'LEASEHOLD_INSTALLATION',
  'LEASEHOLD_ATTEMPT',
] as const

/** Variables of the project's own tests and benchmarks. */
const testVariable = /^LEASEHOLD_(TEST_|BENCH_|CI_RUN$|SEED$|KILL_ROUNDS$)/

export interface UnknownVariable {
  name: string
  /** The most similar known variable; null if there is none. */
  nearest: string | null
  /** It resembles a setting that controls what is deleted, or when. */
  safety: boolean
}

const safetySettings = [
  'limitPerSweep',
  'limitSharePercent',
  'limitPerDay',
  'fourEyes',
  'pruneGraceSeconds',
  'pruneVolumeGraceSeconds',
  'controllerStack',
] as const
const deletionSetting = /ORPHAN|SWEEP|CLEAN_?UP|GRACE|LIMIT|FREEZE|FOUR_?EYES|DRY_?RUN|DELET|REMOV|PROTECT|^LEASEHOLD_(?:MODE|KEEP|HOLDS?)$/
/** A sweep variable for a provider that is not installed is harmless, unless it misspells an installed provider's name. */
const ofProvider = /^LEASEHOLD_([A-Z0-9_]+)_ORPHAN_SWEEP_(?:ENABLED|DELETE|INTERVAL_SECONDS|GRACE_SECONDS)$/

/** Variables that Kubernetes sets for each service of a namespace, besides `NAME_PORT`. */
const ofService = /_SERVICE_HOST$|_SERVICE_PORT(_[A-Z0-9_]+)?$|_PORT_\d+_(TCP|UDP|SCTP)(_(ADDR|PORT|PROTO))?$/

const isSafety = (name: string, near: string | null, safe: ReadonlySet<string>, providers: readonly string[]): boolean => {
  if (name.endsWith('_PORT')) return false
  const [, provider] = ofProvider.exec(name) ?? []
  const mine = providers.map((one) => one.toUpperCase().replace(/[^A-Z0-9]/g, '_'))
  if (provider !== undefined && nearest(provider, mine) === null) return false
  return deletionSetting.test(name) || (near !== null && safe.has(near))
}

/** Non-empty `LEASEHOLD_` variables that are not settings and were not injected by Kubernetes. */
export const unknownVariables = (environment: Environment, providers: readonly string[]): UnknownVariable[] => {
  const sweeps = sweepVariables(providers).map((one) => one.name)
  const rates = rateVariables(providers).map((one) => one.name)
  const known = new Set([...settingNames.map(environmentOf), ...others, ...sweeps, ...rates])
  const safe = new Set([...safetySettings.map(environmentOf), ...sweeps])
  return Object.entries(environment)
    .filter(
      ([name, value]) =>
        name.startsWith('LEASEHOLD_') && value !== undefined && value !== '' && !known.has(name) && !testVariable.test(name),
    )
    .filter(([name, value = '']) => !ofService.test(name) && !isServiceLink(name, value))
    .map(([name]) => {
      const near = nearest(name, known)
      const safety = isSafety(name, near, safe, providers)
      // Prefer a setting whose name starts with this one.
      const begun = [...safe].filter((one) => one.startsWith(`${name}_`))
      return { name, nearest: safety ? (begun[0] ?? nearest(name, safe)) : near, safety }
    })
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

export const unknownVariableText = ({ name, nearest: near }: UnknownVariable): string =>
  `unknown environment variable ${name}${near === null ? '' : `: did you mean ${near}?`}`

/** The error that prevents startup; null if no unknown variable resembles a deletion setting. */
export const refusedVariables = (unknown: readonly UnknownVariable[]): string | null => {
  const unsafe = unknown.filter((one) => one.safety)
  if (unsafe.length === 0) return null
  const said = unsafe.map(unknownVariableText).join('; ')
  return `${said}${said.endsWith('?') ? '' : '.'} The name resembles a setting that controls deletion: correct it or unset it; "leasehold admin config" lists the valid settings`
}
