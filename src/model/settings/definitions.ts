/** The variable, flag, reader and default of each setting. */
import { defaultLeaseCheckSeconds } from '../lease/check.ts'
import { defaultLimits } from '../sweep/limits.ts'
import { defaultControllerId } from '../swarm/owner.ts'
import { parseTargets } from '../notify/targets.ts'
import { parseIssuers } from '../oidc/issuers.ts'
import { parseBackends, parseFleets, parseProjects } from './declared.ts'
import { parseSweeps } from './declared-sweeps.ts'
import { parseRunners } from './runners.ts'
import { defaultGraceMs } from './sweep.ts'
import type { SettingName, Settings } from './index.ts'
import {
  bad,
  readControllerId,
  readDatabaseUrl,
  readEngines,
  readInterval,
  readLogLevel,
  readNetworks,
  readPort,
  readSeconds,
  readSwitch,
  readToken,
  readUrl,
  readVolumeGrace,
  readWhole,
  readWith,
  text,
  type Read,
  readDurationOrOff,
} from './readers.ts'

/** What the defaults depend on. */
export interface UserFacts {
  environment: Readonly<Record<string, string | undefined>>
  /** The user's home folder. */
  home: string
}

/** The default data folder. The XDG specification says to ignore a relative path in its variable. */
export const stateFolder = ({ environment, home }: UserFacts): string => {
  const state = environment['XDG_STATE_HOME']
  return `${state?.startsWith('/') ? state.replace(/\/+$/, '') : `${home}/.local/state`}/leasehold`
}

interface Definition<T> {
  environment: string
  /** Null if there is no flag: a secret would show in the process table, and a site policy belongs in the file. */
  flag: string | null
  secret?: 'whole' | 'password'
  /** `if-local`: only a value that starts with `/`, `./`, `../` or `~/` is a path. */
  isPath?: true | 'if-local'
  /** A failed secret lookup leaves its variable empty, which must not fall back to the admin token. */
  emptyIsGiven?: true
  /** In the file it may be a mapping, which is read as its JSON. */
  mapping?: true
  /** In the file it may be a list, which is read as its items separated by commas. */
  list?: true
  read: (text: string) => Read<T>
  fallback: (user: UserFacts) => T
}

/** Kubernetes sets `NAME_PORT=tcp://10.0.0.1:7400` in every container for each service of its namespace. */
export const isServiceLink = (name: string, value: string): boolean => name.endsWith('_PORT') && /^(?:tcp|udp|sctp):\/\//.test(value)

/** Deletion events and audit records are kept forever, regardless of this setting. */
export const defaultEventsTtlSeconds = 30 * 86_400

const path = (environment: string, flag: string | null, what: string): Definition<string | null> => ({
  environment,
  flag,
  isPath: true,
  read: text(/^[^\0]+$/, `must be ${what}`),
  fallback: () => null,
})

const cap = (environment: string): Definition<number | null> => ({
  environment,
  flag: null,
  read: readWhole(1, 1_000_000),
  fallback: () => null,
})

const mapping = (environment: string, parse: (json: string) => unknown): Definition<string | null> => ({
  environment,
  flag: null,
  mapping: true,
  read: readWith(parse),
  fallback: () => null,
})

export const defaultRetainDays = 90
const days = (environment: string): Definition<number> => ({
  environment,
  flag: null,
  read: readWhole(1, 36_500),
  fallback: () => defaultRetainDays,
})

export const definitions: { [Name in SettingName]: Definition<Settings[Name]['value']> } = {
  data: {
    environment: 'LEASEHOLD_DATA',
    flag: '--data',
    isPath: true,
    read: text(/^[^\0]+$/, 'must be a directory'),
    fallback: stateFolder,
  },
  host: {
    environment: 'LEASEHOLD_HOST',
    flag: '--host',
    read: text(/^[0-9A-Za-z.:_-]+$/, 'must be an address or host name'),
    fallback: () => '127.0.0.1',
  },
  port: { environment: 'LEASEHOLD_PORT', flag: '--port', read: readPort, fallback: () => 7400 },
  url: { environment: 'LEASEHOLD_URL', flag: '--url', read: readUrl, fallback: () => null },
  publicUrl: {
    environment: 'LEASEHOLD_PUBLIC_URL',
    flag: null,
    read: (value) => (/^https?:/i.test(value) ? readUrl(value) : bad('must be an http:// or https:// address')),
    fallback: () => null,
  },
  trustedProxies: { environment: 'LEASEHOLD_TRUSTED_PROXIES', flag: null, list: true, read: readNetworks, fallback: () => null },
  token: {
    environment: 'LEASEHOLD_TOKEN',
    flag: null,
    secret: 'whole',
    emptyIsGiven: true,
    read: (value) => (value.trim() === '' ? bad('is set but empty: set it to a token or unset it') : readToken(value)),
    fallback: () => null,
  },
  databaseUrl: { environment: 'LEASEHOLD_DATABASE_URL', flag: null, secret: 'password', read: readDatabaseUrl, fallback: () => null },
  adminTokenFile: path('LEASEHOLD_ADMIN_TOKEN_FILE', null, 'a file'),
  localBackend: { environment: 'LEASEHOLD_LOCAL_BACKEND', flag: null, read: readSwitch, fallback: () => true },
  backends: mapping('LEASEHOLD_BACKENDS', parseBackends),
  fleets: mapping('LEASEHOLD_FLEETS', parseFleets),
  projects: mapping('LEASEHOLD_PROJECTS', parseProjects),
  sweeps: mapping('LEASEHOLD_SWEEPS', parseSweeps),
  logLevel: { environment: 'LEASEHOLD_LOG_LEVEL', flag: '--log-level', read: readLogLevel, fallback: () => 'info' },
  eventsTtlSeconds: { environment: 'LEASEHOLD_EVENTS_TTL_SECONDS', flag: null, read: readSeconds, fallback: () => defaultEventsTtlSeconds },
  retainLeasesDays: days('LEASEHOLD_RETAIN_LEASES_DAYS'),
  retainFindingsDays: days('LEASEHOLD_RETAIN_FINDINGS_DAYS'),
  retainSweepsDays: days('LEASEHOLD_RETAIN_SWEEPS_DAYS'),
  limitPerSweep: {
    environment: 'LEASEHOLD_LIMIT_PER_SWEEP',
    flag: null,
    read: readWhole(1, 1_000_000),
    fallback: () => defaultLimits.perSweep,
  },
  limitSharePercent: {
    environment: 'LEASEHOLD_LIMIT_SHARE_PERCENT',
    flag: null,
    read: readWhole(0, 100),
    fallback: () => defaultLimits.sharePercent,
  },
  limitPerDay: { environment: 'LEASEHOLD_LIMIT_PER_DAY', flag: null, read: readWhole(0, 1_000_000), fallback: () => defaultLimits.perDay },
  maxLeasesPerProject: cap('LEASEHOLD_MAX_LEASES_PER_PROJECT'),
  maxLeasesPerOwner: cap('LEASEHOLD_MAX_LEASES_PER_OWNER'),
  maxCreatesPerProject: cap('LEASEHOLD_MAX_CREATES_PER_PROJECT'),
  maxCreatesPerOwner: cap('LEASEHOLD_MAX_CREATES_PER_OWNER'),
  leaseCheckSeconds: {
    environment: 'LEASEHOLD_LEASE_CHECK_SECONDS',
    flag: null,
    read: readWhole(1, 86_400),
    fallback: () => defaultLeaseCheckSeconds,
  },
  autoCleanup: { environment: 'LEASEHOLD_AUTO_CLEANUP', flag: null, read: readDurationOrOff, fallback: () => null },
  synchronousFailover: { environment: 'LEASEHOLD_SYNCHRONOUS_FAILOVER', flag: null, read: readSwitch, fallback: () => false },
  fourEyes: { environment: 'LEASEHOLD_FOUR_EYES', flag: null, read: readSwitch, fallback: () => false },
  project: {
    environment: 'LEASEHOLD_PROJECT',
    flag: '--project',
    read: text(/^[a-z0-9][a-z0-9_-]*$/, 'must be a project name: lower-case letters, digits, - and _'),
    fallback: () => null,
  },
  appsetFile: path('LEASEHOLD_APPSET_FILE', '--appset-file', 'a file'),
  appsetDir: path('LEASEHOLD_APPSET_DIR', '--appset-dir', 'a folder'),
  // The repository and the revision are fully validated later, together with the other app set settings.
  appsetRepo: {
    environment: 'LEASEHOLD_APPSET_REPO',
    flag: '--appset-repo',
    isPath: 'if-local',
    read: text(/^[^\0]+$/, 'must be an https:// URL, an SSH remote or a path'),
    fallback: () => null,
  },
  appsetRevision: {
    environment: 'LEASEHOLD_APPSET_REVISION',
    flag: '--appset-revision',
    read: text(/^[^\s\0]+$/, 'must be a branch, a tag, or a full commit id'),
    fallback: () => null,
  },
  appsetPath: {
    environment: 'LEASEHOLD_APPSET_PATH',
    flag: '--appset-path',
    read: text(/^[^\0]+$/, 'must be a path inside the directory or repository'),
    fallback: () => null,
  },
  appsetIntervalSeconds: {
    environment: 'LEASEHOLD_APPSET_INTERVAL_SECONDS',
    flag: '--appset-interval',
    read: readInterval,
    fallback: () => null,
  },
  controllerId: {
    environment: 'LEASEHOLD_CONTROLLER_ID',
    flag: '--controller-id',
    read: readControllerId,
    fallback: () => defaultControllerId,
  },
  volumeJobImage: {
    environment: 'LEASEHOLD_VOLUME_JOB_IMAGE',
    flag: '--volume-job-image',
    read: text(/^\w[\w.:/@-]*$/, 'must name an image, such as node:24-alpine'),
    fallback: () => null,
  },
  nodeEngines: {
    environment: 'LEASEHOLD_NODE_ENGINES',
    flag: '--node-engines',
    mapping: true,
    read: (value) => readEngines('node', value),
    fallback: () => null,
  },
  gitCredentials: path('LEASEHOLD_GIT_CREDENTIALS', '--git-credentials', 'a file'),
  gitKnownHosts: path('LEASEHOLD_GIT_KNOWN_HOSTS', '--git-known-hosts', 'a file'),
  sopsAgeKeyFile: path('LEASEHOLD_SOPS_AGE_KEY_FILE', '--sops-age-key-file', 'a file'),
  webhookSecretFile: path('LEASEHOLD_WEBHOOK_SECRET_FILE', '--webhook-secret-file', 'a file'),
  swarms: {
    environment: 'LEASEHOLD_SWARMS',
    flag: '--swarms',
    mapping: true,
    read: (value) => readEngines('Swarm', value),
    fallback: () => null,
  },
  abandon: {
    environment: 'LEASEHOLD_ABANDON',
    flag: '--abandon',
    read: text(/^[\w.-]+(,[\w.-]+)*$/, 'must be ids or names of Swarms, separated by commas'),
    fallback: () => null,
  },
  prune: { environment: 'LEASEHOLD_PRUNE', flag: '--prune', read: readSwitch, fallback: () => false },
  pruneVolumes: { environment: 'LEASEHOLD_PRUNE_VOLUMES', flag: '--prune-volumes', read: readSwitch, fallback: () => false },
  pruneGraceSeconds: {
    environment: 'LEASEHOLD_PRUNE_GRACE_SECONDS',
    flag: '--prune-grace',
    read: readInterval,
    fallback: () => defaultGraceMs / 1000,
  },
  pruneVolumeGraceSeconds: {
    environment: 'LEASEHOLD_PRUNE_VOLUME_GRACE_SECONDS',
    flag: '--prune-volume-grace',
    read: readVolumeGrace,
    fallback: () => null,
  },
  controllerStack: {
    environment: 'LEASEHOLD_CONTROLLER_STACK',
    flag: null,
    read: text(/^[\w.-]+$/, 'must be the name of a stack'),
    fallback: () => null,
  },
  notifications: mapping('LEASEHOLD_NOTIFICATIONS', parseTargets),
  oidc: mapping('LEASEHOLD_OIDC', parseIssuers),
  runners: mapping('LEASEHOLD_RUNNERS', parseRunners),
  providerPackages: {
    environment: 'LEASEHOLD_PROVIDER_PACKAGES',
    flag: null,
    list: true,
    read: text(/^[^,\0]+(?:,[^,\0]+)*$/, 'must be a list of package names or paths'),
    fallback: () => null,
  },
}

export const settingNames = Object.keys(definitions) as SettingName[]
export const environmentOf = (name: SettingName): string => definitions[name].environment
