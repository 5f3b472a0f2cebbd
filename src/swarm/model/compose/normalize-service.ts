/** One service of one Compose file, with every short form written out. */
import { isMap, type Json, type JsonMap } from '../../../lib/yaml/document.ts'
import { normalizeDeploy } from './normalize-deploy.ts'
import { parseMount } from './mounts.ts'
import { parsePorts } from './ports.ts'
import { byText, compact, pairs, scalarText, stringList, textMap } from './shapes.ts'
import { shellWords } from '../../../lib/shell-words.ts'
import type { FileRef, HealthCheckDef, MountDef, Port, Problem, ServiceDef } from './types.ts'
import { goDuration } from './units.ts'
import type { Values } from '../interpolate.ts'
import type { EnvLine } from './env-file.ts'

type At = readonly (string | number)[]

export const normalizeService = (value: JsonMap, path: At, around: Surroundings, problems: Problem[]): ServiceDef => {
  const read = <T>(key: string, how: (given: Json, at: At) => T | undefined): T | undefined => {
    const given = value[key]
    return given === undefined || given === null ? undefined : how(given, [...path, key])
  }
  const blame = (at: At, message: string, fix: string | null = null): undefined => void problems.push({ path: at, message, fix })
  const words = (given: Json, at: At): string[] | undefined =>
    Array.isArray(given)
      ? given.map(scalarText)
      : (shellWords(scalarText(given)) ?? blame(at, 'unterminated quote', 'Close the quote, or use a list'))
  const text = (given: Json): string => scalarText(given)
  const flag = (given: Json): boolean => given === true
  return compact<ServiceDef>({
    image: read('image', text),
    command: read('command', words),
    entrypoint: read('entrypoint', words),
    hostname: read('hostname', text),
    user: read('user', text),
    working_dir: read('working_dir', text),
    stop_signal: read('stop_signal', text),
    stop_grace_period: read('stop_grace_period', (given) => goDuration(scalarText(given)) ?? undefined),
    isolation: read('isolation', text),
    restart: read('restart', text),
    oom_score_adj: read('oom_score_adj', Number),
    tty: read('tty', flag),
    stdin_open: read('stdin_open', flag),
    read_only: read('read_only', flag),
    init: read('init', flag),
    environment: environmentOf(value, around),
    labels: read('labels', textMap),
    sysctls: read('sysctls', textMap),
    extra_hosts: read('extra_hosts', (given, at) => hostsOf(given, at, problems)),
    dns: read('dns', stringList),
    dns_search: read('dns_search', stringList),
    cap_add: read('cap_add', stringList),
    cap_drop: read('cap_drop', stringList),
    healthcheck: read('healthcheck', (given) => healthCheckOf(given as JsonMap)),
    logging: read('logging', (given) => {
      const { driver, options } = given as JsonMap
      return compact<NonNullable<ServiceDef['logging']>>({
        driver: driver === undefined ? undefined : scalarText(driver),
        options: options === undefined || options === null ? undefined : textMap(options),
      })
    }),
    networks: read('networks', networksOf),
    ports: read('ports', (given, at) => (given as Json[]).flatMap((one, index) => portsOf(one, [...at, index], problems))),
    volumes: read('volumes', (given, at) => (given as Json[]).flatMap((one, index) => mountOf(one, [...at, index], problems))),
    configs: read('configs', (given) => (given as Json[]).map(fileRefOf)),
    secrets: read('secrets', (given) => (given as Json[]).map(fileRefOf)),
    ulimits: read('ulimits', (given) =>
      Object.fromEntries(
        Object.entries(given as JsonMap).map(([name, one]) => [
          name,
          isMap(one) ? { soft: Number(one['soft']), hard: Number(one['hard']) } : { soft: Number(one), hard: Number(one) },
        ]),
      ),
    ),
    deploy: read('deploy', (given, at) => normalizeDeploy(given as JsonMap, at, problems)),
  })
}

/** Applies `env_file`, then `environment`. A missing or empty value is taken from the values files. */
const environmentOf = (value: JsonMap, around: Surroundings): Record<string, string | null> | undefined => {
  const files = value['env_file']
  const environment = value['environment']
  if ((files ?? null) === null && (environment ?? null) === null) return undefined
  const result: Record<string, string | null> = {}
  const put = (name: string, given: string | null): void => {
    result[name] = (given === null || given === '' ? around.values.get(name) : undefined) ?? given
  }
  for (const file of files === undefined || files === null ? [] : stringList(files)) {
    for (const { name, value: given } of around.envFile(file) ?? []) {
      // A bare name without any value is dropped from an `env_file`, but kept in `environment`.
      if (given !== null || around.values.has(name)) put(name, given)
    }
  }
  if (environment !== undefined && environment !== null)
    for (const [name, given] of Object.entries(pairs(environment, null))) put(name, given)
  return result
}

/** An entry is `host=address` or `host:address`; an IPv6 address may be in brackets. */
const hostsOf = (given: Json, path: At, problems: Problem[]): NonNullable<ServiceDef['extra_hosts']> => {
  const entries = isMap(given)
    ? Object.entries(given)
        .map(([host, address]) => (address === null ? host : `${host}:${scalarText(address)}`))
        .toSorted(byText)
    : stringList(given)
  return entries.flatMap((entry) => {
    const at = entry.indexOf(entry.includes('=') ? '=' : ':')
    if (at >= 0) return [{ host: entry.slice(0, at), address: entry.slice(at + 1).replace(/^\[(.*)\]$/, '$1') }]
    problems.push({ path, message: `the extra host "${entry}" has no address and is ignored`, fix: 'Write host=address', warning: true })
    return []
  })
}

const healthCheckOf = (given: JsonMap): HealthCheckDef => {
  const time = (key: string): number | undefined =>
    given[key] === undefined ? undefined : (goDuration(scalarText(given[key])) ?? undefined)
  const test = given['test']
  return compact<HealthCheckDef>({
    test: test === undefined ? undefined : Array.isArray(test) ? test.map(scalarText) : ['CMD-SHELL', scalarText(test)],
    interval: time('interval'),
    timeout: time('timeout'),
    start_period: time('start_period'),
    start_interval: time('start_interval'),
    retries: typeof given['retries'] === 'number' ? given['retries'] : undefined,
    disable: given['disable'] === true ? true : undefined,
  })
}

const networksOf = (given: Json): NonNullable<ServiceDef['networks']> =>
  Object.fromEntries(
    isMap(given)
      ? Object.entries(given).map(([name, one]) => [
          name,
          isMap(one)
            ? { aliases: stringList(one['aliases'] ?? []), ...(isMap(one['driver_opts']) && { driver_opts: textMap(one['driver_opts']) }) }
            : null,
        ])
      : stringList(given).map((name) => [name, null]),
  )

const portsOf = (given: Json, path: At, problems: Problem[]): Port[] => {
  if (isMap(given)) {
    const text = (key: string, otherwise: string): string => (typeof given[key] === 'string' ? given[key] : otherwise)
    const number = (key: string): number => (typeof given[key] === 'number' ? given[key] : 0)
    return [{ target: number('target'), published: number('published'), protocol: text('protocol', 'tcp'), mode: text('mode', 'ingress') }]
  }
  const parsed = parsePorts(scalarText(given))
  if (parsed.ok) return parsed.ports
  problems.push({ path, message: parsed.message, fix: parsed.fix })
  return []
}

const mountOf = (given: Json, path: At, problems: Problem[]): MountDef[] => {
  if (isMap(given)) {
    const text = (key: string): string | undefined => (typeof given[key] === 'string' ? given[key] : undefined)
    const inner = (key: string, name: string): Json | undefined => (isMap(given[key]) ? given[key][name] : undefined)
    const type = text('type') as MountDef['type']
    const subpath = inner('volume', 'subpath')
    const propagation = inner('bind', 'propagation')
    const size = inner('tmpfs', 'size')
    for (const other of ['bind', 'volume', 'tmpfs']) {
      if (other !== type && given[other] !== undefined) {
        problems.push({
          path: [...path, other],
          message: `${other} options do not apply to a mount of type ${type}`,
          fix: 'Remove the options',
          of: 'key',
        })
      }
    }
    return [
      compact<MountDef>({
        type,
        source: text('source'),
        target: text('target') ?? '',
        readOnly: typeof given['read_only'] === 'boolean' ? given['read_only'] : undefined,
        propagation: typeof propagation === 'string' ? propagation : undefined,
        nocopy: inner('volume', 'nocopy') === true ? true : undefined,
        subpath: typeof subpath === 'string' && subpath !== '' ? subpath : undefined,
        tmpfsBytes: typeof size === 'number' ? size : undefined,
      }),
    ]
  }
  const parsed = parseMount(scalarText(given))
  if (!parsed.ok) {
    problems.push({ path, message: parsed.message, fix: parsed.fix })
    return []
  }
  for (const option of parsed.ignored)
    problems.push({ path, message: `the mount option "${option}" is ignored by Swarm`, fix: 'Remove the option', warning: true })
  return [parsed.mount]
}

const fileRefOf = (given: Json): FileRef => {
  if (!isMap(given)) return { source: scalarText(given) }
  const text = (key: string): string | undefined => (typeof given[key] === 'string' ? given[key] : undefined)
  return compact<FileRef>({
    source: text('source') ?? '',
    target: text('target'),
    uid: text('uid'),
    gid: text('gid'),
    mode: typeof given['mode'] === 'number' ? given['mode'] : undefined,
  })
}

/** The external inputs of normalization. */
export interface Surroundings {
  values: Values
  /** The lines of an `env_file`, by its path as written. Undefined if it could not be read, which is reported elsewhere. */
  envFile: (path: string) => readonly EnvLine[] | undefined
}
