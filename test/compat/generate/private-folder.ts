/** Makes a release leave a sync record, an unsaved result and a detached job in a lease's private folder. */
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { makeImage, startDocker } from '../../support/services/docker.ts'

/** @returns the files of the claim and its private folder, by their path in `data` */
export const leavePrivateFolder = async (program: string, data: string): Promise<Map<string, string>> => {
  const cwd = join(data, 'project')
  mkdirSync(cwd)
  const env = { PATH: process.env.PATH, HOME: data, USER: 'example', LEASEHOLD_DATA: data, LEASEHOLD_URL: 'none' }
  const commit = 'git -c user.name=example -c user.email=dev@example.com commit -qm one'
  execFileSync('sh', ['-c', `git init -qb main && echo sent | tee code > rows && git add . && ${commit}`], { cwd, env })
  const run = (...words: string[]) => promisify(execFile)(program, words, { cwd, env })
  const docker = await startDocker('own')
  try {
    const image = 'example:1'
    await makeImage(join(data, 'image'), docker.host, ['readlink'], { name: image })
    await run('backend', 'add', 'boxes', '--provider', 'docker', '--default', '--host', docker.host, '--image', image)
    await run('run', '--slug', 'job', '--sync', '--detach', '--', 'sh', '-c', 'echo row > result; sleep 600')
    const running = run('run', '--id', 'job', '--sync-back', '--', 'sh', '-c', 'echo edited > code; echo begun; sleep 600')
    await once(running.child.stdout!, 'data')
    running.child.kill('SIGKILL')
    running.catch(() => {})
    await once(running.child, 'exit')
    const names = globSync(['claims/*.json', 'claim-files/**'], { cwd: data })
    const files = names.filter((name) => statSync(join(data, name)).isFile() && !name.includes('.lock'))
    const read = (name: string) => readFileSync(join(data, name), 'utf8').replace(/"docker:[^"]+"/, '"docker:example:/example/docker"')
    return new Map(files.map((name) => [name, read(name)]))
  } finally {
    await docker.stop()
  }
}
