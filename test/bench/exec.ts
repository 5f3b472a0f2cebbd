/** `leasehold/box` beside `docker exec` and `ssh` on a shared connection, started from the same program. */
import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { openBox } from '../../src/library/index.ts'
import { openClaims } from '../../src/store/claims.ts'
import { makeBusybox, onSshd, openWorld } from '../library/world.ts'
import { dockerProblem, startDocker } from '../support/services/docker.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

const run = promisify(execFile)
const image = 'leasehold-bench:1'

const timed = async (work): Promise<number> => {
  // Lets the work that the previous command left in the background finish.
  await sleep(300)
  const start = performance.now()
  await work()
  return performance.now() - start
}

/**
 * In a process of its own, so that the peak is this stream's. V8 frees a stream's used buffers only when they reach 64 MB, so the first pass
 * collects them every 8 MB, and `heldMb` is what remains.
 */
const streamProgram = (options): string => `
  const box = await (await import(${JSON.stringify(join(import.meta.dirname, '../../src/library/index.ts'))})).openBox(${JSON.stringify(options)})
  const stream = async (onProgress) => {
    const { stdout, exited } = await box.spawn(['head', '-c', '1000000000', '/dev/zero'])
    let [bytes, next, peak] = [0, 0, idle]
    for await (const chunk of stdout) {
      bytes += chunk.length
      if (bytes < next) continue
      next += 8e6
      peak = Math.max(peak, process.memoryUsage.rss())
      onProgress()
    }
    if (bytes !== 1e9 || (await exited).exitCode !== 0) process.exitCode = 1
    return Math.round((peak - idle) / 1e6)
  }
  const idle = process.memoryUsage.rss()
  const heldMb = await stream(() => gc({ type: 'minor' }))
  const addedMb = await stream(() => {})
  await box.release()
  console.log(JSON.stringify({ addedMb, heldMb }))`

const measure = async (name: string, prepare, rivalOf, { streams = true } = {}): Promise<Row[]> => {
  const world = await openWorld('direct', prepare)
  const row = (what, target, figures): Row => ({ bench: 'exec', database: '-', what: `${name}: ${what}`, target, figures })
  try {
    const [ms, rivalMs] = [[], []]
    const box = await openBox(world.options)
    try {
      const [program, ...words] = await rivalOf(world, box)
      for (let round = 0; round < 5 * rounds; round++) {
        rivalMs.push(await timed(() => run(program, words)))
        ms.push(await timed(async () => (await box.exec(['true'])).exitCode === 0 || Promise.reject(new Error('the command failed'))))
      }
    } finally {
      await box.release()
    }
    const rows = [row('one command', '1', { ms: Math.round(median(ms)), rivalMs: Math.round(median(rivalMs)), ratio: ratio(ms, rivalMs) })]
    if (!streams) return rows
    const { stdout } = await run(process.execPath, ['--expose-gc', '--input-type=module', '-e', streamProgram(world.options)])
    return [...rows, row('stream 1 GB', '50 MB', JSON.parse(stdout))]
  } finally {
    await world.close()
  }
}

/** Uses the box's own shared connection. */
const sshRival = (world, box): string[] => {
  const { folder } = openClaims(world.root).privateFiles(box.id)
  const socket = readdirSync(folder).find((name) => name.startsWith('control-'))
  return ['ssh', '-F', '/dev/null', '-S', join(folder, socket), 'box', 'true']
}

export const exec = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const rows = [
    ...(await measure('ssh on loopback', onSshd(), sshRival)),
    ...(await measure('ssh, 40 ms round trip', onSshd({ delayMs: 20 }), sshRival, { streams: false })),
  ]
  const problem = dockerProblem()
  if (problem !== null) throw new Error(`the benchmark needs Docker: ${problem}`)
  const engine = await startDocker()
  try {
    const docker = ['--host', engine.host]
    const rival = async () => ['docker', ...docker, 'exec', (await run('docker', [...docker, 'ps', '-q'])).stdout.trim(), 'true']
    const prepare = (root) => {
      makeBusybox(root, engine.host, image)
      return { provider: 'docker', settings: { host: engine.host, image, pull: 'never' } }
    }
    return [...rows, ...(await measure('docker', prepare, rival))]
  } finally {
    await engine.stop()
  }
}
