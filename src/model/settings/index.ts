/** Every setting, and what it means. `config.ts` reads them. */

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'silent'] as const
export type LogLevel = (typeof logLevels)[number]

export interface Setting<T> {
  value: T
  /** `flag --port`, `environment LEASEHOLD_PORT`, `file /path:line` or `default`. */
  origin: string
  /** Missing for a default. */
  from?: 'flag' | 'environment' | 'file'
  /** Of a mapping in the file: the line of each of its keys. */
  lines?: Readonly<Record<string, number>>
}

export interface Settings {
  /** Folder of the database, `admin.token`, boxes and claims. */
  data: Setting<string>
  /** Address that `serve` listens on. */
  host: Setting<string>
  port: Setting<number>
  /** The coordinator's address; `none` for direct mode; null if unset. */
  url: Setting<string | null>
  /** The address at which browsers reach the coordinator. */
  publicUrl: Setting<string | null>
  /** Addresses and CIDR blocks, separated by commas, whose `X-Forwarded-For` is trusted. */
  trustedProxies: Setting<string | null>
  token: Setting<string | null>
  /** null: SQLite in the data folder. */
  databaseUrl: Setting<string | null>
  /** The file with the first admin token; null: one is generated in the data folder. */
  adminTokenFile: Setting<string | null>
  /** The first start creates the `process` backend `local`. */
  localBackend: Setting<boolean>
  /** As `parseBackends` reads it. */
  backends: Setting<string | null>
  /** As `parseFleets` reads it. */
  fleets: Setting<string | null>
  /** As `parseProjects` reads it. */
  projects: Setting<string | null>
  /** As `parseSweeps` reads it. */
  sweeps: Setting<string | null>
  logLevel: Setting<LogLevel>
  /** How long events are kept, in seconds. With 0 or less, they are logged and not stored. */
  eventsTtlSeconds: Setting<number>
  /** How many days an ended lease keeps its rows after its deletion is verified. The permanent records stay. */
  retainLeasesDays: Setting<number>
  /** How many days resolved findings are kept. */
  retainFindingsDays: Setting<number>
  /** How many days sweep reports are kept, unless a removal is based on them. */
  retainSweepsDays: Setting<number>
  /** The most removals that a sweep may start without approval. */
  limitPerSweep: Setting<number>
  /** The same limit, as a percentage of the account's managed groups. */
  limitSharePercent: Setting<number>
  /** The same limit, per account in 24 h. */
  limitPerDay: Setting<number>
  /** The most live leases per project, and per owner in it; null means unlimited. */
  maxLeasesPerProject: Setting<number | null>
  maxLeasesPerOwner: Setting<number | null>
  /** The most concurrent creates. */
  maxCreatesPerProject: Setting<number | null>
  maxCreatesPerOwner: Setting<number | null>
  /** How often the machines of active leases are checked. */
  leaseCheckSeconds: Setting<number>
  /** How long after its expiry a direct Docker or process box is deleted automatically: a duration or `off`; null if unset. */
  autoCleanup: Setting<string | null>
  /** PostgreSQL replicates synchronously, so a failover that kept the last commit does not stop removals. */
  synchronousFailover: Setting<boolean>
  /** Forbids approving one's own plan. */
  fourEyes: Setting<boolean>
  /** The default project for new leases; null: the token's project. */
  project: Setting<string | null>
  /** The app set as a mounted or manually written file. Without this, `appsetDir` or `appsetRepo`, no applications are synced. */
  appsetFile: Setting<string | null>
  /** A folder that another process publishes to. */
  appsetDir: Setting<string | null>
  /** A repository, with its revision. */
  appsetRepo: Setting<string | null>
  appsetRevision: Setting<string | null>
  /** Its path in the folder or the repository; null: `applications.yaml`. */
  appsetPath: Setting<string | null>
  /** How often the app set is read; null: 180 for a repository, otherwise 10. */
  appsetIntervalSeconds: Setting<number | null>
  /** Two installations that write to one Swarm need different ids. */
  controllerId: Setting<string>
  gitCredentials: Setting<string | null>
  gitKnownHosts: Setting<string | null>
  sopsAgeKeyFile: Setting<string | null>
  webhookSecretFile: Setting<string | null>
  /** For the job that reaches volumes on other nodes; null: none is run. */
  volumeJobImage: Setting<string | null>
  /** Ids or names of Swarms, separated by commas. */
  abandon: Setting<string | null>
  /** Written like `swarms`. */
  nodeEngines: Setting<string | null>
  /** As `parseSwarms` reads it; null: `LEASEHOLD_DOCKER_HOST`, else the Engine of this machine. */
  swarms: Setting<string | null>
  /** Deletes the releases of applications that left the app set or moved. */
  prune: Setting<boolean>
  /** Also deletes their volumes. */
  pruneVolumes: Setting<boolean>
  /** The length of the quarantine, and of the following time at zero replicas. */
  pruneGraceSeconds: Setting<number>
  /** How long volumes outlive their pruned release. Null: it depends on `pruneGraceSeconds`. */
  pruneVolumeGraceSeconds: Setting<number | null>
  /** The stack that the controller itself runs as. */
  controllerStack: Setting<string | null>
  /** Names or paths of packages, separated by commas. */
  providerPackages: Setting<string | null>
  /** As `parseTargets` reads it. */
  notifications: Setting<string | null>
  /** As `parseIssuers` reads it. */
  oidc: Setting<string | null>
  /** As `parseRunners` reads it. */
  runners: Setting<string | null>
}
export type SettingName = keyof Settings
