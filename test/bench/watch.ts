/** From saving a file until a container reads it: the installed `run --watch`, beside `docker compose watch` and a bind mount on the same Engine. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startProgram } from '../cli/boxes/box.ts'
import { makeBusybox, openWorld } from '../library/world.ts'
import { startDocker } from '../support/services/docker.ts'
import { until } from '../support/until.ts'
import { installedProgram } from './commands.ts'
import { writeTree } from './edit-loop.ts'
import { median, type BenchDatabase, type Row } from './shared.ts'

const image = 'leasehold-bench:1'
const composeProgram = join(import.meta.dirname, '../../.tmp/deploy/bin/docker-compose')
const rounds = 15
const idleMs = 62_000
const manyEdits = 1000
const targets = { 300: '0.3', 5000: '0.3', 50_000: '-' }

/** Prints each new content of the file. */
const reader = `cd /work; while :; do { read -r text < src/edited; } 2> /dev/null; [ "$text" = "$last" ] || echo "$text"; last=$text; usleep 3000; done`

const writeDependencies = (folder) => {
  for (let n = 0; n < 40_000; n++) {
    const file = join(folder, `node_modules/package-${Math.floor(n / 40)}/lib-${n % 4}/file-${n}.js`)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, '')
  }
}

let edits = 0
/** Consecutive edits differ in size, because a sync otherwise waits for the box's next second. */
const timeEdit = (folder, { child, said }) =>
  new Promise((resolve) => {
    edits += 1
    const text = `edit-${edits}-${'x'.repeat(edits % 50)}`
    const start = performance.now()
    const check = () => {
      if (!said.out.endsWith(`${text}\n`)) return
      child.stdout.off('data', check)
      resolve(performance.now() - start)
    }
    child.stdout.on('data', check)
    writeFileSync(join(folder, 'src/edited'), `${text}\n`)
  })

const memoryMb = (pid) => Math.round(Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1000)
/** Of the process and its ended children, at 100 ticks a second. */
const cpuMs = (pid) =>
  readFileSync(`/proc/${pid}/stat`, 'utf8')
    .split(') ')[1]
    .split(' ')
    .slice(11, 15)
    .reduce((sum, ticks) => sum + 10 * Number(ticks), 0)

const measureIdle = async (folder, run) => {
  const { pid } = run.child
  const before = cpuMs(pid)
  await sleep(idleMs)
  const figures = { idleCpuPercent: Number(((100 * (cpuMs(pid) - before)) / idleMs).toFixed(2)), idleMb: memoryMb(pid) }
  for (let n = 1; n <= manyEdits; n++) {
    await timeEdit(folder, run)
    if (n % 250 === 0) figures[`mbAfter${n}`] = memoryMb(pid)
  }
  return figures
}

export const watch = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const program = installedProgram()
  const engine = await startDocker('own', undefined, 'default-and-bridge')
  const world = await openWorld('direct', () => ({ provider: 'docker', settings: { host: engine.host, image, pull: 'never' } }))
  const env = { ...world.options.environment, PATH: `${dirname(process.execPath)}:${process.env['PATH']}`, DOCKER_HOST: engine.host }
  const rows: Row[] = []
  const started = []
  const start = (cwd, ...words) => {
    started.push(startProgram(words, { cwd, env }))
    return started.at(-1)
  }
  const stopAll = () => Promise.all(started.splice(0).map(({ child, ended }) => child.kill('SIGINT') && ended))
  try {
    makeBusybox(world.root, engine.host, image)
    const [own, theirs, mounted] = ['leasehold', 'compose', 'mounted'].map((name) => join(world.root, name))
    mkdirSync(join(mounted, 'src'), { recursive: true })
    for (const folder of [own, theirs]) writeDependencies(folder)
    const develop = { watch: [{ action: 'sync', path: '.', target: '/work', ignore: ['node_modules/'] }] }
    const app = { image, working_dir: '/work', command: ['sleep', '1d'], stop_signal: 'SIGKILL', develop }
    writeFileSync(join(theirs, 'compose.yaml'), JSON.stringify({ services: { app } }))
    execFileSync(composeProgram, ['up', '--detach'], { cwd: theirs, env, stdio: 'pipe' })
    for (const [files, target] of Object.entries(targets)) {
      for (const folder of [own, theirs]) {
        writeTree(folder, Number(files))
        execFileSync('sh', ['-ec', 'echo first > src/edited; echo node_modules > .gitignore; git init -q; git add .'], { cwd: folder })
      }
      const run = start(own, program, 'run', '--reuse', '.', '--watch', '--', 'sh', '-c', reader)
      const composeWatch = start(theirs, composeProgram, 'watch', '--no-up')
      const composeReader = start(theirs, 'docker', 'exec', 'compose-app-1', 'sh', '-c', reader)
      await until(() => run.said.out !== '' && /Watch enabled/.test(composeWatch.said.out + composeWatch.said.err), 'both watch', 300_000)
      const mountReader = start(mounted, 'docker', 'run', '--rm', '-v', `${mounted}:/work`, image, 'sh', '-c', `trap exit INT; ${reader}`)
      const times = { own: [], theirs: [], mounted: [] }
      for (let round = 0; round <= rounds; round++) {
        await sleep(round === 0 ? 5000 : 500)
        times.own.push(await timeEdit(own, run))
        await sleep(500)
        times.theirs.push(await timeEdit(theirs, composeReader))
        times.mounted.push(await timeEdit(mounted, mountReader))
      }
      const [ms, composeMs, mountMs] = Object.values(times).map((all) => Math.round(median(all.slice(1))))
      const figures = { ms, composeMs, mountMs, ratio: Number((ms / composeMs).toFixed(2)) }
      rows.push({ bench: 'watch', database: '-', what: `one edit among ${files} files`, target, figures })
      execFileSync('docker', ['restart', 'compose-app-1'], { env })
      if (files === '5000')
        rows.push({
          bench: 'watch',
          database: '-',
          what: 'idle, and after edits',
          target: '2%, 200 MB',
          figures: await measureIdle(own, run),
        })
      await stopAll()
    }
    return rows
  } finally {
    await stopAll()
    await world.close()
    await engine.stop()
  }
}
