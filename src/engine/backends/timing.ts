/**
 * Gives a provider the timing of one backend, or of all the backends of an account. Each value comes from the backend's settings, or else
 * the provider, or else the fallback. Settings that cannot be parsed are skipped without an error.
 *
 * A proof of absence depends on these values. So the caller must pass the settings of the backend that created the resource, and make its
 * reads with the same settings: invalid ones then fail the read, and the defaults prove nothing. The result inherits from the provider,
 * so it must not be spread or copied.
 */
import { type BackendTiming, fallbackTiming, longestTiming, timingKeys } from '../../model/provision/timing.ts'
import type { Config, Provider, Timing } from '../../providers/contract.ts'
import type { BackendRow } from '../../store/backends.ts'
import { marginMs } from '../../model/settings/sweep.ts'

/** A loaded provider serves many backends, so its own timing is only their default. */
export type UntimedProvider = Omit<Provider, keyof Timing>

/** A provider with the timing that applies to the caller's backend. */
export type TimedProvider = UntimedProvider & BackendTiming

/** Invalid settings get the defaults, because every call with them fails and reports why. */
const configuredTiming = (provider: UntimedProvider, config: Config): Partial<Record<keyof Timing, unknown>> => {
  try {
    return provider.timingOf ? provider.timingOf(config) : provider.parseConfig(config)
  } catch {
    return {}
  }
}

/** @param config null: the provider's defaults */
export const timingOf = (provider: UntimedProvider, config: Config | null): BackendTiming => {
  const sources = [config === null ? {} : configuredTiming(provider, config), provider, fallbackTiming] as Partial<BackendTiming>[]
  const entries = timingKeys.map((key) => [key, sources.find((source) => typeof source[key] === 'number')?.[key]])
  return Object.fromEntries(entries) as BackendTiming
}

const overlay = (provider: UntimedProvider, timing: BackendTiming): TimedProvider =>
  Object.create(provider, Object.getOwnPropertyDescriptors(timing)) as TimedProvider

export const withTiming = (provider: UntimedProvider, config: Config | null): TimedProvider => overlay(provider, timingOf(provider, config))

export type Placed = Pick<BackendRow, 'project' | 'name' | 'provider' | 'scope' | 'config'>

/** The backend, and the others of its project whose resources its listings show too. */
export const accountBackends = (backend: Placed, all: readonly Placed[]): Placed[] => {
  const { project, name, provider, scope } = backend
  const isSharing = (other: Placed): boolean => other.project === project && other.provider === provider && other.scope === scope
  return [backend, ...all.filter((other) => scope !== null && other.name !== name && isSharing(other))]
}

/** For what a listing proves, which must hold for the resources of each of these backends. */
export const withLongestTiming = (provider: UntimedProvider, backends: readonly Pick<Placed, 'config'>[]): TimedProvider =>
  overlay(provider, longestTiming(backends.map(({ config }) => timingOf(provider, JSON.parse(config) as Config))))

/** The margin of a backend's sweeps. A backend that no longer exists has the provider's. */
export const sweepMarginMs = (provider: UntimedProvider, backend: Placed | undefined, all: readonly Placed[]): number =>
  marginMs(backend ? withLongestTiming(provider, accountBackends(backend, all)) : timingOf(provider, null))
