/** An application for the demo: a git repository, and the tests' fake Swarm on a socket, so that no real Docker Engine is touched. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { EngineRequest } from '../../src/providers/swarm/index.ts'
import { makeRepository } from '../../test/support/git.ts'
import { FakeSwarm } from '../../test/support/swarm-engine.ts'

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
    'releases.yaml': 'releases:\n  - { name: storefront, compose: [storefront.yml] }\n',
    'storefront.yml': 'services:\n  web: { image: "nginx:1.27" }\n  cache: { image: "redis:7" }\n',
  })
  const source = { repoURL: repository.folder, revision: 'main', releaseFile: 'releases.yaml' }
  const application = { name: 'shop', source, destination: { swarm: 'demo' }, syncPolicy: { automated: true } }
  writeFileSync(join(folder, 'applications.yaml'), JSON.stringify({ applications: [application] }))
  const projects = { default: { monthlyCap: 500, currency: 'USD' } }
  const settings = { appsetFile: 'applications.yaml', swarms: { demo: `unix://${socket}` }, projects }
  writeFileSync(join(folder, 'leasehold.yml'), JSON.stringify(settings))
  return () => server.close().closeAllConnections()
}
