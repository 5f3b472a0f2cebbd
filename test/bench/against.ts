/**
 * The installed package beside an earlier version, in interleaved rounds, because a ratio to another tool varies by machine.
 * `LEASEHOLD_BENCH_AGAINST` names a commit, or an installed executable by its absolute path. Needs Docker, sshd and the npm registry.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { makeBusybox, onSshd, openWorld } from '../library/world.ts'
import { executable } from '../support/coordinator.ts'
import { openFlushHook } from '../support/disk/flushes.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { startDocker } from '../support/services/docker.ts'
import { installCommit, installedProgram } from './commands.ts'
import { writeTree } from './edit-loop.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'
import { link } from './sync.ts'

const image = 'leasehold-bench:1'
/** The rest is longer than 1% of the idle timeout, so that each reuse renews its lease, as it does after a usual pause. */
const idle = '4m'
const restMs = 2500
/** These create the box, record the files that were too new for their times to be trusted, and fill the code cache. */
const warmUps = 4

interface Version {
  program: string
  /** Its home and data folder. */
  home: string
}

interface Scenario {
  what: string
  folder: string
  times: number
  /** The options of `run`. */
  options: (version: Version) => string
  /** Added to the environment of each run. */
  variables?: Record<string, string>
}

const shell = async (script: string, cwd: string, home: string, more = {}): Promise<string> => {
  const env = { PATH: `${dirname(process.execPath)}:${process.env['PATH']}`, HOME: home, LEASEHOLD_DATA: home, ...more }
  const running = promisify(execFile)('sh', ['-ec', script], { cwd, env })
  running.child.stdin.end()
  return (await running).stdout
}

let edits = 0

const timeEdit = async ({ folder, options, variables }: Scenario, version: Version, more = {}): Promise<number> => {
  edits += 1
  const edit = `edit ${edits}`
  writeFileSync(join(folder, 'edited'), edit)
  // Lets the Engine finish the previous run's work.
  await sleep(200)
  const start = performance.now()
  const output = await shell(`${version.program} run ${options(version)} --sync -- cat edited`, folder, version.home, {
    ...variables,
    ...more,
  })
  if (output !== edit) throw new Error(`${version.program} printed "${output}", not the latest edit`)
  return performance.now() - start
}

const peakMb = async (scenario: Scenario, version: Version): Promise<number> => {
  const [hook, report] = [join(version.home, 'rss.cjs'), join(version.home, 'rss')]
  writeFileSync(hook, `process.on('exit', () => require('fs').writeFileSync('${report}', String(process.resourceUsage().maxRSS)))`)
  await sleep(restMs)
  await timeEdit(scenario, version, { NODE_OPTIONS: `--require ${hook}` })
  return Math.round(Number(readFileSync(report, 'utf8')) / 1000)
}

/** @param versions this one and the earlier one, which take turns at going first */
const compare = async (scenario: Scenario, versions: Version[]): Promise<Row> => {
  const series = versions.map((version) => ({ version, ms: [], usedAt: 0 }))
  for (let round = -warmUps; round < scenario.times; round++) {
    await sleep(Math.max(0, ...series.map(({ usedAt }) => usedAt + restMs - performance.now())))
    for (const one of round % 2 === 0 ? series : series.toReversed()) {
      const ms = await timeEdit(scenario, one.version)
      one.usedAt = performance.now()
      if (round >= 0) one.ms.push(ms)
    }
  }
  const [current, earlier] = series
  const figures = {
    ms: Math.round(median(current.ms)),
    earlierMs: Math.round(median(earlier.ms)),
    ratio: ratio(current.ms, earlier.ms),
    peakMb: await peakMb(scenario, current.version),
    earlierPeakMb: await peakMb(scenario, earlier.version),
  }
  return { bench: 'against', database: '-', what: scenario.what, target: '1.0, with no more memory', figures }
}

const makeWorkTree = async (root: string, files: number): Promise<string> => {
  const folder = join(root, `files-${files}`)
  writeTree(folder, files - 1)
  await shell('touch edited; git init -q; git add .; sync', folder, root)
  return folder
}

const reusing = (files: number) => (): string => `--provider docker --reuse files-${files} --idle ${idle}`

async function* bySize(versions: Version[], root: string): AsyncGenerator<Row> {
  for (const { files, times } of [
    { files: 300, times: 4 * rounds },
    { files: 5000, times: 4 * rounds },
    { files: 50_000, times: 2 * rounds },
  ]) {
    const folder = await makeWorkTree(root, files)
    yield await compare({ what: `reused box, one edit, ${files} files`, folder, times, options: reusing(files) }, versions)
  }
  const fresh = { what: 'new box and its deletion, 300 files', folder: join(root, 'files-300'), times: 2 * rounds }
  yield await compare({ ...fresh, options: () => '--provider docker' }, versions)
}

/** A flush takes next to no time on a test machine, and 5 to 19 ms on a Mac. */
async function* onSlowDisk(versions: Version[], root: string): AsyncGenerator<Row> {
  const hook = await openFlushHook(root)
  try {
    const what = 'reused box, one edit, 300 files, each flush 10 ms slower'
    const scenario = { what, folder: await makeWorkTree(root, 300), times: 4 * rounds, options: reusing(300) }
    const { figures, ...row } = await compare({ ...scenario, variables: hook.slowed(10) }, versions)
    const countFlushes = async (version: Version): Promise<number> => {
      let count = 0
      hook.onFlush = () => {
        count += 1
      }
      await sleep(restMs)
      await timeEdit(scenario, version, hook.observed)
      return count
    }
    const counts = { flushes: await countFlushes(versions[0]), earlierFlushes: await countFlushes(versions[1]) }
    yield { ...row, bench: 'flushes', target: '1.0, with at most 17 flushes', figures: { ...counts, ...figures } }
  } finally {
    hook.close()
  }
}

async function* onDocker(programs: string[], root: string, measure: typeof bySize): AsyncGenerator<Row> {
  const engine = await startDocker('own', undefined, 'default-and-bridge')
  const versions = programs.map((program, at) => ({ program, home: join(root, `home-${at}`) }))
  try {
    makeBusybox(root, engine.host, image)
    for (const { program, home } of versions) {
      mkdirSync(home)
      const settings = `--set host=${engine.host} --set image=${image} --set pull=never`
      await shell(`${program} backend add boxes --provider docker --default ${settings}`, home, home)
    }
    yield* measure(versions, root)
  } finally {
    for (const { home } of versions) await cleaningEnds(home)
    await engine.stop()
  }
}

/** Both versions use a coordinator of the current source. */
const overSsh = async (programs: string[], root: string): Promise<Row> => {
  const folder = join(root, 'repository')
  await shell(`git clone -q ${join(executable, '../..')} ${folder}`, root, root)
  const worlds = await Promise.all(programs.map(() => openWorld('brokered', onSshd(link))))
  try {
    const leases = new Map<string, string>()
    for (const world of worlds) leases.set(world.root, (await world.json('warmup')).id)
    const versions = programs.map((program, at) => ({ program, home: worlds[at].root }))
    const options = ({ home }: Version): string => `--id ${leases.get(home)} --reclaim`
    return await compare({ what: 'one edit over SSH', folder, times: 4 * rounds, options }, versions)
  } finally {
    for (const world of worlds) await world.close()
  }
}

const previousRelease = '26274281'

const besideEarlier = (measure: (programs: string[], root: string) => AsyncGenerator<Row>) =>
  async function* (database: BenchDatabase): AsyncGenerator<Row> {
    if (database.name !== 'sqlite') return
    const earlier = process.env['LEASEHOLD_BENCH_AGAINST'] ?? previousRelease
    const programs = [installedProgram(), isAbsolute(earlier) ? earlier : installCommit(earlier)]
    const root = mkdtempSync(join(tmpdir(), 'lh-against-'))
    try {
      yield* measure(programs, root)
    } finally {
      rmSync(root, { recursive: true, force: true })
    }
  }

export const against = besideEarlier(async function* (programs, root) {
  yield await overSsh(programs, root)
  yield* onDocker(programs, root, bySize)
})

export const flushes = besideEarlier((programs, root) => onDocker(programs, root, onSlowDisk))
