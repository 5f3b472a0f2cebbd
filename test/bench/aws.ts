/** The `aws` provider and its real SDK against an in-memory EC2: the time, requests and memory of a large sweep, and the requests of a mass expiry. */
import { execFile } from 'node:child_process'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { createAwsProvider } from '../../src/providers/aws/index.ts'
import { fakeEc2, regionOf, transportTo } from '../support/aws/fake.ts'
import { isolated } from '../support/aws/moto.ts'
import { leaseForSweep, sweepInCoordinator } from './cloud-sweep.ts'
import { rounds, type BenchDatabase, type Row } from './shared.ts'

const sizeOf = (fallback: number): number => Number(process.env['LEASEHOLD_BENCH_AWS'] ?? fallback)
const sum = (requests: Iterable<[string, number]>, pattern: RegExp): number =>
  [...requests].reduce((total, [action, count]) => total + (pattern.test(action) ? count : 0), 0)

/** Caches each answer, so that the fake adds almost no time. `/requests` returns the requests since its last call. */
const serve = async (fake) => {
  const answers = new Map()
  const requests = []
  const respond = async (request, response) => {
    if (request.url === '/requests') return void response.end(JSON.stringify(requests.splice(0)))
    const [region, body] = [regionOf(request.headers.authorization), await text(request)]
    requests.push({ region, body })
    const answer = answers.get(region + body) ?? fake.answer(region, new URLSearchParams(body))
    answers.set(region + body, answer)
    response.writeHead(answer.status).end(answer.body)
  }
  const server = createServer((request, response) => void respond(request, response))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return { server, requests, endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

const runScript = async (name: string, ...words: string[]) =>
  JSON.parse((await promisify(execFile)(process.execPath, ['--no-warnings', join(import.meta.dirname, name), ...words])).stdout)

const sweepOf = async (database: BenchDatabase, count: number): Promise<Row> => {
  const regions = ['us-east-1', 'us-west-2', 'eu-west-1', 'ap-south-1']
  const fake = fakeEc2(regions)
  const { server, requests, endpoint } = await serve(fake)
  try {
    const config = { regions, endpoint, batchMilliseconds: 20, securityGroups: regions.map((region) => `${region}/sg-00000001`) }
    const provider = createAwsProvider({ installation: 'bench', transport: transportTo(fake) })
    const secret = await leaseForSweep(database, provider, count, { provider: 'aws', config, regions })
    // One garbage collection can distort a short round.
    const ownRounds = rounds * (count <= 1000 ? 7 : 2)
    const figures = {
      ...(await sweepInCoordinator(database, secret, isolated)),
      requests: requests.filter(({ body }) => body.includes('Action=Describe')).length,
      ...(await runScript('aws-sweep-run.ts', database.target, endpoint, String(ownRounds))),
    }
    const what = `${count} instances with volumes, interfaces and key pairs in 4 regions`
    return { bench: 'aws sweep', database: database.name, what, target: '1.15, one request a page, 300 MB', figures }
  } finally {
    server.close()
  }
}

export async function* awsSweep(_database: BenchDatabase, open: () => Promise<BenchDatabase>): AsyncIterable<Row> {
  Object.assign(process.env, isolated)
  for (const count of new Set([sizeOf(1000), sizeOf(10_000)])) {
    const database = await open()
    yield await sweepOf(database, count)
    await database.drop()
  }
}

/** SQLite only: PostgreSQL has a clock of its own, which cannot be virtual. */
export const awsExpiry = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const count = sizeOf(1000)
  const { seconds, throttled, requests } = await runScript('aws-expiry-run.ts', database.target, String(count))
  const sent = (pattern: RegExp): number => sum(Object.entries(requests), pattern)
  return [
    {
      bench: 'aws expiry',
      database: database.name,
      what: `${count} instances expire at once; each has two members that no cascade deletes`,
      target: '2 deletes and 0.6 reads a machine, 2% throttled',
      figures: {
        deletesPerMachine: sent(/^(Terminate|Delete)/) / count,
        readsPerMachine: sent(/^(Describe|Get)/) / count,
        throttledPercent: (100 * throttled) / (sent(/./) + throttled),
        virtualSeconds: seconds,
      },
    },
  ]
}
