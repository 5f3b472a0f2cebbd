/** The installed `stop .` after a job, which first copies the job's edits home, beside `stop ID`, which copies nothing. */
import { execFile } from 'node:child_process'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { makeBusybox, openWorld } from '../library/world.ts'
import { startDocker } from '../support/services/docker.ts'
import { installedProgram } from './commands.ts'
import { writeTree } from './edit-loop.ts'
import type { BenchDatabase, Row } from './shared.ts'

const image = 'leasehold-bench:1'
const edited = 100

export async function* stop(database: BenchDatabase): AsyncIterable<Row> {
  if (database.name !== 'sqlite') return
  const program = installedProgram()
  const engine = await startDocker('own', undefined, 'default-and-bridge')
  const world = await openWorld('direct', () => ({ provider: 'docker', settings: { host: engine.host, image, pull: 'never' } }))
  const env = { ...world.options.environment, PATH: `${dirname(process.execPath)}:${process.env['PATH']}` }
  const shell = (script: string, cwd: string) => {
    const running = promisify(execFile)('sh', ['-ec', script], { cwd, env })
    running.child.stdin.end()
    return running
  }
  const afterJob = async (folder: string, name: '.' | 'ID') => {
    const job = `find src -type f | head -n ${edited} | while read -r file; do echo edit >> "$file"; done`
    await shell(`${program} run --provider docker --reuse . --sync --detach -- sh -c '${job}'; ${program} logs . --follow`, folder)
    const { id } = JSON.parse((await shell(`${program} status . --json`, folder)).stdout)
    const start = performance.now()
    const { stderr } = await shell(`${program} stop ${name === '.' ? name : id}`, folder)
    if (stderr.includes('is saved for a week') !== (name === '.')) throw new Error(`stop ${name} printed: ${stderr}`)
    return Math.round(performance.now() - start)
  }
  try {
    makeBusybox(world.root, engine.host, image)
    for (const files of [300, 50_000]) {
      const folder = join(world.root, `files-${files}`)
      writeTree(folder, files)
      await shell('git init -q; git add .; sync', folder)
      const [ms, plainMs] = [await afterJob(folder, '.'), await afterJob(folder, 'ID')]
      yield { bench: 'stop', database: '-', what: `${edited} of ${files} files edited`, figures: { ms, plainMs, ratio: ms / plainMs } }
    }
  } finally {
    await world.close()
    await engine.stop()
  }
}
