import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Ajv } from 'ajv'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { parse } from 'yaml'
import { readWorkTree } from '../../src/box/transfer/work-tree.ts'
import { leaseView, startCoordinator } from './coordinator.ts'
import { openDoor, sandbox } from './run-cli.ts'

let coordinator, box, root, backends, started
beforeEach(async () => {
  coordinator = await startCoordinator()
  box = sandbox(coordinator.url)
  root = join(box.root, 'repository')
  started = []
  backends = [
    { name: 'local', provider: 'process', isDefault: true },
    { name: 'ec2', provider: 'aws' },
  ]
  coordinator.override = ({ path, body }, { leases }) => {
    if (body?.backend === 'ec2') leases.set(body.leaseID, leaseView({ id: body.leaseID, provider: 'aws' }))
    if (path === '/v1/session') return { status: 200, body: { session: { role: 'user' } } }
    return path === '/v1/backends' ? { status: 200, body: { backends } } : null
  }
})
afterEach(async () => {
  box.remove()
  await coordinator.close()
})

const write = (text, path = '.leasehold.yml') => {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), text)
}
const created = () => coordinator.calls('POST', /^\/v1\/leases$/).map(({ body }) => body)
const spawnInBox = (access, words, { cwd, variables }) => (
  started.push({ words, cwd, variables }),
  openDoor.spawnInBox(access, ['true'], {})
)
const run = (line, changes = {}) =>
  box.run(line.split(' '), { door: async () => ({ spawnInBox }), environment: { ...box.environment, SECRET: 'canary' }, ...changes })

it("reads the provider's name in any case", async () => {
  write('provider: PROCESS\n')
  expect([(await run('warmup')).status, created()[0].provider]).toEqual([0, 'process'])
})

it('applies flags over the job over the defaults, and starts a job at the root', async () => {
  write(`backend: ec2\ntype: big\nspot: true\nttl: 2h\nidle: 5m\nenv: [A=file, B=file, C=file]
jobs:\n  test: {run: make test, ttl: 1h, env: {B: 010, C: job}}\n`)
  mkdirSync(join(root, 'sub'))
  const folder = join(root, 'sub')
  await run('run --job test --idle 1m --no-spot -e C=flag -- -j', { folder })
  await run('run -- ls', { folder })
  await run('warmup --provider docker')
  await run('warmup --no-defaults')
  await run('warmup --on-demand')
  expect((await run('warmup --on-demand --spot')).status).toBe(2)
  expect(
    created().map(({ backend, machine, ttlSeconds, idleTimeoutSeconds }) => [backend, machine, ttlSeconds, idleTimeoutSeconds]),
  ).toEqual([
    ['ec2', { type: 'big' }, 3600, 60],
    ['ec2', { type: 'big', spot: true }, 7200, 300],
    [undefined, undefined, 7200, 300],
    [undefined, undefined, undefined, undefined],
    ['ec2', { type: 'big', spot: false, onDemand: true }, 7200, 300],
  ])
  expect(started).toMatchObject([
    { words: ['sh', '-ec', 'make test "$@"', 'test', '-j'], cwd: root, variables: { A: 'file', B: '010', C: 'flag' } },
    { words: ['ls'], cwd: folder },
  ])
  expect(coordinator.calls('POST', /runs$/)[0].body).toEqual({
    program: 'sh',
    job: 'test',
    ended: { exitStatus: 0, durationMs: expect.any(Number) },
  })
})

it.each([
  ...['url', 'token', 'providerPackages', 'backends', 'downloadTo', 'keep'].map((key) => [
    `ttl: 1h\n${key}: x`,
    `:2: a repository cannot set "${key}"`,
  ]),
  ['jobs:\n  test:\n    run: x\n    keep: true', ':4: a repository cannot set "keep"'],
  ['env: [LEASEHOLD_TOKEN]', 'cannot set or forward LEASEHOLD_TOKEN'],
  ['envFrom: .env', 'belongs in a job. Under jobs.NAME, write "envFrom: .env"'],
  ['ports: [80]', 'belongs in a job. Under jobs.NAME, write "ports: [3000]"'],
  ['jobs: {test: {run: x, port: 80}}', 'write "ports: [3000]"'],
  ['jobs: {test: {run: x, ports: [{target: 80, published: 81}]}}', 'LOCAL:PORT'],
  ['jobs: {test: {run: x, watch: [src]}}', 'write "watch: true"'],
  ['jobs: {test: {run: x, envFrom: ../.env}}', 'must be below'],
  ['backnd: a', 'did you mean backend?'],
  ['ttl: 90', ':1: ttl: "90" has no unit'],
  ['sync: maybe', 'true, false or git'],
  ['download: [../x]', 'must be below'],
  ['exclude: ["!.env"]', 'does not start with "!"'],
  ['jobs: {test: {ttl: 1h}}', 'has no command'],
  ['jobs: {test: make\u00a0test}', 'no-break space'],
  ['jobs: {lint: x}', 'its jobs are lint'],
  ['jobs: {test: {run: x, env: [UNSET]}}', 'forwards UNSET, which is not set'],
])('refuses %j before any request', async (text, message) => {
  write(text)
  expect(await run('run --trust --job test')).toMatchObject({ status: 2, err: expect.stringContaining(message) })
  expect(coordinator.seen).toEqual([])
})

it('refuses more variables than a program can be started with, before any request', async () => {
  write(`env: [${Array.from({ length: 15_000 }, (_, n) => `V${n}=1`).join(', ')}]`)
  expect([await run('run --trust -- ls'), coordinator.seen]).toMatchObject([{ status: 2, err: expect.stringContaining('too many') }, []])
})

it('passes arguments to a job that ends in a comment', async () => {
  write('jobs: {test: "make # all"}')
  await run('run --trust --job test -- -j')
  expect(started[0].words).toEqual(['sh', '-ec', 'make "$@"', 'test', '-j'])
})

it.each([
  ['ec2', true],
  ['local', false],
])('says that a job that failed on %s had no files: %s', async (backend, isSaid) => {
  write('jobs: {test: make}')
  const door = async () => ({ spawnInBox: (access) => openDoor.spawnInBox(access, ['false'], {}) })
  const { status, err } = await run(`run --trust --backend ${backend} --job test`, { door })
  expect([status, err.includes('add "sync: true"')]).toEqual([1, isSaid])
})

it("says where a job's own options go", async () => {
  write('jobs: {test: make}')
  expect(await box.run(['run', '--job', 'test', '--bail'])).toMatchObject({ status: 2, err: expect.stringContaining('after "--"') })
  expect((await box.run(['run', '--job', 'test', '--timeout', 'x'])).err).not.toContain('after "--"')
})

it('names the jobs if the command is missing, or fails and is named like one', async () => {
  write('jobs: {test: make, lint: make}')
  expect([(await run('run')).err, (await box.run(['run', 'test'])).err]).toEqual([
    expect.stringContaining('The jobs are test, lint'),
    expect.stringContaining('--job test'),
  ])
  expect((await box.run(['run', 'test', 'word'])).err).not.toContain('--job')
})

it('reads the file as Windows editors save it', async () => {
  const text = '\ufeffttl: 2H \r\njobs:\r\n  test: |\r\n    one\r\n    two\r\n'
  for (const encoding of ['utf8', 'utf16le']) {
    write(Buffer.from(text, encoding))
    await run('run --trust --job test')
  }
  expect([started.map(({ words }) => words[2]), created()[1].ttlSeconds]).toEqual([['one\ntwo\n', 'one\ntwo\n'], 7200])
})

it.each([
  ['backend: ec2\nenv: [SECRET]', 'run -- ls', 'forwards your SECRET'],
  ['jobs: {test: make}', 'run --job test', 'runs "make" on this machine'],
  ['env: [PATH=bin]', 'run -- ls', 'sets PATH=bin'],
  ['backend: ec2\njobs: {test: make}\nenv: [A=b]', 'run --job test', null],
  ['backend: ec2\nenv: [SECRET]', 'run -e SECRET -- ls', null],
  ['backend: local\nttl: 1h', 'run -- ls', null],
])('with %j, "%s" needs approval for: %s', async (text, line, reason) => {
  write(text)
  const { status, err } = await run(line)
  if (reason === null) return expect([status, started.length]).toEqual([0, 1])
  expect([status, err, created()]).toEqual([2, expect.stringContaining(reason), []])
  expect(err.includes('instead of --job')).toBe(line.includes('--job'))
  expect((await run(line.replace('run', 'run --trust'))).status).toBe(0)
  expect((await run(line)).status).toBe(2)
})

it('needs approval to move commands to this machine, also if only the lease shows that', async () => {
  backends = backends.map((one) => ({ ...one, isDefault: !one.isDefault }))
  write('backend: local')
  expect(await run('warmup')).toMatchObject({ status: 2, err: expect.stringContaining('chooses a process backend') })
  write('jobs: {test: make}')
  expect([(await run('run --job test')).status, started, coordinator.calls('POST', /release$/).length]).toEqual([2, [], 1])
})

it('remembers an approval until the approved entries change', async () => {
  const asks = async (text, answer) => {
    let asked = false
    write(`backend: ec2\n${text}`)
    const { status } = await run('run --job test', { ask: async () => ((asked = true), answer) })
    return [asked, status]
  }
  const first = 'env: [SECRET]\njobs: {test: make}\n'
  expect(await asks(first, '')).toEqual([true, 2])
  expect(await asks(first, 'y')).toEqual([true, 0])
  expect(await asks(`${first}ttl: 1h`, '')).toEqual([false, 0])
  for (const changed of [first.replace('make', 'env'), first.replace('SECRET', 'SECRET, PATH'), `${first}image: other`])
    expect(await asks(changed, '')).toEqual([true, 2])
  expect(started).toMatchObject([{ variables: { SECRET: 'canary' } }, {}])
})

it("fails for a job's missing download, but not for a missing default", async () => {
  write('download: absent\njobs: {test: {run: "true", download: absent}}')
  const door = async () => ({
    spawnInBox: (_access, [program, ...words], options) => spawn(program, words, options),
  })
  expect([(await run('run -- true', { door })).status, (await run('run --trust --job test', { door })).status]).toEqual([0, 125])
})

it('excludes tracked and untracked paths, also in a nested repository', async () => {
  for (const path of ['a.mp4', 'big/x', 'keep', 'sub/big/y', 'lib/b.mp4', 'lib/c', 'lib/d']) write('', path)
  execFileSync('sh', ['-ec', 'git init -q; git add big keep; cd lib; git init -q; git add c'], { cwd: root })
  const { files } = await readWorkTree({ folder: root, environment: process.env }, 1e6, ['*.mp4', '/big/', 'lib/c'])
  expect([...files.keys()].toSorted()).toEqual(['keep', 'lib/d', 'sub/big/y'])
})

it('init --repo adds an install command and a test job for the lockfile', async () => {
  write('', 'pnpm-lock.yaml')
  expect((await run('init --repo')).out).toContain('leasehold run --job test')
  const written = parse(readFileSync(join(root, '.leasehold.yml'), 'utf8'))
  const install = { run: 'npx --yes pnpm install --frozen-lockfile', files: ['pnpm-lock.yaml'] }
  expect([written, (await run('warmup')).status]).toEqual([
    { sync: true, install, jobs: { hello: { run: 'uname -a' }, test: { run: 'npx --yes pnpm run test' } } },
    0,
  ])
})

it.each(['npm ci', '{ run: npm ci }', '{ run: a, files: [../b] }', '{ run: a, files: b, file: c }'])(
  'refuses install: %s',
  async (value) => {
    write(`install: ${value}\n`)
    expect(await run('run -- true')).toMatchObject({ status: 2, err: expect.stringContaining('.leasehold.yml:1: install: ') })
  },
)

it("init --repo writes a file whose examples, like the guide's, pass the schema and the CLI", async () => {
  write('precious', 'other')
  symlinkSync('other', join(root, '.leasehold.schema.json'))
  const { config, schema } = JSON.parse((await run('init --repo --json')).out)
  expect([readFileSync(join(root, 'other'), 'utf8'), (await run('init --repo')).status]).toEqual(['precious', 2])
  const isValid = new Ajv({ allowUnionTypes: true }).compile(JSON.parse(readFileSync(schema, 'utf8')))
  const text = readFileSync(config, 'utf8')
  const [, guide] = /```yaml(.*?)```/s.exec(readFileSync(join(import.meta.dirname, '../../docs/reference/repository.md'), 'utf8'))
  for (const example of [text, text.slice(text.indexOf('\n\n')).replaceAll(/^# /gm, ''), guide]) {
    write(example)
    expect([isValid(parse(example)), (await run('warmup')).status]).toEqual([true, 0])
  }
  expect([{ keep: true }, { jobs: { a: {} } }, { sync: 'maybe' }].filter((wrong) => isValid(wrong))).toEqual([])
  expect(existsSync(join(root, 'leasehold.yml'))).toBe(false)
})

it("needs approval for a job's syncBack on any backend, and refuses it with --detach", async () => {
  execFileSync('git', ['init', '-q'], { cwd: root })
  write('backend: ec2\njobs:\n  format: { run: make format, syncBack: true }\n')
  expect(await run('run --job format')).toMatchObject({ status: 2, err: expect.stringContaining("applies the box's edits") })
  expect(await run('run --job format --trust --detach')).toMatchObject({ status: 2, err: expect.stringContaining('cannot sync back') })
  expect(created()).toEqual([])
  await run('run --job format --no-sync-back')
  expect(created()).toHaveLength(1)
})

it('reads envFrom below env and flags, and only warns of a missing file', async () => {
  write('env: {B: top}\njobs: {test: {run: x, envFrom: [.env, absent], env: {C: job}}}')
  write('A=file\nB=file\nC=file\nD=file\nE=file', '.env')
  write('E=typed', 'other')
  expect(await run('run --trust --job test -e D=flag --env-from other')).toMatchObject({
    status: 0,
    err: expect.stringContaining('absent was not found'),
  })
  expect(started[0].variables).toMatchObject({ A: 'file', B: 'top', C: 'job', D: 'flag', E: 'typed' })
})

it("approves envFrom's path and names, and never its values", async () => {
  const statusWith = async (path, content, changes) => {
    write(`backend: ec2\njobs: {test: {run: x, envFrom: ${path}}}`)
    write(content, path)
    return (await run('run --job test', changes)).status
  }
  const questions = []
  await statusWith('.env', 'A=canary', { ask: async (text) => questions.push(text) && 'y' })
  expect(questions).toEqual([expect.stringContaining('forwards A from your .env to the box.')])
  expect([await statusWith('.env', 'A=2'), await statusWith('.env', 'A=2\nB=1'), await statusWith('other', 'A=2')]).toEqual([0, 2, 2])
})

it.each([
  ['../secrets', 2],
  ['.git', 2],
  ['config', 0],
])('exits for an envFrom through a link to %s with %i', async (target, status) => {
  write('jobs: {test: {run: x, envFrom: link/.env}}')
  write('A=1', `${target}/.env`)
  symlinkSync(target, join(root, 'link'))
  expect((await run('run --trust --job test')).status).toBe(status)
})

it('keeps a reference under env literal, and says how to forward a variable', async () => {
  write('env:\n  SECRET: ${SECRET}\n  PASSWORD: pa$word')
  expect((await run('run --trust -- ls')).err.match(/To forward your own \w+/g)).toEqual(['To forward your own SECRET'])
  expect(started[0].variables.SECRET).toBe('${SECRET}')
})

it('refuses an untracked secret before it leases a box on another computer, but not a fetch or a process box', async () => {
  write('TOKEN=planted', '.env')
  execFileSync('git', ['init', '-q'], { cwd: root })
  for (const place of ['--provider aws', '--backend ec2', '--backend ec2 --reuse dev'])
    expect(await run(`run ${place} --sync -- true`), place).toMatchObject({ status: 2, err: expect.stringContaining('untracked .env') })
  expect((await run('run --backend ec2 --reuse dev --sync-back')).err).toContain('you have no lease')
  expect([created(), JSON.stringify(coordinator.seen)]).toEqual([[], expect.not.stringContaining('planted')])
  expect((await run('run --sync -- true')).status).toBe(0)
})
