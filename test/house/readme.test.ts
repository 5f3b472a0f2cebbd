/** Follows the README's opening, in one shell and one home folder, with the machine's own Node.js. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { cleanEnvironment, freePort } from '../support/coordinator.ts'
import { scratchFolder } from '../support/git.ts'
import { dockerEngine, withOwnDocker } from '../support/services/docker-suite.ts'
import { cache, clientImage, importServiceImages } from '../support/services/service-images.ts'
import { tier } from '../support/tiers.ts'
import { patience, until } from '../support/until.ts'

const root = join(import.meta.dirname, '../..')
const readme = readFileSync(join(root, 'README.md'), 'utf8')
const steps = [...readme.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, text]) => text)
const [firstRun, proof, ...otherCommands] = steps[0].trim().split('\n')
const { folder, remove } = scratchFolder()
const PATH = process.env.PATH.split(delimiter)
  .filter((one) => !one.includes('node_modules'))
  .join(delimiter)
const environment = (more) => cleanEnvironment({ PATH, XDG_STATE_HOME: folder, XDG_CACHE_HOME: folder, CI: '', ...more })
const sh = (cwd, script, more = {}) => promisify(execFile)('sh', ['-ec', script], { cwd, env: environment(more) })
const slow = { timeout: 300_000 * patience }
afterAll(remove)

/** @returns a function that types lines into one shell, and gives their output. A failed command rejects it */
const openShell = (env) => {
  const shell = spawn('sh', ['-e'], { cwd: root, env, stdio: ['pipe', 'pipe', 'ignore'] })
  onTestFinished(() => void shell.stdin.end())
  const lines = createInterface(shell.stdout)[Symbol.asyncIterator]()
  return async (script) => {
    shell.stdin.write(`{\n${script}\n} < /dev/null 2>&1; echo typed\n`)
    let output = ''
    for (let line = await lines.next(); line.value !== 'typed'; line = await lines.next()) {
      if (line.done) throw new Error(`this failed:\n${script}\n${output}`)
      output += `${line.value}\n`
    }
    return output
  }
}

/** The image's npm is a stand-in, whose test asks the database. */
const makeApp = async (app, host) => {
  const image = 'leasehold-readme:1'
  importServiceImages(host)
  mkdirSync(join(app, '.github/workflows'), { recursive: true })
  const job = { container: image, services: { cache: { image: cache.image, ports: ['6379'] } }, steps: [{ run: 'npm test' }] }
  writeFileSync(join(app, '.github/workflows/ci.yml'), JSON.stringify({ jobs: { test: job } }))
  writeFileSync(join(app, 'package.json'), JSON.stringify({ scripts: { test: 'redis-cli ping' } }))
  writeFileSync(join(folder, 'npm'), '#!/bin/sh\n[ "$1" != test ] || redis-cli ping\n', { mode: 0o755 })
  const build = `id=$(docker create ${clientImage} true); docker cp ../npm $id:/bin/npm; docker commit $id ${image}; docker rm $id`
  await sh(app, `git init -q; ${build}`, { DOCKER_HOST: host })
}

it.runIf(tier === 'release').each([
  ['the first run', firstRun, /^setup: .*^Linux .*Deleted by Leasehold\. Verified/ms],
  ['the proof', proof, /^setup: .*^Backend local passed/ms],
])('%s installs what it needs in a fresh clone', slow, async (_name, command, output) => {
  const clone = mkdtempSync(join(folder, 'clone-'))
  await sh(root, `git ls-files -z | tar --null -T - -c | tar -x -C ${clone}`)
  const { stdout, stderr } = await sh(clone, command, { XDG_STATE_HOME: join(clone, '.tmp/state') })
  expect(stderr + stdout).toMatch(output)
  expect(existsSync(join(clone, 'node_modules/vitest'))).toBe(false)
})

withOwnDocker('the opening', () =>
  it.runIf(tier !== 'release')('works in its order, and no block changes what another does', slow, async () => {
    // test/rehearsal/local.test.ts covers the proof.
    expect(otherCommands).toEqual([expect.stringMatching(/^npm test +#/)])
    const local = `${/`(export PATH.*?)`/.exec(readme)[1]}\n${firstRun}\n`
    const [, init, job] = /`(leasehold init --repo .*?)` and `(.*?)`/.exec(readme)
    const docker = `cd ~/my-app\n${init}\n${job}\ncd -`
    const [, start, trial, quoted, ...untested] = steps
    expect(untested).toEqual([])
    const [{ host }, port] = [await dockerEngine(), await freePort()]
    await makeApp(join(folder, 'my-app'), host)
    const env = environment({
      HOME: folder,
      LEASEHOLD_DOCKER_HOST: host,
      LEASEHOLD_PORT: String(port),
      npm_config_update_notifier: 'false',
    })
    const type = openShell(env)
    const runWithoutCoordinator = async () => {
      expect(await type(local + docker)).toMatch(/^Linux .*^PONG$/ms)
      // init never overwrites a file.
      await type('rm ~/my-app/.leasehold.yml')
    }
    expect(await type(local)).toMatch(/^Linux .*Deleted by Leasehold\. Verified/ms)

    const server = spawn('sh', ['-c', start], { cwd: root, env, stdio: 'pipe', detached: true })
    for (const output of [server.stdout, server.stderr]) output.resume()
    try {
      await until(async () => (await fetch(`http://127.0.0.1:${port}/v1/ready`).catch(() => null))?.ok, 'the coordinator is ready')
      const output = (await type(trial)).replaceAll(/ +/g, ' ')
      for (const line of quoted.trim().split('\n')) expect(output).toContain(line.replace(/ at \d{4}.*/, '').replaceAll(/ +/g, ' '))
      await runWithoutCoordinator()
    } finally {
      process.kill(-Number(server.pid))
      await once(server, 'close')
    }
    await runWithoutCoordinator()

    // In the coordinator's data folder, the same command fails until its advice is followed.
    const inTrial = 'LEASEHOLD_DATA=~/leasehold-trial leasehold run -- true'
    const [, wayBack] = /"(export [^"]+)".*status 125/s.exec(await type(`${inTrial} || echo status $?`))
    await type(`${wayBack}\n${inTrial}`)
    await type('leasehold stop --mine --yes --reclaim')
  }),
)
