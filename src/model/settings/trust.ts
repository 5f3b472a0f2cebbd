/** Decides what a `leasehold.yml` in the working directory may set without approval. Someone else may have written it. */
import { parseSweeps } from './declared-sweeps.ts'
import { settingNames } from './definitions.ts'
import type { SettingName, Settings } from './index.ts'

/**
 * `approval`: the key names an address, a folder, a database, a file or a program, or otherwise selects where a credential, an upload or
 * a command goes.
 */
export const keyTrust: Record<SettingName, 'harmless' | 'approval'> = {
  data: 'approval',
  host: 'approval',
  port: 'approval',
  url: 'approval',
  publicUrl: 'approval',
  trustedProxies: 'approval',
  token: 'approval',
  databaseUrl: 'approval',
  adminTokenFile: 'approval',
  backends: 'approval',
  fleets: 'approval',
  project: 'approval',
  appsetFile: 'approval',
  appsetDir: 'approval',
  appsetRepo: 'approval',
  appsetRevision: 'approval',
  appsetPath: 'approval',
  volumeJobImage: 'approval',
  nodeEngines: 'approval',
  gitCredentials: 'approval',
  gitKnownHosts: 'approval',
  sopsAgeKeyFile: 'approval',
  webhookSecretFile: 'approval',
  swarms: 'approval',
  notifications: 'approval',
  oidc: 'approval',
  runners: 'approval',
  providerPackages: 'approval',
  // A short duration would delete the files of other repositories' boxes early.
  autoCleanup: 'approval',
  localBackend: 'harmless',
  projects: 'harmless',
  sweeps: 'harmless',
  logLevel: 'harmless',
  eventsTtlSeconds: 'harmless',
  retainLeasesDays: 'harmless',
  retainFindingsDays: 'harmless',
  retainSweepsDays: 'harmless',
  limitPerSweep: 'harmless',
  limitSharePercent: 'harmless',
  limitPerDay: 'harmless',
  maxLeasesPerProject: 'harmless',
  maxLeasesPerOwner: 'harmless',
  maxCreatesPerProject: 'harmless',
  maxCreatesPerOwner: 'harmless',
  leaseCheckSeconds: 'harmless',
  synchronousFailover: 'harmless',
  fourEyes: 'harmless',
  appsetIntervalSeconds: 'harmless',
  controllerId: 'harmless',
  controllerStack: 'harmless',
  abandon: 'harmless',
  prune: 'harmless',
  pruneVolumes: 'harmless',
  pruneGraceSeconds: 'harmless',
  pruneVolumeGraceSeconds: 'harmless',
}

/** `sweeps.policyLabels` lets `cleanup --adopt-expired` delete other users' boxes that a label protects. */
export const trustOf = (settings: Settings, name: SettingName): 'harmless' | 'approval' =>
  name === 'sweeps' && parseSweeps(settings.sweeps.value).policyLabels.length > 0 ? 'approval' : keyTrust[name]

/** The keys whose value in effect is the file's. */
export const keysFromFile = (settings: Settings): SettingName[] => settingNames.filter((name) => settings[name].from === 'file')

export interface FolderFileFacts {
  /** The settings with the folder's file. */
  wanted: Settings
  /** The settings with the user's own file instead. */
  own: Settings
  /** Keys whose value the user has already chosen elsewhere, as by signing in to that URL. */
  chosen: readonly SettingName[]
}

export type FolderFileUse =
  /** These keys are laid over the user's own settings. */
  { kind: 'use'; keys: SettingName[] } | { kind: 'ask'; keys: SettingName[] }

/** For a file that has no approval. */
export const folderFileUse = ({ wanted, own, chosen }: FolderFileFacts): FolderFileUse => {
  const changed = keysFromFile(wanted).filter((name) => wanted[name].value !== own[name].value)
  const usable = changed.filter((name) => (trustOf(wanted, name) === 'harmless' ? own[name].from === undefined : chosen.includes(name)))
  const open = changed.filter((name) => trustOf(wanted, name) === 'approval' && !usable.includes(name))
  if (open.length === 0) return { kind: 'use', keys: usable }
  return { kind: 'ask', keys: open }
}
