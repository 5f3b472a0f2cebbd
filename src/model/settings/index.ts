/** Every setting, and what it means. `config.ts` reads them. */

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'silent'] as const
export type LogLevel = (typeof logLevels)[number]

export interface Setting<T> {
  value: T
  /** `flag --port`, `environment LEASEHOLD_PORT`, `file /path:line` or `default`. */
  origin: string
}

export interface Settings {
  /** Folder of the database, `admin.token`, boxes and claims. */
  data: Setting<string>
  /** Address that `serve` listens on. */
  host: Setting<string>
  port: Setting<number>
  /** Where the coordinator is; `none`: there is none (leases R2); null: not said. */
  url: Setting<string | null>
  /** The address at which browsers reach the coordinator. */
  publicUrl: Setting<string | null>
  /** Addresses and CIDR blocks, separated by commas, whose `X-Forwarded-For` is believed. */
  trustedProxies: Setting<string | null>
  token: Setting<string | null>
  /** null: SQLite in the data folder. */
  databaseUrl: Setting<string | null>
  /** Holds the first admin token; null: one is generated in the data folder. */
  adminTokenFile: Setting<string | null>
  /** The first start creates the `process` backend `local`. */
  localBackend: Setting<boolean>
  /** As `parseBackends` reads it. */
  backends: Setting<string | null>
  /** As `parseFleets` reads it. */
  fleets: Setting<string | null>
  logLevel: Setting<LogLevel>
  /** How long events are kept, in seconds; 0 or less: they are logged and not stored (orphans R86). */
  eventsTtlSeconds: Setting<number>
  /** How long what has ended and is proved gone keeps its own rows, in days; what is said of it for ever stays. */
  retainLeasesDays: Setting<number>
  /** And findings that are resolved. */
  retainFindingsDays: Setting<number>
  /** And certificates of sweeps that no removal stands on. */
  retainSweepsDays: Setting<number>
  /** How many removals a sweep may begin without a person, at most. */
  limitPerSweep: Setting<number>
  /** And of the groups of ours in the account, in per cent. */
  limitSharePercent: Setting<number>
  /** And in 24 h in one account. */
  limitPerDay: Setting<number>
  /** How many live leases a project may have, and each owner in it; null: any number. */
  maxLeasesPerProject: Setting<number | null>
  maxLeasesPerOwner: Setting<number | null>
  /** How many creates may be under way at once. */
  maxCreatesPerProject: Setting<number | null>
  maxCreatesPerOwner: Setting<number | null>
  /** How often the machines of active leases are checked. */
  leaseCheckSeconds: Setting<number>
  /** PostgreSQL replicates synchronously, so a failover that kept the last commit does not stop removals. */
  synchronousFailover: Setting<boolean>
  /** Bars approving one's own plan. */
  fourEyes: Setting<boolean>
  /** Project of new leases where none is named; null: the one of the token. */
  project: Setting<string | null>
  /** Where the app set is, one of the three; none: no applications are followed. A file that is mounted or written by hand. */
  appsetFile: Setting<string | null>
  /** A folder that another process publishes to. */
  appsetDir: Setting<string | null>
  /** A repository, with its revision. */
  appsetRepo: Setting<string | null>
  appsetRevision: Setting<string | null>
  /** Its path in the folder or the repository; null: `applications.yaml`. */
  appsetPath: Setting<string | null>
  /** Between two readings of it; null: 180 from a repository, else 10. */
  appsetIntervalSeconds: Setting<number | null>
  /** Two installations that write on one Swarm must differ in it (prune R13). */
  controllerId: Setting<string>
  gitCredentials: Setting<string | null>
  gitKnownHosts: Setting<string | null>
  sopsAgeKeyFile: Setting<string | null>
  webhookSecretFile: Setting<string | null>
  /** For the job that reaches volumes on other nodes; null: none is run. */
  volumeJobImage: Setting<string | null>
  /** Ids or names of Swarms, with commas. */
  abandon: Setting<string | null>
  /** Written like `swarms`. */
  nodeEngines: Setting<string | null>
  /** As `parseSwarms` reads it; null: `LEASEHOLD_DOCKER_HOST`, else the Engine of this machine. */
  swarms: Setting<string | null>
  /** Takes away the releases of applications that left the app set or moved (prune R13). */
  prune: Setting<boolean>
  /** And their volumes (prune R44). */
  pruneVolumes: Setting<boolean>
  /** The quarantine, and then the time at zero. */
  pruneGraceSeconds: Setting<number>
  /** The stack that the controller runs as (prune R27). */
  controllerStack: Setting<string | null>
  /** Names or paths of packages, separated by commas. */
  providerPackages: Setting<string | null>
  /** As `parseTargets` reads it. */
  notifications: Setting<string | null>
  /** As `parseIssuers` reads it. */
  oidc: Setting<string | null>
}
export type SettingName = keyof Settings
