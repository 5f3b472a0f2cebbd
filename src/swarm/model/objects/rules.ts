/** The rules by which Swarm rejects a service spec whatever else is deployed. Conversion already enforces those on names and mount targets. */
import { templateProblem } from '../../../model/swarm/templates.ts'
import type { ContainerSpec, ServiceSpec } from './types.ts'

const component = '[a-z0-9]+(?:(?:\\.|__?|-+)[a-z0-9]+)*'
const registry = '(?:localhost|(?=[^/]*[.:A-Z])(?:[a-zA-Z0-9][a-zA-Z0-9.-]*|\\[[a-fA-F0-9:]+\\]))(?::\\d+)?'
const digest = '(?:sha256:[a-f0-9]{64}|sha384:[a-f0-9]{96}|sha512:[a-f0-9]{128})'
const reference = new RegExp(`^(?![a-f0-9]{64}$)(?:${registry}/)?${component}(?:/${component})*(?::\\w[\\w.-]{0,127})?(?:@${digest})?$`)
const constraint = /^\s*[a-z_][\w.-]+\s*[=!]=\s*[\w:.*()?+[\]\\^$|/-][\w\s:.*()?+[\]\\^$|/-]*$/i

const millisecond = 1e6
/** Swarm accepts limits as low as these reservations, but then no node can start the container. */
const minimums = [
  { key: 'Limits', cpus: 0.01, mebibytes: 6 },
  { key: 'Reservations', cpus: 0.001, mebibytes: 4 },
] as const

/** Zero selects the default. */
const isBelow = (value: number | undefined, least: number): boolean => value !== undefined && value !== 0 && value < least

const resourceProblems = ({ TaskTemplate: { Resources: resources } }: ServiceSpec): string[] =>
  minimums.flatMap(({ key, cpus, mebibytes }) => {
    const path = `deploy.resources.${key.toLowerCase()}`
    return [
      ...(isBelow(resources?.[key]?.NanoCPUs, cpus * 1e9) ? [`${path}.cpus is below Docker's minimum: use at least ${cpus}`] : []),
      ...(isBelow(resources?.[key]?.MemoryBytes, mebibytes * 2 ** 20)
        ? [`${path}.memory is below Docker's minimum: use at least ${mebibytes}M (a number without a unit means bytes)`]
        : []),
    ]
  })

const durationProblems = ({ TaskTemplate: task, UpdateConfig: update }: ServiceSpec): string[] => {
  const health = task.ContainerSpec.Healthcheck
  const checks = {
    interval: health?.Interval,
    timeout: health?.Timeout,
    start_period: health?.StartPeriod,
    start_interval: health?.StartInterval,
  }
  const delays = {
    'restart_policy.delay': task.RestartPolicy?.Delay,
    'restart_policy.window': task.RestartPolicy?.Window,
    'update_config.delay': update?.Delay,
    'update_config.monitor': update?.Monitor,
  }
  return [
    ...Object.entries(checks).flatMap(([key, value]) =>
      isBelow(value, millisecond) ? [`healthcheck.${key} is below Swarm's minimum: use at least 1ms`] : [],
    ),
    ...Object.entries(delays).flatMap(([key, value]) => (isBelow(value, 0) ? [`deploy.${key} is negative: use 0s or more`] : [])),
  ]
}

const portProblems = ({ EndpointSpec: { Mode: mode, Ports: ports = [] } }: ServiceSpec): string[] => {
  const published = ports.flatMap((one) => (one.PublishedPort ? [`${one.PublishedPort}/${one.Protocol.toLowerCase() || 'tcp'}`] : []))
  const twice = [...Map.groupBy(published, (port) => port)].flatMap(([port, all]) => (all.length > 1 ? [port] : []))
  const needsVip = mode === 'dnsrr' && ports.some((one) => one.PublishMode.toLowerCase() !== 'host')
  return [
    ...twice.map((port) => `port ${port} is published twice: remove one of the entries`),
    ...(needsVip ? ['endpoint_mode dnsrr cannot be used with ingress ports: publish them with "mode: host", or use vip'] : []),
  ]
}

const templateProblems = ({ Env: variables = [], Hostname: hostname, Mounts: mounts = [] }: ContainerSpec): string[] => {
  const places = [
    { place: 'hostname', texts: [hostname] },
    ...variables.map((entry) => {
      const [name = ''] = entry.split('=', 1)
      return { place: `environment variable ${name}`, texts: [entry.slice(name.length)] }
    }),
    ...mounts.map(({ Source, Target, VolumeOptions: options }) => ({
      place: `the mount at ${Target}`,
      texts: [Source, Target, ...Object.values(options?.Labels ?? {}), ...Object.values(options?.DriverConfig?.Options ?? {})],
    })),
  ]
  return places.flatMap(({ place, texts }) => {
    const problem = texts.map((text) => templateProblem(text ?? '')).find((one) => one !== null)
    const fix = 'use a placeholder such as {{.Task.Slot}}, or write {{"{{"}} for literal braces'
    return problem === undefined ? [] : [`Swarm expands ${place} as a Go template, and it has ${problem}: ${fix}`]
  })
}

/** One line for each broken rule, with its remedy. */
export const specProblems = (spec: ServiceSpec): string[] => {
  const { ContainerSpec: container, Placement: placement } = spec.TaskTemplate
  const files = [...(container.Configs ?? []), ...(container.Secrets ?? [])]
  return [
    ...(reference.test(container.Image)
      ? []
      : [`image "${container.Image}" is not a valid reference: use a lowercase name[:tag][@digest]`]),
    ...(placement?.Constraints ?? [])
      .filter((one) => !constraint.test(one))
      .map((one) => `placement constraint "${one}" is invalid: use KEY==VALUE or KEY!=VALUE, without quotes, commas or other operators`),
    ...(files.some((one) => one.File.Name === '') ? ['a config or secret has an empty target: set a file name, or remove "target"'] : []),
    ...resourceProblems(spec),
    ...durationProblems(spec),
    ...portProblems(spec),
    ...templateProblems(container),
  ]
}
