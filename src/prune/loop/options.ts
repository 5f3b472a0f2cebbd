/** What a person sets for the applications of an installation. Nothing in a repository changes any of it (prune 2.1). */
import type { EngineAddress } from '../../lib/docker/address.ts'
import type { Pruning, AppSetLocation } from './context.ts'

/** What a person set can't be worked with: said at the start, before anything is done. */
export class PruneSettingsError extends Error {}

export interface SwarmSetting {
  /** What `destination.swarm` calls it; `''`: the one that is meant where none is named. */
  name: string
  address: EngineAddress
}

export interface PruneSettings {
  /** At most 40 characters; two installations on one Swarm must differ in it (prune R13). */
  controllerId: string
  appSet: AppSetLocation
  /** ms between two readings of the app set; null: 3 min from a repository, 10 s else. */
  intervalMs: number | null
  /** At least one. */
  swarms: readonly SwarmSetting[]
  /** Swarms that may leave the settings with releases on them (prune 7.2). */
  abandon: readonly string[]
  /** For the job that reaches volumes on other nodes; null: none is run. */
  volumeJobImage: string | null
  /** Engines of single nodes, of any of the Swarms. */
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

/** For people, without credentials. */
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
