/**
 * Global setup of the merge and release tiers: one PostgreSQL server, and on demand a Docker Engine, a Swarm, moto and the container image.
 * `LEASEHOLD_TEST_POSTGRES_URL` names an existing server to use instead (14 or newer, with a role that may create databases).
 */
import type { TestProject } from 'vitest/node'
import { motoProblem, startMoto } from '../aws/moto.ts'
import { dockerProblem, startDocker } from './docker.ts'
import { type OnDemand, offer } from './on-demand.ts'
import { postgresDatabase } from '../databases.ts'
import { buildImage, imageProblem } from '../deploy/image.ts'
import { tier } from '../tiers.ts'
import { type Postgres, postgresPrograms, startPostgres } from './postgres.ts'
import { launchSwarm } from './swarm.ts'

export interface PostgresService {
  /** null: there is none, and `problem` says why. */
  url: string | null
  problem: string | null
  /** What follows the name of a new database, so that it has today's schema already; null: it is made anew each time. */
  ready: string | null
}

declare module 'vitest' {
  interface ProvidedContext {
    postgres: PostgresService
    docker: OnDemand
    swarm: OnDemand
    moto: OnDemand
    image: OnDemand
  }
}

const variable = 'LEASEHOLD_TEST_POSTGRES_URL'

export default async function setup(project: TestProject): Promise<(() => Promise<void>) | undefined> {
  if (tier === 'quick') {
    const problem = 'services start only with CI=true'
    project.provide('docker', { socket: null, problem })
    project.provide('swarm', { socket: null, problem })
    project.provide('moto', { socket: null, problem })
    project.provide('image', { socket: null, problem })
    project.provide('postgres', { url: null, problem, ready: null })
    return undefined
  }
  const docker = await offer(dockerProblem(), () => startDocker('own'))
  const swarm = await offer(null, launchSwarm)
  const moto = await offer(motoProblem(), startMoto)
  const image = await offer(imageProblem(), buildImage)
  project.provide('image', image.service)
  project.provide('swarm', swarm.service)
  project.provide('moto', moto.service)
  project.provide('docker', docker.service)
  const stopPostgres = await setupPostgres(project)
  return async () => {
    await docker.stop()
    await swarm.stop()
    await moto.stop()
    await image.stop()
    await stopPostgres?.()
  }
}

/** A copy of a database takes a third of the time that its schema takes. */
const makeTemplate = async ({ url, version }: Postgres): Promise<string> => {
  const template = await postgresDatabase(url)
  await (await template.open()).close()
  const name = new URL(template.target).pathname.slice(1)
  // Without fsync the files are copied faster than their pages are logged; before 15 there was no choice.
  return `template ${name}${Number.parseInt(version, 10) >= 15 ? ' strategy file_copy' : ''}`
}

const setupPostgres = async ({ provide }: TestProject): Promise<(() => Promise<void>) | undefined> => {
  const given = process.env[variable]
  if (given !== undefined && given !== '') {
    provide('postgres', { url: given, problem: null, ready: null })
    return undefined
  }
  if (postgresPrograms() === null) {
    provide('postgres', { url: null, problem: 'initdb and postgres are neither in PATH nor in /usr/lib/postgresql', ready: null })
    return undefined
  }
  const server = await startPostgres()
  provide('postgres', { url: server.url, problem: null, ready: await makeTemplate(server) })
  process.env[variable] = server.url
  return async () => {
    delete process.env[variable]
    await server.stop()
  }
}
