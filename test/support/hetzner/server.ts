/** Serves fake Hetzner projects on loopback, with tokens and faults. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { serviceOr } from '../services/skip.ts'
import { callOf, fakeProject, refusal } from './fake.ts'

const program = '/usr/bin/hcloud'
export const withHcloud = (title, body) => serviceOr('hcloud', existsSync(program), 'apt-get install hcloud-cli')(title, body)

export const token = 'dummy'.padEnd(64, '0')
export const isCreate = ({ method, path }) => method === 'POST' && path === 'servers'

export const startHetzner = async () => {
  const faults = new Set()
  const serve = async (request, response) => {
    const call = callOf(request.method, new URL(request.url, 'http://127.0.0.1'), await text(request))
    const project = cloud.tokens.get(request.headers.authorization?.replace('Bearer ', ''))
    const fault = project ? [...faults].map((one) => one(call)).find(Boolean) : refusal(401, 'unauthorized')
    const { status, body, headers } = fault && fault !== 'lose-answer' ? fault : project.answer(call)
    cloud.calls.push({ ...call, status, answer: body })
    if (isCreate(call) && status === 201) await cloud.onCreate?.(call.body)
    if (fault === 'lose-answer') return response.destroy()
    response.writeHead(status, headers ?? { 'content-type': 'application/json' }).end(JSON.stringify(body))
  }
  const server = createServer((request, response) => void serve(request, response).catch(() => response.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http://127.0.0.1:${server.address().port}/v1`
  const [fake, env] = [fakeProject(), { HCLOUD_TOKEN: token, HCLOUD_ENDPOINT: endpoint }]
  const cloud = {
    fake,
    env,
    settings: { endpoint, batchMilliseconds: 20 },
    tokens: new Map([[token, fake]]),
    calls: [],
    onCreate: undefined,
    useNewAccount: () => void Object.assign(fake.limits, { servers: 5, primary_ips: 10 }),
    peakMachines: () => fake.peakMachines,
    /** @param fault returns an answer, `lose-answer`, or nothing @returns a function that removes it */
    inject: (fault) => (faults.add(fault), () => void faults.delete(fault)),
    hcloud: async (...words) => (await promisify(execFile)(program, words, { env: { ...env, HOME: '/nonexistent' } })).stdout,
    stop: () => new Promise((resolve) => (server.close(resolve), server.closeAllConnections())),
  }
  return cloud
}
