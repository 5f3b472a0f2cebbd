/**
 * The cost of reconciling all applications when nothing changes: time, and Engine calls, which must not grow with the number of objects.
 * Each release has two services, a network, a config and a secret. The Swarm is fake, so the time is that of fetching, verifying records,
 * comparing and writing the status.
 */
import { openStore } from '../../src/store/open.ts'
import { observe, recordsIn } from '../../src/swarm/apply/observe.ts'
import { createSwarm } from '../../src/swarm/docker/index.ts'
import { pruneController, pruneScratch, releaseFile, stopClock } from '../support/prune-world.ts'
import { FakeSwarm } from '../support/swarm-engine.ts'
import { median, type BenchDatabase, type Row } from './shared.ts'

const sizes = [10, 100]
const releasesEach = 3
const rounds = 5

const composeOf = (name: string, image = 'web:1'): string =>
  JSON.stringify({
    services: {
      web: {
        image,
        networks: ['back'],
        configs: ['site'],
        secrets: ['token'],
        environment: { LEVEL: 'info', DB_PASSWORD: 'none' },
      },
      worker: { image: 'worker:1', networks: ['back'], deploy: { replicas: 2 } },
    },
    networks: { back: {} },
    configs: { site: { file: `${name}.site` } },
    secrets: { token: { file: `${name}.token` } },
  })

export const applications = async (database: BenchDatabase, open: () => Promise<BenchDatabase>): Promise<Row[]> => {
  const rows: Row[] = []
  for (const count of sizes) {
    const own = await open()
    const store = await openStore(own.target)
    const scratch = pruneScratch()
    const fake = new FakeSwarm()
    try {
      await stopClock(store)
      const names = Array.from({ length: count }, (_, index) => `app${index}`)
      const files: Record<string, string> = {}
      for (const name of names) {
        const releases = Array.from({ length: releasesEach }, (_, index) => `${name}-${index}`)
        files[`${name}.releases.yaml`] = releaseFile(Object.fromEntries(releases.map((one) => [one, {}])))
        for (const one of releases)
          Object.assign(files, { [`${one}.yml`]: composeOf(one), [`${one}.site`]: one, [`${one}.token`]: `secret of ${one}` })
      }
      const repository = scratch.repository('repo')
      repository.commit(files)
      scratch.appSet(...names.map((name) => ({ name })))
      const controller = await pruneController(scratch, store, {
        swarms: { '': fake.engine },
        logins: () => async () => ({ kind: 'none' }),
      })
      for (let round = 0; round < 4; round++) await controller.later(180_000)
      const made = fake.objects('service').length
      if (made !== count * releasesEach * 2) throw new Error(`only ${made} services were deployed`)
      const times: number[] = []
      const cpuTimes: number[] = []
      let calls: string[] = []
      for (let round = 0; round < rounds; round++) {
        const before = fake.calls.length
        const start = performance.now()
        const cpu = process.cpuUsage()
        await controller.later(180_000)
        times.push(performance.now() - start)
        const { user, system } = process.cpuUsage(cpu)
        cpuTimes.push((user + system) / 1000)
        calls = fake.calls.slice(before)
      }
      const wrote = calls.filter((call) => !call.startsWith('GET') && !call.includes('/configs/')).length
      if (wrote > 0) throw new Error(`a pass without changes wrote ${wrote} times`)
      const look = await lookMs(fake)
      rows.push({
        bench: 'applications',
        database: database.name,
        what: `a pass without changes, ${count} applications with ${count * releasesEach} releases`,
        target: '2,000 ms for 100, and as many calls as for 10',
        figures: {
          ms: Math.round(median(times)),
          mostMs: Math.round(Math.max(...times)),
          cpuMs: Math.round(median(cpuTimes)),
          engineCalls: calls.length,
          lookMs: Math.round(look),
        },
      })
      rows.push({ ...rows.at(-1), ...(await waitingPoll(controller, fake, repository, names)) })
      await controller.prune.stop()
    } finally {
      await store.close()
      scratch.remove()
      await own.drop()
    }
  }
  return rows
}

/** Deploys an image from a registry, and then commits a tag that the registry lacks. */
const waitingPoll = async (controller, fake, repository, names): Promise<Partial<Row>> => {
  const deploy = async (image) => {
    repository.commit(Object.fromEntries(names.map((name) => [`${name}-0.yml`, composeOf(`${name}-0`, image)])))
    for (let round = 0; round < 2; round++) await controller.later(180_000)
  }
  fake.registry.set('corp.example/web:2', `sha256:${'2'.repeat(64)}`)
  await deploy('corp.example/web:2')
  await deploy('corp.example/web:3')
  const [times, before] = [[], fake.calls.length]
  for (let round = 0; round < rounds; round++) {
    const start = performance.now()
    await controller.later(180_000)
    times.push(performance.now() - start)
  }
  const calls = fake.calls.slice(before)
  const lookups = calls.filter((call) => call.includes('/distribution/')).length
  if (lookups === 0) throw new Error('no application waits for its image')
  const figures = { ms: Math.round(median(times)), engineCalls: calls.length / rounds, lookups: lookups / rounds }
  return { what: `a poll of ${names.length} applications that wait for an image`, target: undefined, figures }
}

/** Times one inventory: five listings, with all records verified. */
const lookMs = async (fake: FakeSwarm): Promise<number> => {
  const { signal } = new AbortController()
  const start = performance.now()
  recordsIn(await observe(createSwarm(fake.engine), signal), fake.clusterId, [])
  return performance.now() - start
}
