/** The `aws` provider and its real SDK against an in-memory EC2: the requests and memory of a large sweep, and the requests of a mass expiry. */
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
import type { BenchDatabase, Row } from './shared.ts'

const sizeOf = (fallback: number): number => Number(process.env['LEASEHOLD_BENCH_AWS'] ?? fallback)
const sum = (requests: Iterable<[string, number]>, pattern: RegExp): number =>
  [...requests].reduce((total, [action, count]) => total + (pattern.test(action) ? count : 0), 0)

export const awsSweep = async (database: BenchDatabase): Promise<Row[]> => {
  Object.assign(process.env, isolated)
  const [count, regions] = [sizeOf(10_000), ['us-east-1', 'us-west-2', 'eu-west-1', 'ap-south-1']]
  const fake = fakeEc2(regions)
  const server = createServer(
    (request, response) =>
      void text(request).then((body) => {
        const answer = fake.answer(regionOf(request.headers.authorization), new URLSearchParams(body))
        response.writeHead(answer.status).end(answer.body)
      }),
  )
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const config = { regions, endpoint, batchMilliseconds: 20, securityGroups: regions.map((region) => `${region}/sg-00000001`) }
  const provider = createAwsProvider({ installation: 'bench', transport: transportTo(fake) })
  const secret = await leaseForSweep(database, provider, count, { provider: 'aws', config, regions })
  fake.requests.clear()
  const figures = await sweepInCoordinator(database, secret, isolated).finally(() => server.close())
  const what = `${count} instances with volumes, interfaces and key pairs in 4 regions`
  const requests = sum(fake.requests, /^Describe/)
  return [{ bench: 'aws sweep', database: database.name, what, target: 'one request a page, 300 MB', figures: { ...figures, requests } }]
}

/** SQLite only: PostgreSQL has a clock of its own, which cannot be virtual. */
export const awsExpiry = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const count = sizeOf(1000)
  const args = ['--no-warnings', join(import.meta.dirname, 'aws-expiry-run.ts'), database.target, String(count)]
  const { seconds, throttled, requests } = JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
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
