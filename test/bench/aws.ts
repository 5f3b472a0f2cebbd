/** The `aws` provider and its real SDK against an in-memory EC2: the requests and memory of a large sweep, and the requests of a mass expiry. */
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { createToken } from '../../src/engine/admin/index.ts'
import { sweepsOff } from '../../src/model/settings/sweep.ts'
import { fakeEc2, regionOf, transportTo } from '../support/aws/fake.ts'
import { isolated } from '../support/aws/moto.ts'
import { freePort, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'
import type { BenchDatabase, Row } from './shared.ts'

/** Sweeps in a real coordinator, whose peak memory includes its API server and the SDK. */
const sweepInCoordinator = async ({ name, target }: Omit<BenchDatabase, 'drop'>, token: string) => {
  const data = name === 'sqlite' ? dirname(target) : mkdtempSync(join(tmpdir(), 'leasehold-bench-'))
  const env = { ...isolated, LEASEHOLD_LEASE_CHECK_SECONDS: '3600' }
  const coordinator = await startCoordinator({ data, port: await freePort(), env, ...(name === 'sqlite' ? {} : { databaseUrl: target }) })
  try {
    const latest = async () => {
      await sleep(1000)
      return (await request(coordinator, token, 'GET', '/v1/admin/aws-orphan-sweep')).body.lastRun
    }
    const sweep = await until(latest, 'the first scheduled sweep ends', 300_000)
    if (sweep.outcome !== 'clean') throw new Error(`the sweep was not clean: ${JSON.stringify(sweep)}`)
    const status = readFileSync(`/proc/${coordinator.process.pid}/status`, 'utf8')
    return {
      listed: sweep.counts.listed,
      pages: sweep.cells.reduce((total, cell) => total + cell.pages, 0),
      peakMegabytes: Math.round(Number(/VmHWM:\s+(\d+) kB/.exec(status)[1]) / 1024),
    }
  } finally {
    await coordinator.stop()
    if (name !== 'sqlite') rmSync(data, { recursive: true })
  }
}

const sizeOf = (fallback: number): number => Number(process.env['LEASEHOLD_BENCH_AWS'] ?? fallback)
const sum = (requests: Iterable<[string, number]>, pattern: RegExp): number =>
  [...requests].reduce((total, [action, count]) => total + (pattern.test(action) ? count : 0), 0)

export const awsSweep = async (database: BenchDatabase): Promise<Row[]> => {
  const { admin, leaseMany, openAwsEngine } = await import('./aws-world.ts')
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
  const engine = await openAwsEngine(database.target, transportTo(fake), {
    leaseCheckMs: 86_400_000,
    sweepSettings: () => sweepsOff('bench'),
  })
  await engine.start()
  await leaseMany(engine, count, { regions, endpoint, batchMilliseconds: 20 }, 7200)
  const { secret } = await createToken(engine.context, admin, { name: 'bench', role: 'admin' })
  await engine.stop()
  await engine.context.store.close()
  fake.requests.clear()
  const figures = await sweepInCoordinator(database, secret).finally(() => server.close())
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
      target: '2 deletes and 0.5 reads a machine, 2% throttled',
      figures: {
        deletesPerMachine: sent(/^(Terminate|Delete)/) / count,
        readsPerMachine: sent(/^(Describe|Get)/) / count,
        throttledPercent: (100 * throttled) / (sent(/./) + throttled),
        virtualSeconds: seconds,
      },
    },
  ]
}
