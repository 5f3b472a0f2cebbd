import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { processesWith } from '../support/boxes.ts'
import { executable } from '../support/coordinator.ts'
import { tierOf } from '../support/tiers.ts'
import { until } from '../support/until.ts'

const root = join(import.meta.dirname, '..', '..')

interface Run {
  code: number
  lines: string[]
  stderr: string
}

/** Runs files of their own with the reporter of this project, in a process of its own. */
const runner = (folder: string) => {
  const file = (name: string, text: string): void => writeFileSync(join(folder, 'test', name), text)
  const run = (env: Record<string, string> = {}, ...args: string[]): Promise<Run> =>
    new Promise((resolve) => {
      const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
      const clean = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(CI|VITEST.*|LEASEHOLD_.*)$/.test(name)))
      execFile(process.execPath, [vitest, 'run', ...args], { cwd: folder, env: { ...clean, ...env } }, (error, stdout, stderr) => {
        resolve({ code: error === null ? 0 : Number(error.code), lines: stdout.trimEnd().split('\n'), stderr })
      })
    })
  return { file, run }
}

describe('a run of the tests', { timeout: 120_000 }, () => {
  let folder = ''
  beforeEach(() => {
    mkdirSync(join(root, '.tmp'), { recursive: true })
    folder = mkdtempSync(join(root, '.tmp', 'run-'))
    mkdirSync(join(folder, 'test'))
    const reporter = JSON.stringify(join(root, 'test', 'support', 'reporter.ts'))
    const intervals = JSON.stringify(join(root, 'test', 'support', 'intervals.ts'))
    writeFileSync(
      join(folder, 'vitest.config.ts'),
      `export default { test: { include: ['test/**/*.test.ts'], reporters: ['default', ${reporter}], setupFiles: [${intervals}], pool: 'forks' } }\n`,
    )
  })
  afterEach(() => rmSync(folder, { recursive: true, force: true }))

  const suite = (body: string): string => `import { it, expect, describe, beforeAll } from 'vitest'\n${body}\n`
  const services = JSON.stringify(join(root, 'test', 'support', 'services', 'skip.ts'))
  const needing = (available) =>
    suite(
      `import { serviceOr } from ${services}\nserviceOr('Frobnicator', ${available}, 'apt-get install frob')('frobs', () => it('b', () => {}))`,
    )

  it('ends with its counts, alone on the last line', async () => {
    const { file, run } = runner(folder)
    file('a.test.ts', suite(`it('a', () => {}); it('b', () => {}); it.skip('c', () => {})`))
    const first = await run({ LEASEHOLD_TEST_SUMMARY: join(folder, 'summary') })
    expect(first).toMatchObject({ code: 0 })
    expect(first.lines.at(-1)).toBe('2 passed, 0 failed, 1 skipped')
    expect(readFileSync(join(folder, 'summary'), 'utf8')).toBe('2 passed, 0 failed, 1 skipped\n')
    expect((await run({}, '-t', 'b')).lines.at(-1)).toBe('1 passed, 0 failed, 2 skipped')
    file('a.test.ts', suite(`it('a', () => {}); it('b', () => { expect(1).toBe(2) })`))
    const failed = await run()
    expect(failed).toMatchObject({ code: 1 })
    expect(failed.lines.at(-1)).toBe('1 passed, 1 failed')
    expect(failed.lines.at(-2)).toBe('FAILED: test/a.test.ts > b: expected 1 to be 2 // Object.is equality')
    expect(first.lines.some((line) => line.startsWith('FAILED:'))).toBe(false)
  })

  it('counts a file that does not load, a failed beforeAll and an error outside of tests as failures', async () => {
    const { file, run } = runner(folder)
    file('a.test.ts', suite(`it('a', () => {})`))
    file('b.test.ts', `import './nowhere.ts'\n`)
    expect((await run()).lines.at(-1)).toBe('1 passed, 1 failed')
    file('b.test.ts', suite(`it('b', async () => { void Promise.reject(new Error('outside')); await new Promise(setImmediate) })`))
    const outside = await run()
    expect(outside).toMatchObject({ code: 1 })
    expect(outside.lines.at(-1)).toBe('2 passed, 1 failed')
    file('b.test.ts', suite(`describe('d', () => { beforeAll(() => { throw new Error('no') }); it('b', () => {}) })`))
    expect(await run()).toMatchObject({ code: 1, lines: expect.arrayContaining([expect.stringMatching(/^1 passed, 1 failed/)]) })
  })

  it('fails a file that leaves an interval running, but not one that clears it', async () => {
    const { file, run } = runner(folder)
    file('a.test.ts', suite(`it('a', () => clearInterval(setInterval(() => {}, 1000)))`))
    file('b.test.ts', suite(`it('b', () => void setInterval(() => {}, 1000).unref())`))
    expect((await run()).lines.slice(-2)).toEqual([expect.stringMatching(/^FAILED: test\/b.*interval/), '2 passed, 1 failed'])
  })

  it('fails when no test ran', async () => {
    const { file, run } = runner(folder)
    expect(await run()).toMatchObject({ code: 1 })
    file('a.test.ts', suite(`it.skip('a', () => {})`))
    const skipped = await run()
    expect(skipped).toMatchObject({ code: 1 })
    expect(skipped.lines.at(-1)).toBe('0 passed, 0 failed, 1 skipped')
  })

  it('skips suites that need a service; with CI=true it runs them, or fails and names what to install', async () => {
    const { file, run } = runner(folder)
    file('a.test.ts', suite(`it('a', () => {})`))
    file('b.test.ts', needing(false))
    file('c.test.ts', `${needing(true)}\nit.skip('matches LEASEHOLD_TEST_VENDOR', () => {})`)
    const quick = await run()
    expect(quick).toMatchObject({ code: 0 })
    expect(quick.lines.slice(-2)).toEqual([expect.stringContaining('CI=true'), '1 passed, 0 failed, 3 skipped'])
    const full = await run({ CI: 'true' })
    expect(full).toMatchObject({ code: 1 })
    const times = readFileSync(join(folder, '.tmp/test-times/merge.txt'), 'utf8').trimEnd().split('\n')
    expect(times).toEqual(Array(3).fill(expect.stringMatching(/\d s {2}test\/[abc]\.test\.ts$/)))
    expect(full.lines.slice(-6)).toEqual([
      ...times,
      'Skipped for lack of LEASEHOLD_TEST_VENDOR (sources: CONTRIBUTING.md#vendor-files): tests in test/c.test.ts',
      expect.stringMatching(/^FAILED: test\/b.* frobs.*Frobnicator.*apt-get install frob$/),
      '2 passed, 1 failed, 1 skipped',
    ])
  })

  it.runIf(process.platform === 'linux')('fails if a test leaves a box running, and kills the box', async () => {
    const { file, run } = runner(folder)
    const test = (commands) =>
      suite(`import { execFileSync } from 'node:child_process'
        import { writeFileSync } from 'node:fs'
        import { tmpdir } from 'node:os'
        it('a', { timeout: 100_000 }, () => {
          const env = { ...process.env, LEASEHOLD_DATA: tmpdir() + '/data', LEASEHOLD_URL: 'none' }
          const outputs = ${JSON.stringify(commands)}.map((words) => execFileSync(${JSON.stringify(executable)}, words.split(' '), { env }))
          writeFileSync('lease.json', outputs[0])
        })`)
    file('a.test.ts', test(['warmup --slug box --json']))
    const leaked = await run()
    expect(leaked).toMatchObject({ code: 1 })
    expect(leaked.lines).toContainEqual(expect.stringMatching(/^FAILED: process left running.*\/data\//))
    expect(leaked.lines.at(-1)).toBe('1 passed, 1 failed')
    const { ref } = JSON.parse(readFileSync(join(folder, 'lease.json'), 'utf8'))
    expect(ref).toMatch(/^\w{12}$/)
    await until(() => processesWith('LEASEHOLD_REF', ref).length === 0, 'the box is killed')

    file('a.test.ts', test(['warmup --slug box --json', 'stop box']))
    expect((await run()).lines.at(-1)).toBe('1 passed, 0 failed')
  })
})

describe('the test tier', () => {
  it.each([
    [{}, 'quick'],
    [{ CI: '' }, 'quick'],
    [{ CI: '0' }, 'quick'],
    [{ CI: 'false' }, 'quick'],
    [{ CI: 'true' }, 'merge'],
    [{ CI: '1' }, 'merge'],
    [{ CI: 'true', LEASEHOLD_TEST_RELEASE: '1' }, 'release'],
  ])('with %o is %s', (environment, expected) => {
    expect(tierOf(environment)).toBe(expected)
  })
})
