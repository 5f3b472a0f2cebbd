/** Translates a workflow job's services, and the variables that point its tests at them. */
import { mostServices, type Services } from '../../provision/services.ts'
import { listOf, type Mapping, mappingOf, type TestJob, textOf } from './workflow.ts'

export interface Translated {
  services: Services
  env: Record<string, string>
  /** What could not be translated. */
  gaps: string[]
}

/** For a service that publishes no port, as in a job that runs in a container. */
const usualPorts = [
  [/postg|pgvector|timescale/, 5432],
  [/mysql|mariadb/, 3306],
  [/redis|valkey/, 6379],
  [/mongo/, 27_017],
  [/memcached/, 11_211],
  [/rabbitmq/, 5672],
  [/(elastic|open)search/, 9200],
] as const

/** The variable that makes an official image listen on another port. */
const portVariables = [
  [/postg|pgvector|timescale/, 'PGPORT'],
  [/mysql|mariadb/, 'MYSQL_TCP_PORT'],
] as const

const portsOf = (given: unknown, literal: TestJob['literal']): { published: string | undefined; usual: number } => {
  const service = typeof given === 'string' ? { image: given } : mappingOf(given)
  const [, published, own] = /(?:(\d+):)?(\d+)(?:\/tcp)?$/.exec(literal(listOf(service['ports'])[0]) ?? '') ?? []
  return { published, usual: Number(own ?? usualPorts.find(([pattern]) => pattern.test(literal(service['image']) ?? ''))?.[1]) }
}

export const translateServices = ({ services, env, literal }: TestJob): Translated => {
  const result: Translated = { services: {}, env: {}, gaps: [] }
  const literalsOf = (variables: Mapping, owner: string): [string, string][] =>
    Object.entries(variables).flatMap(([name, value]): [string, string][] => {
      const text = literal(value ?? '')
      if (text === null) result.gaps.push(`the variable ${name} of ${owner} is not a literal; set it under its env`)
      return text === null ? [] : [[name, text]]
    })
  // The workflow's published ports, each with the port on which the service itself listens.
  const moved = new Map<string, string>()
  for (const [name, given] of Object.entries(services)) {
    const service = typeof given === 'string' ? { image: given } : mappingOf(given)
    const image = literal(service['image'])
    if (image === '') continue
    const { published, usual } = portsOf(given, literal)
    // Services share one address, so those with the same port listen on their published ones.
    const isShared = Object.values(services).filter((one) => portsOf(one, literal).usual === usual).length > 1
    const portVariable = portVariables.find(([pattern]) => pattern.test(image ?? ''))?.[1]
    const port = isShared && portVariable && published ? Number(published) : usual
    const others = Object.values(result.services)
    const skip = (why: string): void => void result.gaps.push(`the service ${name} was left out, because ${why}`)
    if (image === null) skip('its image is not a literal')
    else if (Number.isNaN(port)) skip('its port is unknown')
    else if (others.some((one) => one.port === port)) skip(`another one listens on port ${port}; give it another port with args`)
    else if (others.length === mostServices) skip(`a box can have only ${mostServices}`)
    else {
      const variables = literalsOf(mappingOf(service['env']), `the service ${name}`)
      if (portVariable && port !== usual) variables.push([portVariable, String(port)])
      result.services[name.toLowerCase().replaceAll('_', '-')] = {
        image,
        port,
        ...(variables.length > 0 && { env: Object.fromEntries(variables) }),
      }
      if (published !== undefined) moved.set(published, String(port))
      const options =
        textOf(service['options'])
          .replaceAll(/"[^"]*"|'[^']*'/g, '')
          .match(/(?<=^|\s)--?(?!health)\w[\w-]*/g) ?? []
      const dropped = [...['volumes', 'credentials', 'command', 'entrypoint'].filter((key) => key in service), ...options]
      if (dropped.length > 0) result.gaps.push(`the service ${name} also had: ${dropped.join(', ')}`)
    }
  }
  for (const [name, value] of literalsOf(env, 'the tests')) {
    const ports = /PORT/i.test(name) ? /^\d+$/g : /(?<=(?:localhost|127\.0\.0\.1):|port=)\d+/g
    if (/^(?!LEASEHOLD_|_lh_)[A-Za-z_]\w*$/.test(name)) result.env[name] = value.replaceAll(ports, (port) => moved.get(port) ?? port)
    else result.gaps.push(`the variable ${name} has a name that a box cannot take`)
  }
  return result
}
