/** Heartbeats with lease tokens on a real `leasehold serve`. Each round measures every case and bare `node:http`, so the machine cancels out. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'
import { load, type Call } from './load.ts'
import { placeFor, serve } from './served.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

const connections = 64
const most = Number(process.env['LEASEHOLD_BENCH_LEASES'] ?? 100_000)
const seconds = 3

const beatsOf = (leases): Call[] => leases.map(({ id, token }) => ({ method: 'POST', path: `/v1/leases/${id}/heartbeat`, token }))

const whileSweeping = async (served, work) => {
  const sweeping = { isOn: true }
  const sweeps = (async () => {
    while (sweeping.isOn) {
      const { status, body } = await request(served, served.token, 'POST', '/v1/sweeps', {})
      if (status >= 300) throw new Error(`a sweep failed: ${JSON.stringify(body)}`)
    }
  })()
  const [result] = await Promise.all([work().finally(() => (sweeping.isOn = false)), sweeps])
  return result
}

export const heartbeats = async (database: BenchDatabase, open: () => Promise<BenchDatabase>): Promise<Row[]> => {
  const second = await open()
  const [small, large] = [await serve(database, 1000), await serve(second, most)]
  const [few, many] = [beatsOf(small.leases), beatsOf(large.leases)]
  const { bytes } = await load(small.url, few, connections, seconds)
  const child = spawn(process.execPath, [join(import.meta.dirname, 'bare.ts'), String(bytes)], { stdio: ['ignore', 'pipe', 'inherit'] })
  try {
    const bareUrl = `http://127.0.0.1:${Number(await once(child.stdout, 'data'))}`
    await load(bareUrl, few, connections, 1)
    const results = []
    for (let round = 0; round < rounds; round++) {
      await large.restart()
      const cold = await load(large.url, many, connections, 'once')
      const warm = await load(large.url, many, connections, seconds)
      const sweeping = await whileSweeping(large, () => load(large.url, many, connections, seconds))
      // Otherwise its queued access refreshes would compete with the next two cases.
      process.kill(large.pid(), 'SIGSTOP')
      const [thousand, bare] = [await load(small.url, few, connections, seconds), await load(bareUrl, few, connections, seconds)]
      results.push({ cold, warm, sweeping, thousand, bare })
    }
    const rates = (name: string) => results.map((one) => one[name].rate)
    const row = (name: string, what: string, target?: string, more = {}): Row => ({
      bench: 'heartbeats',
      database: database.name,
      what,
      target,
      figures: {
        perSecond: Math.round(median(rates(name))),
        p99Ms: Math.round(median(results.map((one) => one[name].p99))),
        ratioToBare: ratio(rates(name), rates('bare')),
        ...more,
      },
    })
    return [
      row('bare', 'bare node:http'),
      row('thousand', '1000 leases', '0.25 of bare'),
      row('warm', `${most} leases`, '0.25 of bare, 0.9 of 1,000 leases', { ratioToThousand: ratio(rates('warm'), rates('thousand')) }),
      row('cold', `${most} leases, each first heartbeat after a start`, '0.25 of bare'),
      row('sweeping', `${most} leases, during sweeps`, 'p99 100 ms'),
    ]
  } finally {
    child.kill()
    await Promise.all([small.end(), large.end()])
    await second.drop()
  }
}

/** On real `process` boxes. A heartbeat refreshes a box's access at most once a minute, so only the first of two passes does. */
export const heartbeatsApart = async (database: BenchDatabase): Promise<Row[]> => {
  const boxes = Math.min(most, 2000)
  const { options, remove } = placeFor(database)
  const coordinator = await startCoordinator({ ...options, port: await freePort() })
  const call = async (method: string, path: string, body?: object) =>
    (await request(coordinator, coordinator.token(), method, path, body)).body
  const leases = []
  try {
    while (leases.length <= boxes)
      for (const { lease, leaseToken } of await Promise.all(Array.from({ length: 8 }, () => call('POST', '/v1/leases', {}))))
        leases.push({ id: lease.id, token: leaseToken })
    const [spare, ...beats] = beatsOf(leases)
    // Load on another lease comes first, so that neither pass starts on an idle process.
    const pass = async () => {
      await load(coordinator.url, [spare], connections, seconds)
      return (await load(coordinator.url, beats.slice(0, boxes), connections, 'once')).rate
    }
    await pass()
    const [apart, backToBack] = [[], []]
    for (let round = 0; round < rounds; round++) {
      await sleep(65_000)
      apart.push(await pass())
      // The queued refreshes end meanwhile.
      await sleep(5000)
      backToBack.push(await pass())
    }
    const figures = {
      apartPerSecond: Math.round(median(apart)),
      backToBackPerSecond: Math.round(median(backToBack)),
      ratio: ratio(apart, backToBack),
    }
    return [{ bench: 'heartbeats-apart', database: database.name, what: `${boxes} process boxes`, target: '0.85', figures }]
  } finally {
    for (const { id } of leases) await call('POST', `/v1/leases/${id}/release`, {})
    await until(async () => (await call('GET', '/v1/instances?state=terminating')).instances.length === 0, 'the boxes are deleted', 300_000)
    await coordinator.stop()
    remove()
  }
}
