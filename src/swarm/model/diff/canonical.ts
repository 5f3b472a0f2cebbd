/**
 * A canonical form for declared and live services, so that equivalent specs are equal: names replace ids, the Engine's defaults are filled
 * in, unordered lists are sorted, and empty values are dropped.
 */
import { byText } from '../compose/shapes.ts'
import { isMap, mapOf, type Json, type JsonMap } from '../../../lib/yaml/document.ts'
import { canonicalAddress } from '../objects/addresses.ts'

const second = 1_000_000_000
/** Fields that the Engine sets itself. */
const engineManaged: ReadonlySet<string> = new Set(['ForceUpdate', 'Runtime'])

/** `networkName` maps a network id to its name, and returns an unknown id unchanged. */
export const canonicalService = (spec: JsonMap, networkName: (id: string) => string): JsonMap => {
  const task = mapOf(spec['TaskTemplate'])
  const container = mapOf(task['ContainerSpec'])
  const endpoint = mapOf(spec['EndpointSpec'])
  const restart = mapOf(task['RestartPolicy'])
  const placement = mapOf(task['Placement'])
  return tidy({
    Labels: spec['Labels'] ?? {},
    TaskTemplate: {
      ...Object.fromEntries(Object.entries(task).filter(([key]) => !engineManaged.has(key))),
      ContainerSpec: {
        StopGracePeriod: 10 * second,
        ...container,
        Isolation: keyword(container['Isolation'], 'default'),
        DNSConfig: dnsOf(mapOf(container['DNSConfig'])),
        Env: envOf(container['Env']),
        Mounts: keyed(listOf(container['Mounts']).map(mountOf), (one) => textOf(one['Target'])),
        Secrets: keyed(container['Secrets'], (one) => textOf(mapOf(one['File'])['Name']), ['SecretID']),
        Configs: keyed(container['Configs'], (one) => textOf(mapOf(one['File'])['Name']), ['ConfigID']),
        Ulimits: keyed(container['Ulimits'], (one) => textOf(one['Name']), ['Name']),
        CapabilityAdd: sorted(container['CapabilityAdd']),
        CapabilityDrop: sorted(container['CapabilityDrop']),
      },
      RestartPolicy: { Delay: 5 * second, ...restart, Condition: keyword(restart['Condition'], 'any') },
      // The Docker CLI copies `Platforms` from the image's manifest, and no stack file can declare them.
      Placement: { ...placement, Platforms: null, Constraints: sorted(placement['Constraints']) },
      Networks: keyed(task['Networks'], (one) => networkName(textOf(one['Target'])), ['Target']),
    },
    Mode: modeOf(mapOf(spec['Mode'])),
    UpdateConfig: updateOf(mapOf(spec['UpdateConfig'])),
    RollbackConfig: updateOf(mapOf(spec['RollbackConfig'])),
    EndpointSpec: { ...endpoint, Mode: keyword(endpoint['Mode'], 'vip'), Ports: portsOf(endpoint['Ports']) },
  }) as JsonMap
}

const listOf = (value: Json | undefined): Json[] => (Array.isArray(value) ? value : [])
const textOf = (value: Json | undefined): string => (typeof value === 'string' ? value : '')
const sorted = (value: Json | undefined): Json => listOf(value).map(textOf).toSorted(byText)
/** The Engine stores keywords in lower case, and an empty one as its default. */
const keyword = (value: Json | undefined, otherwise: string): string => textOf(value).toLowerCase() || otherwise

const updateOf = (given: JsonMap): JsonMap => ({
  Parallelism: 1,
  ...given,
  FailureAction: keyword(given['FailureAction'], 'pause'),
  Order: keyword(given['Order'], 'stop-first'),
  // The Engine treats 0 as unset.
  Monitor: given['Monitor'] || 5 * second,
  // The Engine stores a 32-bit float.
  MaxFailureRatio: Number(Math.fround(Number(given['MaxFailureRatio'] ?? 0)).toPrecision(6)),
})

/** Engine 29 reports addresses in their shortest form. */
const dnsOf = (given: JsonMap): JsonMap => ({
  ...given,
  Nameservers: listOf(given['Nameservers']).map((one) => canonicalAddress(textOf(one)) ?? one),
})

const mountOf = (value: Json): JsonMap => {
  const bind = mapOf(mapOf(value)['BindOptions'])
  return { ...mapOf(value), BindOptions: { ...bind, Propagation: keyword(bind['Propagation'], '') } }
}

const envOf = (value: Json | undefined): JsonMap =>
  Object.fromEntries(
    listOf(value).map((one) => {
      const text = textOf(one)
      const at = text.indexOf('=')
      return at < 0 ? [text, '(taken from the node)'] : [text.slice(0, at), `=${text.slice(at + 1)}`]
    }),
  )

const keyed = (value: Json | undefined, key: (one: JsonMap) => string, without: readonly string[] = []): JsonMap =>
  Object.fromEntries(
    listOf(value).map((one) => {
      const map = mapOf(one)
      const rest = Object.fromEntries(Object.entries(map).filter(([name]) => !without.includes(name)))
      return [key(map), { ...rest, ...(Array.isArray(rest['Aliases']) && { Aliases: sorted(rest['Aliases']) }), there: true }]
    }),
  )

const portsOf = (value: Json | undefined): JsonMap =>
  Object.fromEntries(
    listOf(value).map((one) => {
      const { Protocol, TargetPort = 0, PublishedPort = 0, PublishMode } = mapOf(one)
      const published = PublishedPort === 0 ? 'any' : JSON.stringify(PublishedPort)
      return [`${published}:${JSON.stringify(TargetPort)}/${keyword(Protocol, 'tcp')}`, keyword(PublishMode, 'ingress')]
    }),
  )

const modeDefaults: Readonly<Record<string, JsonMap>> = {
  Replicated: { Replicas: 1 },
  ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 },
}

const modeOf = (mode: JsonMap): JsonMap => {
  const [name = 'Replicated'] = Object.keys(mode).filter((key) => mode[key] !== null)
  const given = mapOf(mode[name])
  return { kind: name, ...modeDefaults[name], ...given }
}

/** Removes null, false, 0, "", [] and {}. In maps of strings, "" is a value and is kept. */
const tidy = (value: Json, key = ''): Json | undefined => {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map((one) => tidy(one) ?? one)
  if (isMap(value)) {
    const texts = ['Labels', 'Options', 'DriverOpts', 'Env', 'Sysctls'].includes(key)
    const entries = Object.entries(value).flatMap(([name, one]) => {
      const clean = texts ? one : tidy(one, name)
      return clean === undefined || clean === null ? [] : [[name, clean] as const]
    })
    return entries.length === 0 ? undefined : Object.fromEntries(entries)
  }
  // Zero replicas is a setting, not an empty value.
  if (value === 0 && key === 'Replicas') return value
  return value === null || value === false || value === 0 || value === '' ? undefined : value
}
