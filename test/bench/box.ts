/** A Docker box from the library, beside Testcontainers on the same Engine, which has the default bridge and address ranges. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { openBox } from '../../src/library/index.ts'
import { makeBusybox, openWorld } from '../library/world.ts'
import { startDocker } from '../support/services/docker.ts'
import { median, type BenchDatabase, type Row } from './shared.ts'

const rounds = 15
const image = 'leasehold-bench:1'
const row = (what: string, target: string, figures): Row => ({ bench: 'box', database: '-', what, target, figures })

/** It is installed for this benchmark only. */
const loadTestcontainers = (host: string) => {
  const folder = join(import.meta.dirname, '../../.tmp/testcontainers')
  if (!existsSync(join(folder, 'node_modules/testcontainers')))
    execFileSync('npm', ['install', '--prefix', folder, '--no-audit', '--ignore-scripts', 'testcontainers@12'], { stdio: 'ignore' })
  Object.assign(process.env, { DOCKER_HOST: host, TESTCONTAINERS_RYUK_DISABLED: 'true', TESTCONTAINERS_HOST_OVERRIDE: '127.0.0.1' })
  return createRequire(`${folder}/`)('testcontainers')
}

const ours = (options) => async () => {
  const box = await openBox(options)
  return { exec: (words) => box.exec(words), write: (path, text) => box.writeFile(path, text), end: () => box[Symbol.asyncDispose]() }
}

/** @param networking a network of the container's `own`, or the Engine's `default` bridge */
const theirs =
  ({ GenericContainer, Network }, networking) =>
  async () => {
    const network = networking === 'own' ? await new Network().start() : null
    const wanted = new GenericContainer(image).withCommand(['sleep', '600'])
    const container = await (network ? wanted.withNetwork(network) : wanted).start()
    const end = async () => {
      await container.stop()
      await network?.stop()
    }
    return {
      exec: (words) => container.exec(words),
      write: (target, content) => container.copyContentToContainer([{ target, content }]),
      end,
    }
  }

const timed = async (work): Promise<number> => {
  // Lets the work that the previous step left in the background finish.
  await sleep(100)
  const start = performance.now()
  await work()
  return performance.now() - start
}

const run = async (box): Promise<void> => {
  if ((await box.exec(['true'])).exitCode !== 0) throw new Error('the command failed')
}

const oneLife = async (open) => {
  let box
  const first = await timed(async () => {
    box = await open()
    await run(box)
  })
  const further = await timed(() => run(box))
  const write = await timed(() => box.write('/work/small', 'text'))
  return { first, further, write, whole: first + (await timed(box.end)) }
}

const steps = [
  ['first', 'to the first result', '1.0'],
  ['whole', 'the same, and the deletion', '1.25'],
  ['further', 'a further command', '1.1'],
  ['write', 'writeFile', '1.2'],
]

const compare = async (contenders): Promise<Row[]> => {
  const lives = Object.fromEntries(Object.keys(contenders).map((name) => [name, []]))
  // The first round loads the code.
  for (let round = 0; round <= rounds; round++) for (const name in contenders) lives[name].push(await oneLife(contenders[name]))
  const figures = (name: string, step: string) => {
    const [ms, ownMs, defaultMs] = [name, 'own', 'default'].map((one) => Math.round(median(lives[one].slice(1).map((life) => life[step]))))
    return { ms, ownMs, ratio: Number((ms / ownMs).toFixed(2)), defaultMs, toDefault: Number((ms / defaultMs).toFixed(2)) }
  }
  return [
    ...steps.map(([step, what, target]) => row(`direct: ${what}`, target, figures('direct', step))),
    ...steps.map(([step, what]) => row(`coordinator: ${what}`, '-', figures('brokered', step))),
    row('reused: to the first result', '0.5', figures('reused', 'first')),
    row('reused and renewed: to the first result', '0.5', figures('renewed', 'first')),
  ]
}

/** `cpuMsPerBox` is this process's own share. */
const crowd = async (options, count: number): Promise<Row> => {
  const [start, cpu] = [performance.now(), process.cpuUsage()]
  const boxes = await Promise.all(Array.from({ length: count }, ours(options)))
  await Promise.all(boxes.map(run))
  const { user, system } = process.cpuUsage(cpu)
  const figures = { msPerBox: Math.round((performance.now() - start) / count), cpuMsPerBox: Math.round((user + system) / 1000 / count) }
  await Promise.all(boxes.map((box) => box.end()))
  return row(`${count} boxes at once`, '-', figures)
}

export const box = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const engine = await startDocker('own', undefined, 'default-and-bridge')
  const worlds = []
  try {
    const prepare = () => ({ provider: 'docker', settings: { host: engine.host, image, pull: 'never' } })
    for (const mode of ['direct', 'brokered']) worlds.push(await openWorld(mode, prepare))
    const [{ root, options }, brokered] = worlds
    makeBusybox(root, engine.host, image)
    const testcontainers = loadTestcontainers(engine.host)
    const rows = await compare({
      direct: ours(options),
      own: theirs(testcontainers, 'own'),
      brokered: ours(brokered.options),
      default: theirs(testcontainers, 'default'),
      reused: ours({ ...options, reuse: 'bench' }),
      // A round is longer than 1% of this timeout, so each reuse also writes the box's labels.
      renewed: ours({ ...options, reuse: 'renewed', idleTimeoutSeconds: 120 }),
    })
    return [...rows, await crowd(options, 10), await crowd(options, 100)]
  } finally {
    for (const world of worlds) await world.close()
    await engine.stop()
  }
}
