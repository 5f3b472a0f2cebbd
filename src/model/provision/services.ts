/** Containers that run beside a box, such as a database, and end with it. */
import { isMapping } from '../../lib/mapping.ts'
import { LeaseholdError } from '../errors.ts'

export interface Service {
  image: string
  /** The service is ready once it listens on this port. The box reaches it as `localhost`, and by its name. */
  port: number
  /** They are treated as secrets. */
  env?: Record<string, string>
  /** Replaces the image's command. */
  args?: string[]
  /** A further check that runs in the service: a shell script, or a program and its arguments. */
  ready?: string | string[]
}

export type Services = Record<string, Service>

export const mostServices = 5
export const serviceStartMs = 300_000

const words = { type: 'array', items: { type: 'string' } }

/** For the API and for editors. `parseServices` has the full rules. */
export const servicesSchema = {
  type: 'object',
  additionalProperties: {
    type: 'object',
    required: ['image', 'port'],
    additionalProperties: false,
    properties: {
      image: { type: 'string' },
      port: { type: 'integer', description: 'The port on which it listens.' },
      env: { type: 'object', additionalProperties: true, description: 'Its variables, with literal strings.' },
      args: { ...words, description: "Replaces the image's command." },
      ready: { anyOf: [words, { type: 'string' }], description: 'A further readiness check, which runs in the service.' },
    },
  },
}

const refuse = (problem: string): never => {
  throw new LeaseholdError('bad_request', problem)
}

const isText = (value: unknown): value is string => typeof value === 'string' && !value.includes('\0')
const isWords = (value: unknown): value is string[] => Array.isArray(value) && value.length > 0 && value.every(isText)
const sorted = (mapping: object): [string, unknown][] => Object.entries(mapping).toSorted(([a], [b]) => (a < b ? -1 : 1))

const parseService = (name: string, given: unknown): Service => {
  const bad = (problem: string): never => refuse(`service ${name} ${problem}`)
  if (!/^[a-z][a-z\d-]{0,30}$/.test(name) || name === 'localhost')
    refuse(`${JSON.stringify(name)} is not a service name: use up to 31 lower-case letters, digits and -`)
  if (!isMapping(given)) bad('must be a mapping, such as { image: "redis:7", port: 6379 }')
  const { image, port, env, args, ready, ...rest } = given as Record<string, unknown>
  const [unknown] = Object.keys(rest)
  if (unknown !== undefined) bad(`has the unknown key "${unknown}"; the keys are image, port, env, args, ready`)
  if (!isText(image) || !/^[!-~]{1,500}$/.test(image)) return bad('needs an image, such as postgres:17')
  const number = isText(port) && /^\d+$/.test(port) ? Number(port) : port
  if (typeof number !== 'number' || !Number.isInteger(number) || number < 1 || number > 65_535)
    return bad('needs the one port on which it listens, such as 5432')
  const service: Service = { image, port: number }
  if (env != null && !isMapping(env)) bad('needs env as a mapping of names to values')
  for (const [key, value] of sorted(env ?? {})) {
    if (!/^[A-Za-z_][\w.-]*$/.test(key)) bad('has a variable whose name is not of letters, digits and _ . -')
    service.env = {
      ...service.env,
      [key]: isText(value) ? value : bad(`needs a string for its variable ${key}; none is forwarded to a service`),
    }
  }
  if (args != null) service.args = isWords(args) ? args : bad('needs args as a list of strings')
  if (ready != null) service.ready = isText(ready) || isWords(ready) ? ready : bad('needs ready as a script, or a list of strings')
  return service
}

/** @returns them with sorted keys, so that equal requests serialise equally. @throws LeaseholdError bad_request, without any variable's value */
export const parseServices = (given: unknown): Services => {
  if (given != null && !isMapping(given)) refuse('expected a mapping of names to services')
  const services = sorted(given ?? {}).map(([name, service]) => [name, parseService(name, service)] as const)
  if (services.length > mostServices) refuse(`a box can have at most ${mostServices} services`)
  for (const [port, users] of Map.groupBy(services, ([, service]) => service.port))
    if (users.length > 1)
      refuse(
        `services ${users.map(([name]) => name).join(' and ')} share the box's network, so only one can use port ${port}; move one with its args or env`,
      )
  return Object.fromEntries(services)
}

/**
 * A backend's limits apply to each container, so only an admin may choose any image.
 * @param images those that every user may choose; undefined if the backend has no services
 * @throws LeaseholdError bad_request or forbidden
 */
export const requireServicesAllowed = (
  services: Services,
  backend: { name: string; images: readonly string[] | undefined },
  isAdmin: boolean,
): void => {
  for (const { image } of Object.values(services)) {
    if (backend.images === undefined)
      refuse(
        `backend "${backend.name}" cannot run services, which need provider docker without a runtime; choose another backend, or omit them`,
      )
    if (!isAdmin && !backend.images?.includes(image))
      throw new LeaseholdError(
        'forbidden',
        `backend "${backend.name}" does not allow the service image ${image}; an admin can add it to the setting serviceImages`,
      )
  }
}
