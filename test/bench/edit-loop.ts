/** The installed `run --provider docker --sync` in direct mode, beside the `docker` commands that it replaces. Needs the npm registry. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { makeBusybox, openWorld } from '../library/world.ts'
import { startDocker } from '../support/services/docker.ts'
import { installedProgram } from './commands.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

const image = 'leasehold-bench:1'
/** Longer than 1% of the idle timeout, within which a reuse need not renew its lease. */
const restMs = 20_000
const downloaded = 5000
const trees = [
  { files: 300, times: 3 * rounds, targets: { reused: '7', fresh: '1.5' } },
  { files: downloaded, times: 3 * rounds, targets: { reused: '9', fresh: '1.8' } },
  { files: 50_000, times: rounds, targets: { reused: '250 MB', fresh: '250 MB' } },
]

export const writeTree = (folder: string, files: number): void => {
  for (let n = 0; n < files; n++) {
    const file = join(folder, `src/package-${Math.floor(n / 500)}/module-${Math.floor(n / 20) % 25}/file-${n}.ts`)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, randomBytes(2000).toString('hex'))
  }
}

/** Each prints the edited file. */
const scriptsFor = (program: string, name: string) => ({
  exec: `docker exec ${name} cat /work/edited`,
  reused: `${program} run --provider docker --reuse ${name} --sync -- cat edited`,
  mounted: `docker run --rm -v "$PWD:/work" ${image} cat /work/edited`,
  byHand: `node -e 0
    docker network create by-hand > /dev/null
    git ls-files -z -co --exclude-standard | tar --null -T - -c |
      docker run --rm -i --network by-hand -v /work -w /work ${image} sh -c 'tar -x && cat edited'
    docker network rm by-hand > /dev/null`,
  fresh: `${program} run --provider docker --sync -- cat edited`,
})

export const editLoop = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const program = installedProgram()
  const engine = await startDocker('own', undefined, 'default-and-bridge')
  const world = await openWorld('direct', () => ({ provider: 'docker', settings: { host: engine.host, image, pull: 'never' } }))
  const env = { ...world.options.environment, PATH: `${dirname(process.execPath)}:${process.env['PATH']}`, DOCKER_HOST: engine.host }
  const shell = async (script: string, cwd: string): Promise<string> => {
    const running = promisify(execFile)('sh', ['-ec', script], { cwd, env })
    running.child.stdin.end()
    return (await running).stdout
  }
  const timed = async (script: string, cwd: string, expected = ''): Promise<number> => {
    // Lets the Engine finish the previous contender's work.
    await sleep(200)
    const start = performance.now()
    const output = await shell(script, cwd)
    if (output !== expected) throw new Error(`${script} printed "${output}", not the latest edit`)
    return performance.now() - start
  }
  const peakMb = async (script: string, cwd: string): Promise<number> => {
    const [hook, report] = [join(world.root, 'rss.cjs'), join(world.root, 'rss')]
    writeFileSync(hook, `process.on('exit', () => require('fs').writeFileSync('${report}', String(process.resourceUsage().maxRSS)))`)
    writeFileSync(join(cwd, 'edited'), 'the last edit')
    await shell(`NODE_OPTIONS='--require ${hook}' ${script}`, cwd)
    return Math.round(Number(readFileSync(report, 'utf8')) / 1000)
  }
  const row = (what: string, target: string, ms: number[], baseline: number[], more = {}): Row => {
    const figures = { ms: Math.round(median(ms)), baselineMs: Math.round(median(baseline)), ratio: ratio(ms, baseline), ...more }
    return { bench: 'run', database: '-', what, target, figures }
  }
  try {
    makeBusybox(world.root, engine.host, image)
    const cases = []
    for (const tree of trees) {
      const name = `files-${tree.files}`
      const [folder, scripts] = [join(world.root, name), scriptsFor(program, name)]
      writeTree(folder, tree.files - 1)
      writeFileSync(join(folder, 'edited'), '')
      await shell(`git init -q; git add .; docker run -d --name ${name} -v "$PWD:/work" ${image} sleep 86400`, folder)
      // The second run records the files that were too new for their times to be trusted.
      await shell(`${scripts.reused}; sleep 2; ${scripts.reused}; sync`, folder)
      const ms = Object.fromEntries(Object.keys(scripts).map((contender) => [contender, []]))
      cases.push({ ...tree, folder, scripts, ms, usedAt: performance.now() })
    }
    for (let round = 0; round < 3 * rounds; round++)
      for (const one of cases.filter(({ times }) => round < times)) {
        await sleep(Math.max(0, one.usedAt + restMs - performance.now()))
        for (const [contender, script] of Object.entries(one.scripts)) {
          const edit = `${contender} in round ${round}`
          writeFileSync(join(one.folder, 'edited'), edit)
          one.ms[contender].push(await timed(script, one.folder, edit))
          if (contender === 'reused') one.usedAt = performance.now()
        }
      }
    const rows: Row[] = []
    for (const { files, targets, folder, scripts, ms } of cases)
      for (const [contender, baseline, what] of [
        ['reused', 'exec', `reused box, one edit, ${files} files, to docker exec`],
        ['fresh', 'byHand', `new box and its deletion, ${files} files, to by hand`],
      ]) {
        const more = { toRunWithMount: ratio(ms[contender], ms.mounted), peakMb: await peakMb(scripts[contender], folder) }
        rows.push(row(what, targets[contender], ms[contender], ms[baseline], more))
      }

    const { folder } = cases.find(({ files }) => files === downloaded)
    const [ours, theirs] = [[], []]
    for (let round = 0; round < 3 * rounds; round++) {
      const [first, second] = ['cp', 'download'].map((name) => join(world.root, `${name}-${round}`))
      theirs.push(await timed(`docker cp files-${downloaded}:/work/src ${first}`, folder))
      ours.push(
        await timed(`${program} run --provider docker --reuse files-${downloaded} --download src --download-to ${second} -- true`, folder),
      )
      const [expected, saved] = [first, join(second, 'src')].map((copy) => readdirSync(copy, { recursive: true }).length)
      if (saved !== expected) throw new Error(`the download has ${saved} paths, not ${expected}`)
    }
    return [...rows, row(`downloading ${downloaded} files, to docker cp`, '2.5', ours, theirs)]
  } finally {
    await world.close()
    await engine.stop()
  }
}
