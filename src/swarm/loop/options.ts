/** The operator's settings for an installation's applications. No repository can change them. */
import type { EngineAddress } from '../../lib/docker/address.ts'
import type { Pruning, AppSetLocation } from './context.ts'

/** Invalid settings, reported at startup before anything is done. */
export class PruneSettingsError extends Error {}

export interface SwarmSetting {
  /** Why its Engine must not be contacted. */
  refusal?: string | undefined
  /** Its name in `destination.swarm`; `''` for the default Swarm. */
  name: string
  address: EngineAddress
}

export interface PruneSettings {
  /** At most 40 characters. Two installations on one Swarm need different ids. */
  controllerId: string
  appSet: AppSetLocation
  /** How often the app set is read; null: 3 min for a repository, otherwise 10 s. */
  intervalMs: number | null
  /** At least one. */
  swarms: readonly SwarmSetting[]
  /** Swarms that may be removed from the settings while they have releases. */
  abandon: readonly string[]
  /** For the job that reaches volumes on other nodes; null: none is run. */
  volumeJobImage: string | null
  /** The Engines of individual nodes, in any of the Swarms. */
  nodeEngines: readonly SwarmSetting[]
  /** Read at startup. */
  credentialsFile: string | null
  knownHostsFile: string | null
  ageKeyFile: string | null
  webhookSecretFile: string | null
  /** The limits are those of all sweeps. */
  pruning: Omit<Pruning, 'limits'>
}

export const appSetIntervalMs = ({ intervalMs, appSet }: Pick<PruneSettings, 'intervalMs' | 'appSet'>): number =>
  intervalMs ?? (appSet.mode === 'git' ? 180_000 : 10_000)

/** For display, without credentials. */
export const locationText = (location: AppSetLocation): string => {
  switch (location.mode) {
    case 'file':
      return location.path
    case 'folder':
      return `${location.folder}/${location.path}`
    case 'git':
      return `${location.url} ${location.revision} ${location.path}`
  }
}
