/** A development server in a box, with the real command: its ports, its watch, and one box for all branches. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startProgram } from '../cli/boxes/box.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { browserSuite, useBrowser } from '../dashboard/browser.ts'
import { executable, freePort } from '../support/coordinator.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { importNodeImage } from '../support/services/node-image.ts'
import { rowsOfTier, tier } from '../support/tiers.ts'
import { until } from '../support/until.ts'
import { openWorkTree } from './work-tree-world.ts'
import { modes, openComputer, slow } from './world.ts'

const configure = ({ root }, file) => writeFileSync(join(root, 'a/.leasehold.yml'), JSON.stringify({ sync: true, reuse: true, ...file }))

const launch = ({ root, environment }, words, from = 'a') => {
  const run = startProgram([executable, 'run', '--trust', ...words], { cwd: join(root, from), env: environment })
  onTestFinished(() => void run.child.kill('SIGKILL'))
  const address = async (port) => {
    const find = () => new RegExp(`port ${port} is at (http://localhost:\\d+)`).exec(run.said.err)?.[1]
    await until(() => find() !== undefined || run.child.exitCode !== null, `it prints the address of ${port}`)
    return find() ?? Promise.reject(new Error(run.said.err))
  }
  const interrupt = () => {
    run.child.kill('SIGINT')
    return run.ended
  }
  return { ...run, address, interrupt }
}

const textAt = (url) =>
  fetch(url, { headers: { connection: 'close' } }).then(
    (response) => response.text(),
    () => 'no answer',
  )
const serves = (url, text) => until(async () => (await textAt(url)) === text, `${url} serves ${text}`)

const occupy = async () => {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return server.address().port
}

withDocker('developing in a box', () => {
  it.each(rowsOfTier(modes))("forwards the command's own port and serves each edit, until a switch of branch: %s", slow, async (mode) => {
    const world = await openWorkTree(mode)
    const [port, other] = [await occupy(), await freePort()]
    configure(world, { jobs: { dev: { run: `httpd -f -p 127.0.0.1:${port}`, watch: true, ports: 'auto' } } })
    expect(await world.cli('run --job dev')).toMatchObject({ status: 2, err: expect.stringContaining("forwards the box's ports (auto)") })
    await world.ok(`run -- httpd -p ${other} > /dev/null 2>&1`)
    const run = launch(world, ['--job', 'dev'])
    const url = `${await run.address(port)}/code`
    await serves(url, 'sent\n')
    world.home('echo edited > code')
    await serves(url, 'edited\n')
    world.home('git checkout -qb other')
    const { status, err } = await run.ended
    expect([status, await textAt(url), err.includes(`port ${other}`)]).toEqual([125, 'no answer', false])
    expect(err).toMatch(/because local port \d+ is in use.*now on other/s)
    expect(`${await launch(world, ['--job', 'dev']).address(port)}/code`).toBe(url)
  })

  it.runIf(tier !== 'release')('refuses flags that exclude each other and a busy exact port before it creates a box', slow, async () => {
    const world = await openWorkTree('direct')
    const lines = [
      '--watch --sync-back',
      '--watch --detach',
      '--watch --no-sync',
      '--port 80 --detach',
      '--port web',
      `--port ${await occupy()}:80`,
    ]
    for (const flags of lines) expect((await world.cli(`run ${flags} -- true`)).status, flags).toBe(2)
    expect(await world.json('list')).toEqual([])
    configure(world, { jobs: { dev: { run: 'echo edit > code', watch: true, ports: [8080] } } })
    expect((await world.ok('run --job dev --detach')).err).toContain("--detach overrides the job's watch and ports")
    expect((await world.ok('run --job dev --no-sync --trust')).err).toContain("--no-sync overrides the job's watch")
    expect((await world.ok('run --job dev --sync-back --trust')).err).toMatch(/overrides the job's watch\n.*port 8080 is at.*synced back/s)
  })

  it.each(rowsOfTier(modes))(
    'gives all branches one box with reuse: worktree, and spares their detached commands: %s',
    slow,
    async (mode) => {
      const world = await openWorkTree(mode)
      const { ok, cli, home, boxes } = world
      const install = { run: 'echo >> /installs', files: ['code'] }
      configure(world, { install })
      await ok('run -- true')
      home('git checkout -qb second')
      expect((await ok('run -- true')).err).toContain('set "reuse: worktree"')
      expect((await ok('list')).out.match(/\((main|second)\)/g).toSorted()).toEqual(['(main)', '(second)'])
      await ok('stop --mine --yes')

      configure(world, { install, reuse: 'worktree' })
      await ok('run --detach -- echo result')
      home('git checkout -q main')
      expect(await ok('run --reuse . -- wc -l < /installs')).toMatchObject({
        out: '1\n',
        err: expect.stringContaining('last served the branch second'),
      })
      expect((await ok('list')).out).toContain('(all branches)')
      home('git checkout -q --detach')
      expect((await ok('run -- hostname')).err).toContain('new box')
      await ok('stop .')
      home('git checkout -q main')
      expect([(await cli('stop --reuse .')).err, Object.keys(await boxes()).length]).toEqual([expect.stringContaining('or unread'), 1])
      expect((await ok('logs .')).out).toBe('result\n')
      await ok('stop --reuse .')
      expect(await boxes()).toEqual({})
    },
  )

  if (tier === 'release')
    browserSuite('and a browser', () => {
      const visit = useBrowser()
      it('reloads a Vite page in two work trees at once, and restarts node --watch for each edit', slow, async () => {
        const [{ host }, image] = [await dockerEngine(), 'leasehold-test-node:1']
        importNodeImage(host, image)
        const world = await openComputer('direct', { host, image })
        const [a, b] = ['a', 'b'].map((name) => (script) => sh(join(world.root, name), script))
        const port = await freePort()
        const vite = { run: `node /node_modules/vite/bin/vite.js --port ${port}`, watch: true, ports: 'auto' }
        configure(world, { jobs: { dev: vite, node: { run: 'node --watch text.js', watch: true } } })
        const textModule = (text) => `echo 'export const text = "${text}"; console.log(text)' > text.js`
        a(`git init -qb main; ${textModule('first')}; echo node_modules > .gitignore; echo '{"type":"module"}' > package.json
          echo '<h1></h1><script type="module" src="/main.js"></script>' > index.html
          echo 'import { text } from "./text.js"; document.querySelector("h1").textContent = text; import.meta.hot.accept()' > main.js
          git add .; git commit -qm one; rm -r ../b; git worktree add -q ../b`)
        const runs = [launch(world, ['--job', 'dev']), launch(world, ['--job', 'dev'], 'b'), launch(world, ['--job', 'node'])]
        const urls = [await runs[0].address(port), await runs[1].address(port)]
        await runs[2].printed('first')
        expect(urls[0]).not.toBe(urls[1])
        const pages = (await Promise.all(urls.map((url) => visit(url)))).map(({ page }) => page)
        for (const page of pages) {
          await page.getByText('first').waitFor()
          await page.evaluate(() => Object.assign(window, { wasNotReloaded: true }))
        }
        for (const text of ['second', 'the third', 'and a fourth']) {
          a(textModule(`a ${text}`))
          b(textModule(`b ${text}`))
          await Promise.all([
            pages[0].getByText(`a ${text}`).waitFor(),
            pages[1].getByText(`b ${text}`).waitFor(),
            runs[2].printed(`a ${text}`),
          ])
        }
        for (const page of pages) {
          expect(await page.evaluate(() => 'wasNotReloaded' in window)).toBe(true)
          await page.close()
        }
        for (const run of runs) expect((await run.interrupt()).err).not.toContain('warning')
      })
    })
})

it.runIf(tier !== 'release' && process.platform === 'linux')(
  'only prints the port of a process box, which needs no watch',
  slow,
  async () => {
    const world = await openComputer('direct', { provider: 'process' })
    sh(join(world.root, 'a'), 'git init -q')
    const port = await freePort()
    const server = `require('http').createServer((_, response) => response.end('here')).listen(${port}, '127.0.0.1')`
    const run = launch(world, ['--watch', '--port', 'auto', '--', process.execPath, '-e', server])
    expect([await run.address(port), await textAt(`http://127.0.0.1:${port}`)]).toEqual([`http://localhost:${port}`, 'here'])
    expect((await run.interrupt()).status).toBe(130)
  },
)
