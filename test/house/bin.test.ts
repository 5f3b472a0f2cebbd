import { execFile, spawn } from 'node:child_process'
import {
  chmodSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { until } from './until.ts'

const bin = join(import.meta.dirname, '..', '..', 'bin')

/** Prints its identity. With `hang` it keeps running. */
const program = `
  const args = process.argv.slice(2)
  console.log(JSON.stringify({ pid: process.pid, entry: import.meta.filename, args, flags: process.execArgv, env: process.env.LEASEHOLD_NODE ?? null }))
  if (args[0] === 'exit') process.exitCode = Number(args[1])
  if (args[0] === 'hang') setInterval(() => {}, 1_000)
`

interface Said {
  pid: number
  entry: string
  args: string[]
  flags: string[]
  env: string | null
}
interface Result {
  code: number
  stdout: string
  stderr: string
}

/** A zombie that nobody has waited for yet is dead. */
const isAlive = (pid: number): boolean => {
  try {
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
  } catch {
    return false
  }
}

const memory = '--max-semi-space-size=16'

describe('bin/leasehold', { timeout: 60_000 }, () => {
  let here = ''
  const path = (...parts: string[]): string => join(here, 'package', ...parts)
  const write = (file: string, text: string): void => {
    mkdirSync(join(file, '..'), { recursive: true })
    writeFileSync(file, text)
  }
  const fakeNode = (version: string): void => {
    write(join(here, 'path', 'node'), `#!/bin/sh\nif [ "$1" = --version ]; then echo ${version}; else echo "$@"; fi\n`)
    chmodSync(join(here, 'path', 'node'), 0o755)
  }
  const checkout = (): void => {
    write(path('src', 'main.ts'), `const typed: string = ''\n${program}`)
    write(path('node_modules', '.package-lock.json'), '{}')
    write(path('node_modules', '.bin', '.keep'), '')
    symlinkSync(process.execPath, path('node_modules', '.bin', 'node'))
  }
  /** Writes a chunk as the build does. */
  const installed = (code = '', name = 'main.cjs'): void =>
    write(path('dist', 'command', name), `(function (module, exports, require, __import, __filename) {\n${code}\n})`)
  const environment = (more: Record<string, string> = {}): NodeJS.ProcessEnv => ({
    PATH: `${join(here, 'path')}:/usr/bin:/bin`,
    XDG_CACHE_HOME: join(here, 'cache'),
    ...more,
  })

  const run = (command: string, args: string[], env = environment()): Promise<Result> =>
    new Promise((resolve) => {
      execFile(command, args, { cwd: here, env }, (error, stdout, stderr) => {
        resolve({ code: error === null ? 0 : Number(error.code), stdout, stderr })
      })
    })
  const said = (result: Result): Said => JSON.parse(result.stdout) as Said

  /** Starts it with `hang`, and returns the identity that it prints. */
  const hang = async (command: string, args: string[]) => {
    const child = spawn(command, [...args, 'hang'], { cwd: here, env: environment(), stdio: ['ignore', 'pipe', 'inherit'] })
    const ended = new Promise<{ code: number | null; signal: string | null }>((resolve) =>
      child.on('exit', (code, signal) => resolve({ code, signal })),
    )
    const line = await new Promise<string>((resolve) => child.stdout.once('data', (chunk: Buffer) => resolve(chunk.toString())))
    return { child, ended, said: JSON.parse(line) as Said }
  }

  beforeEach(() => {
    here = mkdtempSync(join(tmpdir(), 'leasehold-bin-'))
    cpSync(bin, path('bin'), { recursive: true })
    write(path('package.json'), '{ "type": "module" }')
  })
  afterEach(() => rmSync(here, { recursive: true, force: true }))

  it('runs the sources of a checkout on its own Node, with arguments and exit status untouched', async () => {
    checkout()
    fakeNode('v20.0.0')
    const result = await run(path('bin', 'leasehold'), ['exit', '7', 'a b', '', '--help', '*'])
    expect(result.code).toBe(7)
    expect(result.stderr).toBe('')
    expect(said(result)).toMatchObject({ entry: path('src', 'main.ts'), args: ['exit', '7', 'a b', '', '--help', '*'], env: null })
  })

  it('is the very process that was started, so that kill -9 of it hits the coordinator', async () => {
    checkout()
    const { child, ended, said: self } = await hang(path('bin', 'leasehold'), [])
    expect(self.pid).toBe(child.pid)
    child.kill('SIGKILL')
    expect(await ended).toEqual({ code: null, signal: 'SIGKILL' })
    expect(isAlive(self.pid)).toBe(false)
  })

  it('is also that process when it is started as `node bin/leasehold`', async () => {
    checkout()
    const { child, ended, said: self } = await hang(process.execPath, [path('bin', 'leasehold')])
    expect(self.pid).toBe(child.pid)
    child.kill('SIGTERM')
    expect(await ended).toEqual({ code: null, signal: 'SIGTERM' })
  })

  it('passes arguments and exit status through `node bin/leasehold`, and prints nothing of its own', async () => {
    checkout()
    const result = await run(process.execPath, [path('bin', 'leasehold'), 'exit', '3', 'a b'])
    expect(result).toMatchObject({ code: 3, stderr: '' })
    expect(said(result)).toMatchObject({ args: ['exit', '3', 'a b'], env: null })
  })

  it('passes signals and exit status on where Node can only start a child', async () => {
    checkout()
    write(join(here, 'old.cjs'), 'process.execve = undefined')
    const { child, ended, said: self } = await hang(process.execPath, ['--require', join(here, 'old.cjs'), path('bin', 'leasehold')])
    expect(self.pid).not.toBe(child.pid)
    child.kill('SIGTERM')
    expect(await ended).toEqual({ code: null, signal: 'SIGTERM' })
    expect(isAlive(self.pid)).toBe(false)
  })

  it.runIf(existsSync('/usr/bin/setpriv'))('takes that child along when it is killed', async () => {
    checkout()
    write(join(here, 'old.cjs'), 'process.execve = undefined')
    const { child, ended, said: self } = await hang(process.execPath, ['--require', join(here, 'old.cjs'), path('bin', 'leasehold')])
    child.kill('SIGKILL')
    await ended
    await until('the end of the child', () => !isAlive(self.pid))
  })

  it('finds its package through symbolic links, absolute and relative ones', async () => {
    checkout()
    mkdirSync(join(here, 'links'))
    symlinkSync('../package/bin/leasehold', join(here, 'links', 'relative'))
    symlinkSync(join(here, 'links', 'relative'), join(here, 'links', 'leasehold'))
    expect(said(await run(join(here, 'links', 'leasehold'), [])).entry).toBe(path('src', 'main.ts'))
  })

  it('runs what was built in an installed package, on the Node in PATH', async () => {
    installed()
    fakeNode('v24.1.0')
    expect((await run(path('bin', 'leasehold'), ['list'])).stdout).toBe(
      `${memory} --conditions=leasehold-command -- ${path('bin', 'installed.cjs')} list\n`,
    )
  })

  it.each([
    ['run --sync -- make', true],
    ['run --watch -- make', false],
    ['serve', false],
  ])('starts "%s" with the whole young generation: %s', async (line, isWhole) => {
    installed()
    fakeNode('v24.1.0')
    const { stdout } = await run(path('bin', 'leasehold'), line.split(' '))
    expect(stdout.includes('--min-semi-space-size=16 ')).toBe(isWhole)
  })

  it.each([
    ['v22.13.0', '--disable-warning=ExperimentalWarning'],
    ['v23.0.0', '--disable-warning=ExperimentalWarning'],
    ['v26.0.0', ''],
  ])('accepts Node %s', async (version, flags) => {
    installed()
    fakeNode(version)
    expect((await run(path('bin', 'leasehold'), [])).stdout.trim()).toBe(
      `${`${memory} ${flags}`.trim()} --conditions=leasehold-command -- ${path('bin', 'installed.cjs')}`,
    )
  })

  it.each([
    ['v22.13.0', '--experimental-strip-types --disable-warning=ExperimentalWarning'],
    ['v22.18.0', '--disable-warning=ExperimentalWarning'],
    ['v24.0.0', ''],
  ])('runs sources with Node %s of PATH where the checkout has none', async (version, flags) => {
    checkout()
    rmSync(path('node_modules', '.bin', 'node'))
    fakeNode(version)
    expect((await run(path('bin', 'leasehold'), [])).stdout.trim()).toBe(`${`${memory} ${flags}`.trim()} -- ${path('bin', 'checkout.cjs')}`)
  })

  it.each(['v20.0.0', 'v22.12.9', 'v9.9.9', 'nonsense'])('refuses Node %s with one line that says what to do', async (version) => {
    installed()
    fakeNode(version)
    const { code, stdout, stderr } = await run(path('bin', 'leasehold'), ['list'])
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
    expect(stderr).toMatch(/^leasehold: needs Node\.js 22\.13 or newer, found .*PATH.*\n$/)
    expect(stderr).toContain(version)
  })

  it.each([
    ['v20.0.0', 'private'],
    ['v22.13.0', memory],
  ])('uses the private Node only if the one in PATH (%s) is too old', async (version, first) => {
    installed()
    write(path('runtime', 'bin', 'node'), '#!/bin/sh\necho private "$PATH"\n')
    chmodSync(path('runtime', 'bin', 'node'), 0o755)
    fakeNode(version)
    const { stdout } = await run(path('bin', 'leasehold'), [])
    expect(stdout.split(' ')[0]).toBe(first)
    expect(stdout).not.toContain('runtime')
  })

  it('downloads the private Node on its first run only', async () => {
    installed()
    const runtime = path('runtime', 'bin')
    const download = `mkdir -p ${runtime}; printf '#!/bin/sh\\necho private' > ${runtime}/node; chmod +x ${runtime}/node; echo downloading >&2`
    write(join(here, 'old-node'), `#!/bin/sh\ncase $* in --version) echo v20.0.0 ;; *install-node.cjs) ${download} ;; esac\n`)
    chmodSync(join(here, 'old-node'), 0o755)
    const start = () => run(path('bin', 'leasehold'), [], { PATH: process.env.PATH, HOME: here, LEASEHOLD_NODE: join(here, 'old-node') })
    expect([await start(), await start()]).toMatchObject([
      { stdout: 'private\n', stderr: 'downloading\n' },
      { stdout: 'private\n', stderr: '' },
    ])
  })

  it('explains a package that was installed from git without its build', async () => {
    const { code, stderr } = await run(path('bin', 'leasehold'), [])
    expect([code, stderr]).toEqual([1, expect.stringMatching(/dist\/command\/main\.cjs was not built: .*scripts enabled.*tarball/)])
  })

  it('leaves nothing if the download of a private Node fails', async () => {
    write(path('package.json'), '{ "devDependencies": { "node": "24.0.0" } }')
    // This PATH has no npm.
    const { code, stderr } = await run(process.execPath, [path('bin', 'install-node.cjs')], { PATH: here })
    expect([code, stderr]).toEqual([1, expect.stringMatching(/could not download Node\.js 24\.0\.0: .*Install Node\.js 22\.13 or newer/)])
    expect(readdirSync(path())).toEqual(['bin', 'package.json'])
  })

  it.each([0, 1])(
    'runs the set-up of a checkout without dependencies, and the command only if that succeeds (status %i)',
    async (status) => {
      write(path('src', 'main.ts'), program)
      write(path('scripts', 'setup.cjs'), `console.error('installing', process.argv[2]); process.exit(${status})`)
      const { code, stdout, stderr } = await run(process.execPath, [path('bin', 'leasehold'), 'list'])
      expect([code, stdout.includes('"list"'), stderr]).toEqual([status, status === 0, expect.stringMatching(/^installing --omit=dev/)])
    },
  )

  it('runs the set-up of a checkout with dependencies only while its lock is there', async () => {
    checkout()
    write(path('scripts', 'setup.cjs'), "console.error('installing')")
    const start = () => run(process.execPath, [path('bin', 'leasehold')])
    expect(await start()).toMatchObject({ code: 0, stderr: '' })
    mkdirSync(path('.tmp', 'setup.lock'), { recursive: true })
    expect(await start()).toMatchObject({ code: 0, stderr: 'installing\n' })
  })

  it.each(['runtime/bin', 'node_modules/.bin'])('lets the set-up bring %s/node once the Node in PATH is too old', async (folder) => {
    checkout()
    rmSync(path('node_modules', '.bin', 'node'))
    const setUp = `mkdir -p ${path(folder)}; ln -s ${process.execPath} ${path(folder, 'node')}; echo installing >&2`
    write(join(here, 'path', 'node'), `#!/bin/sh\ncase $* in --version) echo v20.0.0 ;; *setup.cjs*) ${setUp} ;; esac\n`)
    chmodSync(join(here, 'path', 'node'), 0o755)
    for (const stderr of ['installing\n', ''])
      expect(await run(path('bin', 'leasehold'), ['list'])).toMatchObject({ stdout: expect.stringContaining('"list"'), stderr })
  })

  it('leaves NODE_OPTIONS to Node', async () => {
    checkout()
    write(join(here, 'mark.cjs'), 'process.argv.push("marked")')
    const env = environment({ NODE_OPTIONS: `--require ${join(here, 'mark.cjs')}` })
    expect(said(await run(path('bin', 'leasehold'), ['a'], env)).args).toEqual(['a', 'marked'])
  })

  it("keeps Node's compile cache in a user folder, and does not pass it to child commands", async () => {
    checkout()
    write(path('src', 'main.ts'), 'const names: string[] = Object.keys(process.env)\nconsole.log(JSON.stringify(names))\n')
    const { stdout } = await run(path('bin', 'leasehold'), [])
    expect(JSON.parse(stdout)).not.toContain('NODE_COMPILE_CACHE')
    const compiled = join(here, 'cache', 'leasehold', 'compiled')
    expect(statSync(compiled).mode & 0o777).toBe(0o700)
    expect(readdirSync(compiled)).toHaveLength(1)
  })

  it('takes no compiled code from a folder that others may write to', async () => {
    checkout()
    const compiled = join(here, 'cache', 'leasehold', 'compiled')
    mkdirSync(compiled, { recursive: true })
    chmodSync(compiled, 0o777)
    expect((await run(path('bin', 'leasehold'), ['a'])).code).toBe(0)
    expect(readdirSync(compiled)).toEqual([])
  })

  const onThisNode = () => environment({ LEASEHOLD_NODE: process.execPath })

  it.each(['checkout', 'installed'])("ignores a broken package.json in the user's folder, but not its own (%s)", async (kind) => {
    if (kind === 'checkout') checkout()
    else installed("console.log('{}')")
    write(join(here, 'package.json'), '{ "name": "app", }')
    expect(await run(path('bin', 'leasehold'), [], onThisNode())).toMatchObject({ code: 0, stderr: '' })
    write(path('bin', 'package.json'), '{ "type": "commonjs", }')
    expect(await run(path('bin', 'leasehold'), [], onThisNode())).toMatchObject({ code: 1, stdout: '' })
  })

  it.each(['checkout', 'installed'])('fails with a stack trace that names its own broken file (%s)', async (kind) => {
    const file = kind === 'checkout' ? path('src', 'main.ts') : path('dist', 'command', 'main.cjs')
    if (kind === 'checkout') checkout()
    installed("function broken() { throw new Error('bug') }; broken()")
    if (kind === 'checkout') write(file, "\nfunction broken() { throw new Error('bug') }; broken()")
    for (const _start of ['first', 'cached']) {
      const { code, stderr } = await run(path('bin', 'leasehold'), [], onThisNode())
      expect([code, stderr]).toEqual([1, expect.stringMatching(new RegExp(`at broken \\(.*${file}:2:`))])
    }
  })

  describe("the installed command's code cache", () => {
    const compiled = (): string => join(here, 'cache', 'leasehold', 'compiled')
    const cacheFile = (): string => globSync(`${compiled()}/command-*/main.cjs`)[0]
    const build = (word: string): void =>
      installed(`function say() { return '${word}' }; __import('node:path').then(() => console.log(say(), globalThis.cache))`)
    const start = async (): Promise<string> => {
      const spy = `const vm = require('node:vm')
        vm.Script = class extends vm.Script {
          constructor(...words) {
            super(...words)
            globalThis.cache = { true: 'rejected', false: 'used', undefined: 'unused' }[this.cachedDataRejected]
          }
        }`
      write(path('spy.cjs'), spy)
      const result = await run(path('bin', 'leasehold'), [], { ...onThisNode(), NODE_OPTIONS: `--require ${path('spy.cjs')}` })
      expect(result).toMatchObject({ code: 0, stderr: '' })
      return result.stdout.trim()
    }
    beforeEach(() => build('one'))

    it('is used by the next run, and no longer written once it has stopped growing', async () => {
      expect([await start(), await start()]).toEqual(['one unused', 'one used'])
      const { ino } = statSync(cacheFile())
      expect([await start(), statSync(cacheFile()).ino]).toEqual(['one used', ino])
    })

    it('is not used for another source of the same length, and drops the files of an earlier version', async () => {
      await start()
      write(join(cacheFile(), '../earlier.cjs'), '')
      build('two')
      expect([await start(), await start()]).toEqual(['two unused', 'two used'])
      expect(readdirSync(join(cacheFile(), '..'))).toEqual(['main.cjs'])
    })

    it('is replaced if it is damaged', async () => {
      await start()
      const bytes = readFileSync(cacheFile())
      for (const damaged of [bytes.subarray(0, 2), bytes.with(-20, bytes.at(-20) ^ 1)]) {
        writeFileSync(cacheFile(), damaged)
        expect(await start()).toBe('one unused')
      }
      expect(await start()).toBe('one used')
    })

    it('is not used in a folder that others may write to, and is not needed', async () => {
      await start()
      chmodSync(compiled(), 0o777)
      expect(await start()).toBe('one unused')
      rmSync(join(here, 'cache'), { recursive: true })
      write(join(here, 'cache'), '')
      expect(await start()).toBe('one unused')
    })
  })

  it('is valid sh to its end, although sh never gets there', async () => {
    expect(await run('/bin/sh', ['-n', path('bin', 'leasehold')])).toEqual({ code: 0, stdout: '', stderr: '' })
  })
})
