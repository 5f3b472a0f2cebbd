/** An application for the demo: a git repository, and the tests' fake Swarm on a socket, so that no real Docker Engine is touched. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { PruneSweepView } from '../../src/model/wire/prune.ts'
import type { EngineRequest } from '../../src/swarm/docker/index.ts'
import { makeRepository } from '../../test/support/git.ts'
import { FakeSwarm } from '../../test/support/swarm-engine.ts'
import { gap, say } from './screen.ts'
import type { Stage } from './stage.ts'
import { until } from './until.ts'

const graceSeconds = 10

const releaseFile = (...names: string[]): string => JSON.stringify({ releases: names.map((name) => ({ name, compose: [`${name}.yml`] })) })

const requestOf = async (request: IncomingMessage): Promise<EngineRequest> => {
  const { pathname, searchParams } = new URL(request.url ?? '/', 'http://engine')
  const body = await text(request)
  const path = pathname.replace(/^\/v[\d.]+/, '')
  const common = { method: request.method, path, query: Object.fromEntries(searchParams), signal: new AbortController().signal }
  return { ...common, ...(body === '' ? {} : { body: JSON.parse(body) }) } as EngineRequest
}

/** Declares the application in the folder's `leasehold.yml`. @returns a function that stops the Swarm */
export const declareApplication = async (folder: string): Promise<() => void> => {
  const swarm = Object.assign(new FakeSwarm(), { clock: Date.now() })
  const server = createServer(async (request, response) => {
    const asked = await requestOf(request)
    const answering = asked.path === '/_ping' ? Promise.resolve({ status: 200, body: 'OK' }) : swarm.engine.call(asked)
    const { status, body } = await answering.catch((error) => ({ status: error.status ?? 500, body: { message: error.message } }))
    response.writeHead(status, { 'api-version': '1.41', 'content-type': 'application/json' }).end(JSON.stringify(body))
  })
  const socket = join(folder, 'swarm.sock')
  await once(server.listen(socket).unref(), 'listening')
  const repository = makeRepository(join(folder, 'shop'))
  repository.commit({
    'releases.yaml': releaseFile('storefront', 'blog', 'forum'),
    'blog.yml': 'services:\n  app: { image: "ghost:5" }\n',
    'forum.yml': 'services:\n  app: { image: "nginx:1.27" }\n',
    'storefront.yml': 'services:\n  web: { image: "nginx:1.27" }\n  cache: { image: "redis:7" }\n',
  })
  const source = { repoURL: repository.folder, revision: 'main', releaseFile: 'releases.yaml' }
  const application = { name: 'shop', source, destination: { swarm: 'demo' }, syncPolicy: { automated: true, prune: true } }
  writeFileSync(join(folder, 'applications.yaml'), JSON.stringify({ applications: [application] }))
  const projects = { default: { monthlyCap: 500, currency: 'USD' } }
  const settings = { appsetFile: 'applications.yaml', swarms: { demo: `unix://${socket}` }, pruneGraceSeconds: graceSeconds, projects }
  writeFileSync(join(folder, 'leasehold.yml'), JSON.stringify(settings))
  return () => server.close().closeAllConnections()
}

/** Removes two releases from git. Two at once need an approval, so the prune waits until the reader is looking. */
export const dropReleases = async (stage: Stage): Promise<void> => {
  gap()
  say(
    `A commit removes the releases blog and forum from the application shop. This demo shortens the grace periods of a prune from 15 minutes to ${graceSeconds} s.`,
  )
  makeRepository(join(stage.folder, 'shop')).commit({ 'releases.yaml': releaseFile('storefront') })
  await stage.run('swarm', 'apply', 'shop')
  await until('the plan of the prune', 60, async () => {
    const { status } = await stage.ask<{ status: { sweeps: PruneSweepView[] } }>('/v1/prune/status')
    return status.sweeps.some(({ plan }) => plan !== null)
  })
}
