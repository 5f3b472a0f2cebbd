/** Translates a workflow job's services, and points the job at their names and ports in a box. */
import { mostServices, type Services } from '../../provision/services.ts'
import { shellWords } from '../../../lib/shell-words.ts'
import { isLiteral, listOf, type Mapping, mappingOf, textOf, variablesIn } from './expressions.ts'
import { action, edits, missingService, type Note, remark } from './notes.ts'
import { outsideDatabases, type Variables } from './variables.ts'
import type { Job, Step } from './workflow.ts'

/** For a service that publishes several ports, or none. */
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

const nameInBox = (name: string): string =>
  name
    .toLowerCase()
    .replaceAll(/[^a-z\d]/g, '-')
    .replace(/^(?![a-z])|^(?=localhost$)/, 'service-')
    .slice(0, 31)

const readService = (name: string, service: Mapping) => {
  const image = textOf(service['image'])
  const ports = listOf(service['ports']).map((entry) => {
    const [, published, own] = /(?:(\d+):)?(\d+)(?:\/tcp)?$/.exec(textOf(entry)) ?? []
    return { published: Number(published ?? own), own: Number(own) }
  })
  const usual = Number(usualPorts.find(([pattern]) => pattern.test(image))?.[1])
  const main = ports.find(({ own }) => own === usual) ?? ports[0] ?? { published: usual, own: usual }
  const words = shellWords(textOf(service['options']).trim())
  const options = words?.flatMap((word) => /^(--[\w-]+)=(.*)/s.exec(word)?.slice(1) ?? [word]) ?? []
  const check = options.find((_, at) => options[at - 1] === '--health-cmd') ?? ''
  const assignments = options.filter((_, at) => /^(-e|--env)$/.test(options[at - 1] ?? ''))
  const assigned = assignments.flatMap((word) => (word.includes('=') ? [word.split(/=(.*)/s, 2)] : []))
  const env: Variables = { ...variablesIn(Object.fromEntries(assigned)), ...variablesIn(service['env']) }
  const dropped = [
    ...assignments.filter((word) => !word.includes('=')).map((word) => `the variable ${word}`),
    ...Object.keys(service).filter((key) => !['image', 'ports', 'env', 'options'].includes(key)),
    ...(textOf(service['env']) ? ['env'] : []),
    ...(words === null || !options.every(isLiteral) ? ['options'] : []),
    ...options.flatMap((word) => /^(--(?!health|env$)[\w-]+|-(?!e$)\w)/.exec(word)?.[0] ?? []),
  ]
  return { name, image, ports, main, ready: isLiteral(check) ? check : '', env, dropped }
}

const hostPlaces = /(?<=@|@tcp\(|:\/\/|(?:host|hostname|server|addr)[= ]["']?|-h ?)[\w-]+(?![\w.-]|[^\s/]*@)|(?<==)[\w-]+(?=:\d+$)/gi
const portPlaces = /(?<=(?:localhost|127\.0\.0\.1)[: ]|port\w*[= ]["']?|-p ?)\d+/gi

/** @returns also the job with every changed name and port replaced */
export const translateServices = (job: Job): { services: Services; job: Job; notes: Note[] } => {
  const given = Object.entries(job.services)
    .map(([name, service]) => readService(name, typeof service === 'string' ? { image: service } : mappingOf(service)))
    .filter(({ image }) => image !== '')
  const services: Services = {}
  const notes: Note[] = []
  const moved = new Map<string, string>()
  const rename = (text: string): string =>
    text.replaceAll(hostPlaces, (host) => (Object.hasOwn(job.services, host) ? nameInBox(host) : host))
  const redirect = (text: string): string => rename(text).replaceAll(portPlaces, (port) => moved.get(port) ?? port)
  const rewrite = (variables: Variables, change: (text: string) => string): Variables =>
    Object.fromEntries(Object.entries(variables).map(([name, value]) => [name, change(`${name}=${value}`).slice(name.length + 1)]))
  for (const { name, image, ports, main, ready, env, dropped } of given) {
    // Services share one address, so those with the same port listen on their published ones.
    const isShared = given.filter((one) => one.main.own === main.own).length > 1
    const portVariable = portVariables.find(([pattern]) => pattern.test(image))?.[1]
    const port = isShared && portVariable ? main.published : main.own
    const others = Object.values(services)
    const leaveOut = (reason: string, edit = edits.service): void =>
      void notes.push(missingService(`the service ${name}, because ${reason}`, edit))
    if (!isLiteral(image)) leaveOut('its image is not a literal')
    else if (Number.isNaN(port)) leaveOut('its port is unknown')
    else if (others.some((one) => one.port === port))
      leaveOut(`another one listens on port ${port}`, `${edits.service}, with args for another port`)
    else if (others.length === mostServices) leaveOut(`a box can have only ${mostServices}`, 'add a job with its own services')
    else {
      const outside = outsideDatabases(env, Object.keys(job.services))
      const variables: Variables = portVariable && port !== main.own ? { [portVariable]: String(port) } : {}
      for (const [key, value] of Object.entries(rewrite(env, rename))) {
        if (!isLiteral(value)) notes.push(action(`the variable ${key} of the service ${name} is not a literal; set it under its env`))
        else if (outside.includes(key))
          notes.push(
            action(`the variable ${key} of the service ${name} may name a database outside the box; check it, and set it under its env`),
          )
        else variables[key] = value
      }
      services[nameInBox(name)] = {
        image,
        port,
        ...(Object.keys(variables).length > 0 && { env: variables }),
        ...(ready && { ready: rename(ready).replaceAll(portPlaces, (one) => (Number(one) === main.own ? String(port) : one)) }),
      }
      for (const { published, own } of ports.filter((one) => one.own && one.published !== one.own && one.published !== port)) {
        moved.set(String(published), String(own))
        notes.push(action(`the service ${name} listens on port ${own}, not ${published}; change any file that has the old port`))
      }
      if (nameInBox(name) !== name)
        notes.push(action(`the service ${name} is named ${nameInBox(name)} in the box; change any file that has the old host name`))
      const note = dropped.every((one) => /^--(name|shm-size|tmpfs|mount|restart|memory|cpus|ulimit)$/.test(one)) ? remark : action
      const hasFiles = dropped.some((one) => /^(volumes|-v|--volume)$/.test(one))
      const instead = hasFiles ? '; run any start-up SQL from jobs.test.run instead, as with "psql -f"' : ''
      if (dropped.length > 0) notes.push(note(`the service ${name} also had: ${dropped.join(', ')}${instead}`))
    }
  }
  const steps = job.steps.map((step): Step => ({ ...step, script: redirect(step.script), env: rewrite(step.env, redirect) }))
  return { services, notes, job: { ...job, steps, env: rewrite(job.env, redirect) } }
}
