/** Runs the README's blocks as written, in a fresh copy of the checkout and with the machine's own Node.js. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { cleanEnvironment, freePort } from '../support/coordinator.ts'
import { scratchFolder } from '../support/git.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { cache, clientImage, importServiceImages } from '../support/services/service-images.ts'
import { patience, until } from '../support/until.ts'

const root = join(import.meta.dirname, '../..')
const blocks = [...readFileSync(join(root, 'README.md'), 'utf8').matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, text]) => text)
const { folder, remove } = scratchFolder()
const clone = join(folder, 'clone')
const plainPath = process.env.PATH.split(delimiter).filter((one) => !one.includes('node_modules'))
const environment = (more) => cleanEnvironment({ PATH: plainPath.join(delimiter), XDG_STATE_HOME: folder, XDG_CACHE_HOME: folder, ...more })
const sh = async (cwd, script, more = {}) => (await promisify(execFile)('sh', ['-ec', script], { cwd, env: environment(more) })).stdout
const withCommand = { PATH: [join(clone, 'bin'), ...plainPath].join(delimiter) }
const slow = { timeout: 300_000 * patience }
afterAll(remove)

it('the first block installs what it needs, and runs a command in a box', slow, async () => {
  await sh(root, `mkdir ${clone}; git ls-files -z | tar --null -T - -c | tar -x -C ${clone}`)
  expect(await sh(clone, `${blocks[0]}\nleasehold list --json`)).toMatch(/^Linux .*"state": "gone"/s)
})

withDocker('the second block', () => {
  it("runs a repository's tests beside its database", slow, async () => {
    const [{ host }, app, image] = [await dockerEngine(), join(folder, 'app'), 'leasehold-readme:1']
    importServiceImages(host)
    mkdirSync(join(app, '.github/workflows'), { recursive: true })
    const job = { container: image, services: { cache: { image: cache.image, ports: ['6379'] } }, steps: [{ run: 'npm test' }] }
    writeFileSync(join(app, '.github/workflows/ci.yml'), JSON.stringify({ jobs: { test: job } }))
    writeFileSync(join(app, 'package.json'), '{}')
    // The image's npm is a stand-in, whose test asks the database.
    writeFileSync(join(folder, 'npm'), '#!/bin/sh\n[ "$1" != test ] || redis-cli ping\n', { mode: 0o755 })
    const build = `id=$(docker create ${clientImage} true); docker cp ../npm $id:/bin/npm; docker commit $id ${image}; docker rm $id`
    await sh(app, `git init -q; ${build}`, { DOCKER_HOST: host })
    const settings = { ...withCommand, LEASEHOLD_DOCKER_HOST: host }
    onTestFinished(() => sh(app, 'leasehold stop --reuse .', settings))
    expect(await sh(app, blocks[1], settings)).toMatch(/^PONG$/m)
  })
})

it('the third block deletes a forgotten box and spares its clone', slow, async () => {
  const settings = { ...withCommand, LEASEHOLD_PORT: String(await freePort()) }
  const server = spawn('npm', ['start'], { cwd: clone, env: environment(settings), stdio: 'ignore', detached: true })
  onTestFinished(async () => {
    process.kill(-Number(server.pid))
    await once(server, 'exit')
  })
  const isReady = async () => (await fetch(`http://127.0.0.1:${settings.LEASEHOLD_PORT}/v1/ready`).catch(() => null))?.ok
  await until(isReady, 'the coordinator is ready')
  const lines = blocks[2].trim().split('\n')
  const commands = lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2))
  const output = (await sh(clone, commands.join('\n'), settings)).replaceAll(/ +/g, ' ')
  for (const line of lines.filter((one) => !one.startsWith('$ ')))
    expect(output).toContain(line.replace(/ at \d{4}.*/, '').replaceAll(/ +/g, ' '))
})
