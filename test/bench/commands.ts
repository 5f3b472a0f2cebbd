/** Whole commands beside `node -e 0`, from the checkout and from the installed package. Needs the npm registry. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { cleanEnvironment, executable, freePort, startCoordinator } from '../support/coordinator.ts'
import { placeFor } from './served.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

const targets = { list: '3', 'run -- true': '4.5', 'run --direct -- true': '9 when installed' }

const checkout = join(executable, '../..')

let installed: string | undefined

/** The executable of the packed package, which is installed once per run. */
export const installedProgram = (): string => {
  installed ??= process.env['LEASEHOLD_BENCH_PROGRAM'] ?? install(checkout)
  return installed
}

/** Packs and installs an earlier commit of this repository. @returns its executable */
export const installCommit = (commit: string): string => {
  const source = temporaryFolder()
  execFileSync('tar', ['-x', '-C', source], { input: execFileSync('git', ['archive', commit], { cwd: checkout, maxBuffer: Infinity }) })
  return install(source)
}

const temporaryFolder = (): string => {
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-bench-'))
  process.once('exit', () => rmSync(folder, { recursive: true }))
  return folder
}

const install = (source: string): string => {
  const folder = temporaryFolder()
  writeFileSync(join(folder, 'package.json'), '{}')
  const npm = (cwd: string, ...args: string[]) => execFileSync('npm', [...args, '--silent'], { cwd, encoding: 'utf8', stdio: 'pipe' })
  npm(folder, 'install', '--no-audit', `./${npm(source, 'pack', '--pack-destination', folder).trim()}`)
  return join(folder, 'node_modules/.bin/leasehold')
}

export const commands = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const { data, options, remove } = placeFor(database)
  const programs = { checkout: executable, installed: installedProgram() }
  const coordinator = await startCoordinator({ ...options, port: await freePort() })
  const env = cleanEnvironment({ LEASEHOLD_DATA: data, PATH: `${dirname(process.execPath)}:${process.env['PATH']}` })
  const timed = (program: string, line: string): number => {
    const start = performance.now()
    execFileSync(program, line.split(' '), { env, cwd: data, stdio: 'pipe' })
    return performance.now() - start
  }
  try {
    const cases = Object.keys(targets).flatMap((line) => Object.keys(programs).map((from) => ({ line, from, ms: [], nodeMs: [] })))
    // The first two rounds fill the code cache.
    for (let round = -2; round < 5 * rounds; round++)
      for (const { line, from, ms, nodeMs } of cases) {
        const [node, own] = [timed(process.execPath, '-e 0'), timed(programs[from], line)]
        if (round < 0) continue
        nodeMs.push(node)
        ms.push(own)
      }
    return cases.map(({ line, from, ms, nodeMs }) => ({
      bench: 'commands',
      database: database.name,
      what: `${line} (${from})`,
      target: targets[line],
      figures: { ms: Math.round(median(ms)), nodeMs: Math.round(median(nodeMs)), ratioToNode: ratio(ms, nodeMs) },
    }))
  } finally {
    await coordinator.stop()
    remove()
  }
}
