import { spawn } from 'node:child_process'
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { until } from './until.ts'

const scripts = join(import.meta.dirname, '..', '..', 'scripts')

interface Ended {
  code: number | null
  signal: NodeJS.Signals | null
  stderr: string
}

/**
 * What npm does, as far as the set-up sees it: says that it ran, waits for `go`, installs, and writes its own lockfile last.
 * Like npm, it empties node_modules for `ci`, and removes the devDependency `sdk` for `--omit=dev`.
 */
const npm = `#!/bin/sh
echo "$*" >> "$HERE/runs"
[ "$1" = run ] && exit
echo $$ > "$HERE/npm.pid"
[ "$1" != ci ] || rm -rf node_modules
mkdir -p node_modules/a
while [ ! -e "$HERE/go" ]; do sleep 0.02; done
[ -e "$HERE/fail" ] && exit 9
mkdir -p node_modules/sdk
for name in a sdk; do cp "$HERE/manifest" node_modules/$name/package.json; done
case $* in
  *--omit=dev*) rm -r node_modules/sdk; grep -v node_modules/sdk package-lock.json ;;
  *) cat package-lock.json ;;
esac > node_modules/.package-lock.json
`

/** Stands in for bin/install-node.cjs. */
const installNode = `fs = require('node:fs')
fs.mkdirSync('runtime/bin', { recursive: true })
fs.writeFileSync('runtime/bin/node', '', { mode: 0o755 })
`

describe('the set-up before npm start and npm test', () => {
  let here = ''
  let root = ''
  const path = (...parts: string[]): string => join(root, ...parts)
  const runs = (): number => (existsSync(join(here, 'runs')) ? readFileSync(join(here, 'runs'), 'utf8').trim().split('\n').length : 0)
  const go = (): void => writeFileSync(join(here, 'go'), '')
  const lockfile = (version: string): void => {
    writeFileSync(join(here, 'manifest'), JSON.stringify({ version }))
    const packages = `"": { "peerDependencies": { "sdk": "*" } }, "web": {},
      "node_modules/sdk": { "version": "${version}", "dev": true },
      "node_modules/a": { "version": "${version}" }`
    writeFileSync(path('package-lock.json'), `{ "packages": { ${packages} } }`)
  }
  const write = (file: string, text = ''): void => {
    mkdirSync(dirname(path(file)), { recursive: true })
    writeFileSync(path(file), text)
  }
  const has = (file: string): boolean => existsSync(path(file))

  const start = (script = 'setup.cjs', more = {}, args: string[] = []): { pid: number; ended: Promise<Ended> } => {
    const env = { ...process.env, HERE: here, PATH: `${join(here, 'bin')}:${dirname(process.execPath)}:/usr/bin:/bin`, ...more }
    delete (env as Record<string, string | undefined>).npm_execpath
    const child = spawn(process.execPath, [path('scripts', script), ...args], { cwd: here, env, stdio: ['ignore', 'ignore', 'pipe'] })
    let stderr = ''
    child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
    const ended = new Promise<Ended>((resolve) => child.on('exit', (code, signal) => resolve({ code, signal, stderr })))
    return { pid: child.pid as number, ended }
  }
  const setUp = async (size: 'light' | 'full', more = {}): Promise<void> =>
    expect(await start('setup.cjs', more, size === 'light' ? ['--omit=dev'] : []).ended).toMatchObject({ code: 0 })

  beforeEach(() => {
    here = mkdtempSync(join(tmpdir(), 'leasehold-setup-'))
    root = join(here, 'checkout')
    mkdirSync(join(here, 'bin'))
    writeFileSync(join(here, 'bin', 'npm'), npm)
    chmodSync(join(here, 'bin', 'npm'), 0o755)
    cpSync(scripts, path('scripts'), { recursive: true })
    lockfile('1.0.0')
  })
  afterEach(() => {
    go()
    rmSync(here, { recursive: true, force: true })
  })

  it('installs where node_modules is missing, and does nothing the second time', async () => {
    go()
    expect((await start().ended).code).toBe(0)
    expect(runs()).toBe(1)
    const second = await start().ended
    expect(second).toEqual({ code: 0, signal: null, stderr: '' })
    expect(runs()).toBe(1)
  })

  it('installs again when the lockfile names another version', async () => {
    go()
    await start().ended
    lockfile('2.0.0')
    expect((await start().ended).code).toBe(0)
    expect(runs()).toBe(2)
  })

  it.each([
    ['npm never came to its end', 'node_modules/.package-lock.json'],
    ['a package was lost', 'node_modules/a/package.json'],
  ])('installs again when %s', async (_why, lost) => {
    go()
    await start().ended
    rmSync(path(lost))
    expect((await start().ended).code).toBe(0)
    expect(runs()).toBe(2)
    expect(existsSync(path(lost))).toBe(true)
  })

  it('installs no devDependency for a start, also after an update, until the tests need them', async () => {
    go()
    await setUp('light')
    await setUp('light')
    expect(runs()).toBe(1)
    lockfile('2.0.0')
    await setUp('light')
    expect([runs(), has('node_modules/a'), has('node_modules/sdk')]).toEqual([2, true, false])
    await setUp('full')
    await setUp('light')
    expect([runs(), has('node_modules/sdk')]).toEqual([3, true])
  })

  it.each([
    ['an update', []],
    ['an update of an installation by an earlier release', ['.tmp']],
    ['an unfinished installation by an earlier release', ['.tmp', 'node_modules/.package-lock.json']],
    ['the loss of node_modules', ['node_modules']],
  ])('keeps a full installation full after %s, even if the first attempt fails', async (_event, lost) => {
    go()
    await setUp('full')
    for (const file of lost) rmSync(path(file), { recursive: true })
    lockfile('2.0.0')
    writeFileSync(join(here, 'fail'), '')
    expect((await start('setup.cjs', {}, ['--omit=dev']).ended).code).toBe(1)
    rmSync(join(here, 'fail'))
    await setUp('light')
    expect(readFileSync(path('node_modules/sdk/package.json'), 'utf8')).toContain('2.0.0')
  })

  it('marks a full installation that it did not make, and keeps it full after the loss of node_modules', async () => {
    go()
    await setUp('full')
    rmSync(path('.tmp'), { recursive: true })
    await setUp('light')
    rmSync(path('node_modules'), { recursive: true })
    await setUp('light')
    expect(existsSync(path('node_modules/sdk/package.json'))).toBe(true)
  })

  it('deletes only half-unpacked packages from an installation that may be in use', async () => {
    go()
    await setUp('light')
    write('node_modules/sdk/package.json', '{ "version": "1.0.0" }')
    const files = ['web/package.json', 'node_modules/a/in-use', 'node_modules/sdk/half']
    for (const file of files) write(file, '{ "version": "1.0.0" }')
    lockfile('2.0.0')
    await setUp('full')
    expect(files.filter(has)).toEqual(['web/package.json', 'node_modules/a/in-use'])
    rmSync(path('node_modules/.package-lock.json'))
    await setUp('full')
    expect(files.filter(has)).toEqual(['web/package.json'])
  })

  it.each([
    ['linux', 'x64', true, []],
    ['linux', 'x64', false, ['runtime']],
    ['linux', 's390x', false, ['node_modules/sdk']],
    ['darwin', 'arm64', true, []],
    ['darwin', 'arm64', false, ['node_modules/sdk']],
  ])('on %s-%s, with type stripping %s, a start also installs %j', async (platform, arch, typescript, expected) => {
    go()
    write('bin/install-node.cjs', installNode)
    const machine = `Object.defineProperties(process, { platform: { value: '${platform}' }, arch: { value: '${arch}' } })
      Object.defineProperty(process.features, 'typescript', { value: ${typescript} })`
    write('machine.cjs', machine)
    await setUp('light', { NODE_OPTIONS: `--require ${path('machine.cjs')}` })
    expect(['runtime', 'node_modules/sdk'].filter(has)).toEqual(expected)
  })

  it("builds the dashboard with the machine's Node.js, unless there is a private one", async () => {
    write('web/index.html')
    write('node_modules/vite/bin/vite.js', "console.error('machine')")
    expect((await start('build-web.cjs').ended).stderr).toBe('machine\n')
    write('runtime/bin/node', '#!/bin/sh\necho private')
    chmodSync(path('runtime/bin/node'), 0o755)
    expect((await start('build-web.cjs').ended).stderr).toBe('private\n')
  })

  it('lets one of two install while the other waits', async () => {
    const first = start()
    await until('npm runs', () => runs() === 1)
    const second = start()
    const lock = path('.tmp', 'setup.lock')
    expect(existsSync(lock)).toBe(true)
    go()
    expect([(await first.ended).code, (await second.ended).code]).toEqual([0, 0])
    expect(runs()).toBe(1)
    expect(existsSync(lock)).toBe(false)
  })

  it('installs anew after it was killed, once the npm that it left behind has ended', async () => {
    const first = start()
    await until('npm runs', () => runs() === 1)
    process.kill(first.pid, 'SIGKILL')
    expect((await first.ended).signal).toBe('SIGKILL')
    const second = start()
    const pid = Number(await until('the pid of npm', () => readFileSync(join(here, 'npm.pid'), 'utf8').trim()))
    process.kill(pid, 'SIGKILL')
    await until('a second npm', () => runs() === 2)
    go()
    const { code, stderr } = await second.ended
    expect(code).toBe(0)
    expect(stderr).toContain('interrupted')
  })

  it('clears a lock whose holder died, also when its pid belongs to another process by now', async () => {
    go()
    await start().ended
    mkdirSync(path('.tmp', 'setup.lock'))
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
    writeFileSync(path('.tmp', 'setup.lock', 'holders.json'), JSON.stringify([{ pid: process.pid, start: '1', boot }]))
    expect((await start().ended).code).toBe(0)
    expect(existsSync(path('.tmp', 'setup.lock'))).toBe(false)
  })

  it('installs and then builds for npm pack in a fresh clone', async () => {
    go()
    expect((await start('prepare.cjs', { npm_command: 'pack', npm_config_local_prefix: root }).ended).code).toBe(0)
    expect(readFileSync(join(here, 'runs'), 'utf8')).toMatch(/^ci .*\nrun build\n$/)
  })

  it.each(['ci', 'install'])('neither installs nor builds in the prepare hook of npm %s in the checkout', async (command) => {
    expect((await start('prepare.cjs', { npm_command: command, npm_config_local_prefix: root }).ended).code).toBe(0)
    expect(runs()).toBe(0)
  })

  it('asks for --install-links in a global install from a git URL', async () => {
    const env = { npm_command: 'install', npm_config_local_prefix: root, npm_config_global: 'true', _PACOTE_NO_PREPARE_: 'git+file:///x' }
    expect(await start('prepare.cjs', env).ended).toMatchObject({ code: 1, stderr: expect.stringContaining('--install-links') })
    expect((await start('prepare.cjs', { ...env, npm_config_install_links: 'true' }).ended).code).toBe(0)
  })

  it('fails with one sentence when npm fails, and tries again the next time', async () => {
    go()
    writeFileSync(join(here, 'fail'), '')
    const failed = await start().ended
    expect(failed.code).toBe(1)
    expect(failed.stderr).toContain('npm ci')
    expect(failed.stderr).toContain('status 9')
    rmSync(join(here, 'fail'))
    expect((await start().ended).code).toBe(0)
    expect(runs()).toBe(2)
  })
})
