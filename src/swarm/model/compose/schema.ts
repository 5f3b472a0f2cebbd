/** The Compose keys that Leasehold accepts, and their types. */
import { isMap, pathText, type Json } from '../../../lib/yaml/document.ts'
import type { Shape } from './check.ts'
import { goDuration } from './units.ts'
import { ignored, refused, unsupportedServiceKeys } from './unsupported.ts'

type Keys = Record<string, Shape>

const must = (shape: Shape, holds: (value: Json) => boolean, what: string, fix: string | null = null): Shape => ({
  ...shape,
  rule: (value, path) => (holds(value) ? null : { message: `${pathText(path)} must ${what}`, fix }),
})

const text: Shape = { string: true }
const flag: Shape = { boolean: true }
const integer: Shape = { number: 'integer' }
const between = (least: number, most: number, shape = integer): Shape =>
  must(shape, (value) => Number(value) >= least && Number(value) <= most, `be between ${least} and ${most}`)
const count = must(integer, (value) => Number(value) >= 0, 'not be negative')
const matching = (pattern: RegExp, what: string): Shape => must(text, (value) => pattern.test(value as string), `be ${what}`)
/** An empty string selects the default. */
const oneOf = (words: string[], flags = ''): Shape => matching(new RegExp(`^(?:${words.join('|')}|)$`, flags), `one of ${words.join(', ')}`)
const duration = must(
  text,
  (value) => goDuration(value as string) !== null,
  'be a duration',
  'Use a number and a unit, such as 30s or 1m30s',
)

const setOf = (item: Shape): Shape =>
  must(
    { list: item },
    (value) => !Array.isArray(value) || new Set(value.map((one) => JSON.stringify(one))).size === value.length,
    'not have duplicate entries',
    'Remove the duplicate',
  )
const texts: Shape = { list: text }
const scalar: Shape = { ...text, number: 'any' }
const options: Shape = { others: scalar }
const assignments: Shape = { ...setOf(text), others: { ...scalar, null: true } }
const requiring = (keys: Keys, ...required: string[]): Shape =>
  must({ keys }, (value) => !isMap(value) || required.every((key) => key in value), `have ${required.join(' and ')}`)
/** For mappings in which `docker stack deploy` skips unknown keys. */
const lenient = (keys: Keys): Shape => ({ keys, others: ignored() })
const named = (shape: Shape): Shape => ({
  others: {
    ...shape,
    rule: (_, path) =>
      /^[\w.-]+$/.test(String(path.at(-1)))
        ? null
        : { message: `"${path.at(-1)}" is not a valid name`, fix: 'Use letters, digits, ".", "_" and "-"', of: 'key' },
  },
})

const rollout: Shape = {
  keys: {
    order: oneOf(['stop-first', 'start-first']),
    parallelism: count,
    delay: duration,
    monitor: duration,
    max_failure_ratio: between(0, 1, { number: 'any' }),
    failure_action: oneOf(['pause', 'continue', 'rollback']),
  },
}
const genericResource: Shape = { keys: { discrete_resource_spec: { keys: { kind: text, value: count } } } }
const deploy: Keys = {
  mode: text,
  replicas: count,
  labels: assignments,
  endpoint_mode: oneOf(['vip', 'dnsrr'], 'i'),
  placement: { keys: { constraints: texts, preferences: { list: { keys: { spread: text } } }, max_replicas_per_node: count } },
  resources: {
    keys: {
      limits: { keys: { cpus: text, memory: text, pids: integer } },
      reservations: { keys: { cpus: text, memory: text, generic_resources: { list: genericResource } } },
    },
  },
  restart_policy: { keys: { condition: oneOf(['none', 'on-failure', 'any']), max_attempts: count, delay: duration, window: duration } },
  update_config: rollout,
  rollback_config: rollout,
}

const address = refused('Remove the key: Swarm assigns addresses')
const attachment: Keys = { aliases: setOf(text), driver_opts: options, ipv4_address: address, ipv6_address: address }
const port: Keys = {
  target: between(0, 65_535),
  published: between(0, 65_535),
  protocol: oneOf(['tcp', 'udp', 'sctp'], 'i'),
  mode: oneOf(['ingress', 'host'], 'i'),
}
const mount: Keys = {
  type: must(
    text,
    (value) => value === 'volume' || value === 'bind' || value === 'tmpfs',
    'be a supported mount type',
    'Use volume, bind or tmpfs',
  ),
  source: text,
  target: text,
  read_only: flag,
  volume: lenient({ nocopy: flag, subpath: text }),
  bind: lenient({ propagation: oneOf(['private', 'rprivate', 'shared', 'rshared', 'slave', 'rslave'], 'i') }),
  tmpfs: lenient({ size: count }),
  consistency: ignored(),
}
const fileReferences: Shape = { list: { ...text, ...lenient({ source: text, target: text, uid: text, gid: text, mode: count }) } }

const service: Keys = {
  // The process
  image: text,
  entrypoint: { ...text, ...texts },
  command: { ...text, ...texts },
  working_dir: text,
  user: text,
  environment: assignments,
  env_file: { ...text, ...setOf(text) },
  init: flag,
  tty: flag,
  stdin_open: flag,
  // Its lifecycle
  deploy: { keys: deploy, null: true },
  restart: matching(/^(?:no|always|unless-stopped|on-failure(?::\d{1,9})?|)$/, 'no, always, unless-stopped, on-failure or on-failure:N'),
  stop_signal: text,
  stop_grace_period: duration,
  healthcheck: {
    keys: {
      test: { ...text, ...texts },
      disable: flag,
      retries: count,
      interval: duration,
      timeout: duration,
      start_period: duration,
      start_interval: duration,
    },
  },
  labels: assignments,
  logging: { keys: { driver: text, options: { others: { ...scalar, null: true } } } },
  // Its limits
  isolation: oneOf(['default', 'process', 'hyperv'], 'i'),
  cap_add: setOf(text),
  cap_drop: setOf(text),
  sysctls: assignments,
  ulimits: { others: { ...integer, ...requiring({ soft: integer, hard: integer }, 'soft', 'hard') } },
  oom_score_adj: between(-1000, 1000),
  // Its network
  networks: { ...setOf(text), ...named({ keys: attachment, null: true }) },
  ports: setOf({ ...scalar, keys: port }),
  hostname: text,
  extra_hosts: assignments,
  dns: { ...text, ...setOf(text) },
  dns_search: { ...text, ...setOf(text) },
  // Its files
  read_only: flag,
  volumes: { list: { ...text, ...requiring(mount, 'type') } },
  configs: fileReferences,
  secrets: fileReferences,
  ...unsupportedServiceKeys,
}

const resource: Keys = { name: text, labels: assignments, external: { ...flag, ...lenient({ name: text }) } }
const driver: Keys = { driver: text, driver_opts: options }
const content: Keys = { file: text, template_driver: text }
const ipam: Shape = { keys: { driver: text, config: { list: { keys: { subnet: text } } } } }

export const composeSchema: Shape = {
  keys: {
    version: matching(/^3(?:\.(?:\d|1[0-3]))?$/, 'a Compose file version from "3" to "3.13"'),
    services: named({ keys: service }),
    networks: named({ keys: { ...resource, ...driver, ipam, internal: flag, attachable: flag }, null: true }),
    volumes: named({ keys: { ...resource, ...driver }, null: true }),
    configs: named({ keys: { ...resource, ...content } }),
    secrets: named({ keys: { ...resource, ...content, ...driver } }),
  },
}
