/**
 * Compose files with every short form expanded. An absent field was not specified. Durations are nanoseconds and sizes are bytes, as in the
 * Engine's API.
 */
export interface Port {
  target: number
  /** 0: the Swarm picks one. */
  published: number
  protocol: string
  mode: string
}

/** One entry of a service's `volumes`. */
export interface MountDef {
  type: 'volume' | 'bind' | 'tmpfs'
  source?: string
  target: string
  readOnly?: boolean
  propagation?: string
  nocopy?: boolean
  subpath?: string
  tmpfsBytes?: number
}

/** One entry of a service's `configs` or `secrets`. */
export interface FileRef {
  source: string
  target?: string
  uid?: string
  gid?: string
  mode?: number
}

export interface HealthCheckDef {
  test?: string[]
  interval?: number
  timeout?: number
  start_period?: number
  start_interval?: number
  retries?: number
  disable?: boolean
}

export interface UpdateDef {
  parallelism?: number
  delay?: number
  failure_action?: string
  monitor?: number
  max_failure_ratio?: number
  order?: string
}

export interface DeployDef {
  mode?: string
  replicas?: number
  endpoint_mode?: string
  labels?: Record<string, string>
  update_config?: UpdateDef
  rollback_config?: UpdateDef
  resources?: {
    limits?: { cpus?: number; memory?: number; pids?: number }
    reservations?: { cpus?: number; memory?: number; generic_resources?: { kind: string; value: number }[] }
  }
  restart_policy?: { condition?: string; delay?: number; max_attempts?: number; window?: number }
  placement?: { constraints?: string[]; preferences?: string[]; max_replicas_per_node?: number }
}

export interface ServiceDef {
  image?: string
  command?: string[]
  entrypoint?: string[]
  hostname?: string
  user?: string
  working_dir?: string
  stop_signal?: string
  stop_grace_period?: number
  isolation?: string
  restart?: string
  oom_score_adj?: number
  tty?: boolean
  stdin_open?: boolean
  read_only?: boolean
  init?: boolean
  /** Null: named without a value. */
  environment?: Record<string, string | null>
  labels?: Record<string, string>
  sysctls?: Record<string, string>
  extra_hosts?: { host: string; address: string }[]
  dns?: string[]
  dns_search?: string[]
  cap_add?: string[]
  cap_drop?: string[]
  healthcheck?: HealthCheckDef
  logging?: { driver?: string; options?: Record<string, string> }
  /** Null for a bare name, so that an override keeps the aliases. */
  networks?: Record<string, { aliases: string[]; driver_opts?: Record<string, string> } | null>
  ports?: Port[]
  volumes?: MountDef[]
  configs?: FileRef[]
  secrets?: FileRef[]
  ulimits?: Record<string, { soft: number; hard: number }>
  deploy?: DeployDef
}

/** What every top-level network, volume, config and secret has. */
interface ObjectDef {
  /** The explicit name, used without the release prefix. */
  name?: string
  external: boolean
  driver?: string
  driver_opts?: Record<string, string>
  labels?: Record<string, string>
}

export interface NetworkDef extends ObjectDef {
  ipam?: { driver?: string; subnets: string[] }
  internal?: boolean
  attachable?: boolean
}

export type VolumeDef = ObjectDef

/** A top-level config or secret. */
export interface FileObjectDef extends ObjectDef {
  /** As written, relative to the folder of the first Compose file. */
  file?: string
  template_driver?: string
}

export interface Compose {
  services: Record<string, ServiceDef>
  networks: Record<string, NetworkDef>
  volumes: Record<string, VolumeDef>
  configs: Record<string, FileObjectDef>
  secrets: Record<string, FileObjectDef>
}

/** A problem at a path of one Compose file, or of the merged result. */
export interface Problem {
  path: readonly (string | number)[]
  message: string
  fix: string | null
  /** Points at the key instead of the value. */
  of?: 'key'
  /** Reported, but the release is still deployed. */
  warning?: true
}

export type Blame = (path: Problem['path'], message: string, fix?: string | null) => void
