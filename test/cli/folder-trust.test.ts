/** What a `leasehold.yml` in the working directory can do. `named` is the coordinator that it names, and `own` the user's. */
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { freePort, killCoordinators, leasehold, startCoordinator as startReal } from '../support/coordinator.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

let box, named, own
beforeEach(async () => {
  box = sandbox('none')
  named = await startCoordinator()
  own = await startCoordinator()
})
afterEach(async () => {
  await Promise.all([named.close(), own.close(), killCoordinators()])
  box.remove()
})

const [here, home, state] = ['repository/leasehold.yml', '.config/leasehold/leasehold.yml', '.local/state/leasehold']
const at = (path) => join(box.root, path)
const write = (path, text, mode = 0o644) => {
  mkdirSync(dirname(at(path)), { recursive: true })
  writeFileSync(at(path), text, { mode })
}
const token = { LEASEHOLD_TOKEN: 'canary-token' }
const run = (line, environment = token, more = {}) =>
  box.run(line.split(' '), { environment: { PATH: process.env.PATH, ...environment }, ...more })
const answering = (answer) => ({ ask: vi.fn<() => Promise<string>>(async () => answer) })
const refused = {
  status: 2,
  err: expect.stringMatching(/^leasehold: .*leasehold\.ya?ml sets .* needs approval.*--config leasehold\.ya?ml.*\n$/),
}
const sent = (coordinator) => coordinator.seen.map(({ authorization }) => authorization)
const portOf = (coordinator) => new URL(coordinator.url).port

describe('without approval', () => {
  it("advises LEASEHOLD_URL in CI, without the file's address, and the token then stays with that coordinator", async () => {
    write(here, `url: ${named.url}`)
    const inCi = { ...token, CI: 'true' }
    const { status, err } = await run('list', inCi)
    expect([status, err]).toEqual([2, expect.stringContaining('set LEASEHOLD_URL')])
    expect([err.includes(named.url), err.includes('--config')]).toEqual([false, false])
    expect((await run('list', { ...inCi, LEASEHOLD_URL: own.url })).status).toBe(0)
    write(here, `url: ${named.url}\nproject: other`)
    expect((await run('list', inCi)).err).toMatch(/LEASEHOLD_URL.*project.*--config leasehold\.yml.*never for untrusted pull requests/)
    expect((await run('list', { ...inCi, LEASEHOLD_URL: own.url })).err).toMatch(/--config .*never for untrusted pull requests/)
    expect(named.seen).toEqual([])
  })

  it.each([
    ['url', () => write(here, `url: ${named.url}`)],
    ['url in leasehold.yaml', () => write('repository/leasehold.yaml', `url: ${named.url}`)],
    ['url: none', () => write(here, 'url: none')],
    ['port', () => write(here, `port: ${portOf(named)}`)],
    ['token', () => write(here, 'token: theirs')],
    ['project', () => write(here, 'project: other')],
    [
      'a data folder with an address',
      () => {
        write(here, 'data: ./state')
        write('repository/state/admin.token', 'x', 0o600)
        write('repository/state/serve.url', named.url, 0o600)
      },
    ],
  ])('%s is refused before any request', async (_name, plant) => {
    write(home, `url: ${own.url}`)
    write(`${state}/admin.token`, 'admin-secret', 0o600)
    plant()
    for (const line of ['list', 'doctor', 'run -- true', 'login --with-token']) expect(await run(line, {}), line).toMatchObject(refused)
    expect([named.seen, own.seen]).toEqual([[], []])
  })

  it('a database that arrived with the repository is not used, unlike one that was created there', async () => {
    write(here, 'data: ./state')
    expect((await run('backend add planted --provider simulated --data state', {})).status).toBe(0)
    expect(await run('backend list', {})).toMatchObject({ status: 0, out: expect.stringContaining('planted') })
    renameSync(at('repository/state'), at('original'))
    cpSync(at('original'), at('repository/state'), { recursive: true })
    for (const line of ['backend list', 'doctor', 'run -- true']) expect(await run(line, {}), line).toMatchObject(refused)
    expect((await run('list', {})).err).toContain('did not create its direct/leasehold.db')
  })

  it("a link to another of the user's data folders does not replace their coordinator", async () => {
    await run('list --data ../old', {})
    symlinkSync(at('old'), at('repository/state'))
    write(here, 'data: ./state')
    expect((await run('list')).status).toBe(0)
    write(`${state}/login.json`, JSON.stringify({ url: own.url, token: 'mine' }), 0o600)
    expect(await run('list')).toMatchObject(refused)
  })

  it('an approval inside a data folder counts for nothing', async () => {
    write('repository/.leasehold.yml', 'jobs:\n  test: { run: "true", env: [SECRET] }')
    const environment = { ...token, LEASEHOLD_URL: own.url, SECRET: 's' }
    expect((await run('run --job test', environment, answering('y'))).status).toBe(0)
    mkdirSync(at('repository/state'))
    renameSync(at(`${state}/approvals`), at('repository/state/approvals'))
    own.seen.length = 0
    const forwards = { status: 2, err: expect.stringContaining('forwards your SECRET') }
    expect(await run('run --job test --data state', environment)).toMatchObject(forwards)
    write(here, 'data: ./state')
    expect(await run('run --job test', environment)).toMatchObject(refused)
    expect(own.calls('POST', /leases/)).toEqual([])
  })

  it.each(['', 'logLevel: debug', 'port: 7400'])("the file %j hides none of the user's settings", async (text) => {
    write(home, `url: ${own.url}\ntoken: mine`)
    write(here, text)
    expect([(await run('list', {})).status, sent(own)]).toEqual([0, ['Bearer mine']])
  })

  it('admin config shows the file, but neither contacts its coordinator nor approves it', async () => {
    write(here, `url: ${named.url}`)
    expect(await run('admin config')).toMatchObject({
      status: 0,
      out: expect.stringContaining(named.url),
      err: expect.stringMatching(/not contacted/),
    })
    expect([await run('list'), named.seen]).toMatchObject([refused, []])
  })

  it('--direct overrides the url, but no other key', async () => {
    write(here, `url: ${named.url}`)
    expect([(await run('list --direct')).status, named.seen]).toEqual([0, []])
    write(here, `url: ${named.url}\ndata: ./state`)
    expect(await run('list --direct')).toMatchObject(refused)
  })

  it('the prompt names an overridden value too, because the approval covers it', async () => {
    write(here, `url: ${named.url}\nproject: other`)
    const terminal = answering('n')
    const { err } = await run('list', { ...token, LEASEHOLD_URL: own.url }, terminal)
    expect(err + terminal.ask.mock.calls.join()).toContain(`url (${named.url})`)
  })

  it('runners reads the file, but does not approve it', async () => {
    write(here, `url: ${named.url}`)
    expect((await run('runners --check')).err).toContain('no runner set is declared')
    expect(await run('list')).toMatchObject(refused)
  })
})

describe('an approval', () => {
  it('is asked for once, covers the values, and shows no secret', async () => {
    write(here, `url: ${named.url}\ndatabaseUrl: postgres://u:canary@h/db`)
    const no = answering('n')
    expect([(await run('list', token, no)).status, named.seen]).toEqual([2, []])
    expect(no.ask.mock.calls[0][0]).toMatch(`sets these keys: url (${named.url}), databaseUrl (postgres://u:***@h/db).`)
    expect((await run('list', token, answering('y'))).status).toBe(0)
    write(here, `# changed\nlogLevel: warn\ndatabaseUrl: postgres://u:canary@h/db\nurl: ${named.url}`)
    expect([(await run('list')).status, sent(named)]).toEqual([0, ['Bearer canary-token', 'Bearer canary-token']])
    write(here, `url: ${own.url}\ndatabaseUrl: postgres://u:canary@h/db`)
    expect(await run('list')).toMatchObject(refused)
  })

  it('lapses when a sign-in arrives in its data folder', async () => {
    write(here, 'data: ./state')
    expect((await run('list', token, answering('y'))).status).toBe(0)
    expect((await run('list')).status).toBe(0)
    write('repository/state/login.json', JSON.stringify({ url: named.url, token: 'x' }))
    expect([await run('list'), named.seen]).toMatchObject([refused, []])
  })

  it('is recorded by init for the file as written', async () => {
    write(home, `url: ${own.url}`)
    await run('init')
    expect([(await run('list')).status, own.seen]).toEqual([0, []])
    write(here, `url: ${named.url}`)
    expect(await run('list')).toMatchObject(refused)
  })

  it('is recorded by serve, whose own data folder and port need none', async () => {
    const port = await freePort()
    const env = { HOME: box.root, XDG_STATE_HOME: '', LEASEHOLD_DATA: '', LEASEHOLD_PORT: '' }
    const plain = `data: ./state\nport: ${port}\n`
    write(here, `${plain}publicUrl: https://leasehold.example.org`)
    await startReal({ data: at('repository'), port, env })
    const whoami = () => leasehold(['whoami'], { env, cwd: at('repository') })
    expect(await whoami()).toMatchObject({ status: 0, stdout: expect.stringContaining('state/admin.token') })
    rmSync(at(`${state}/approvals`), { recursive: true })
    expect((await whoami()).status).toBe(2)
    write(here, plain)
    expect((await whoami()).status).toBe(0)
  })
})

describe('no approval is needed for', () => {
  it.each([
    ['--config', 'list --config leasehold.yml', () => ({})],
    ['LEASEHOLD_CONFIG', 'list', () => ({ LEASEHOLD_CONFIG: 'leasehold.yml' })],
    ['--trust', 'warmup --trust', () => ({})],
    ['an overridden url', 'list', () => ({ LEASEHOLD_URL: named.url })],
    ["the url of the user's file", 'list', () => write(home, `url: ${named.url}/`)],
    ['the url of the sign-in', 'list', () => write(`${state}/login.json`, JSON.stringify({ url: named.url, token: 'x' }))],
    ['the url of the running coordinator', 'list', () => write(`${state}/serve.url`, named.url.replace('127.0.0.1', '0.0.0.0'))],
  ])('%s', async (_name, line, prepare) => {
    write(here, `url: ${named.url}`)
    const { status, err } = await run(line, { ...token, ...prepare() })
    expect([status, sent(named)[0], err.includes('warning')]).toEqual([0, 'Bearer canary-token', false])
    expect(existsSync(at(`${state}/approvals`))).toBe(false)
  })

  it("the user's own file, in its own folder", async () => {
    write(home, `url: ${own.url}`)
    expect([(await run('list', token, { folder: dirname(at(home)) })).status, own.seen.length]).toEqual([0, 1])
  })
})

describe('in a CI job', () => {
  it("the file's url never receives the token without approval", async () => {
    write(here, `url: ${named.url}`)
    const { status, err } = await run('list', { ...token, CI: 'true' })
    expect([status, named.seen]).toEqual([2, []])
    expect(err).toMatch(/sets url, .*LEASEHOLD_URL/)
  })

  it('--trust sends it there', async () => {
    write(here, `url: ${named.url}`)
    expect([(await run('warmup --trust', { ...token, CI: 'true' })).status, sent(named)[0]]).toEqual([0, 'Bearer canary-token'])
  })

  it.each([
    ['LEASEHOLD_URL', () => ['list', { LEASEHOLD_URL: named.url }]],
    ['--url', () => [`list --url ${named.url}`]],
    ['--config', () => ['list --config leasehold.yml']],
  ])('%s sends it there', async (_name, command) => {
    write(here, `url: ${named.url}`)
    const [line, more] = command()
    expect([(await run(line, { ...token, CI: 'true', ...more })).status, sent(named)]).toEqual([0, ['Bearer canary-token']])
  })
})

it('sends the admin token only to the coordinator of its data folder', async () => {
  write(`${state}/admin.token`, 'admin-secret', 0o600)
  write(`${state}/serve.url`, own.url, 0o600)
  for (const { url } of [own, named]) await run(`list --url ${url}`, {})
  expect([sent(own), sent(named)]).toEqual([['Bearer admin-secret'], [undefined]])
})

it('warns of a second file that is ignored, and init writes none', async () => {
  write('repository/leasehold.yaml', '')
  expect((await run('init')).status).toBe(2)
  write(here, '')
  expect((await run('list', {})).err).toMatch(/leasehold\.yaml is ignored/)
})
