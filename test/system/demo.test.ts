/** Runs all of `npm run demo` as a new user would: its output is true, and it leaves nothing behind, even after Ctrl-C. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { listPids } from '../../src/lib/host.ts'
import { processesWith } from '../support/boxes.ts'
import { cleanEnvironment } from '../support/coordinator.ts'
import { until } from '../support/until.ts'

const root = resolve(import.meta.dirname, '../..')

const commandLine = (pid: number): string => {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return ''
  }
}
/** The demo's folder is in the command line of every process that it starts. */
const processesOf = (folder: string): number[] => (listPids() ?? []).filter((pid) => commandLine(pid).includes(folder))

describe('the demo', () => {
  const running = new Set<ReturnType<typeof start>>()
  const start = (...flags) => {
    // What the user has set for a coordinator of their own must not matter.
    const env = cleanEnvironment({
      LEASEHOLD_DATABASE_URL: 'postgres://nowhere.invalid/x',
      LEASEHOLD_TOKEN: 'wrong',
      LEASEHOLD_URL: 'none',
    })
    const child = spawn(process.execPath, [...flags, 'scripts/demo.ts'], { cwd: root, env, stdio: ['ignore', 'pipe', 'pipe'] })
    let out = ''
    child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()))
    child.stderr.on('data', (chunk: Buffer) => (out += chunk.toString()))
    const demo = { child, out: () => out, ended: once(child, 'close') as Promise<[number | null]> }
    running.add(demo)
    return demo
  }
  const folderOf = (out: string): string => /coordinator in (\S+)/.exec(out)?.[1] ?? 'nowhere'
  const expectNothingLeft = (out: string): void => {
    const folder = folderOf(out)
    expect(folder).toContain('leasehold-demo-')
    expect(existsSync(folder)).toBe(false)
    expect(processesOf(folder)).toEqual([])
    const refs = [...out.matchAll(/^ +resource +(\w{12})-\d/gm)].map((found) => found[1] ?? '')
    expect(refs.length).toBeGreaterThan(0)
    expect(refs.flatMap((ref) => processesWith('LEASEHOLD_REF', ref))).toEqual([])
  }
  afterEach(async () => {
    for (const { child, ended } of running) {
      child.kill('SIGTERM')
      await ended
    }
    running.clear()
  })

  it('shows a release, an idle expiry, a killed coordinator and a sweep, and leaves nothing behind', { timeout: 180_000 }, async () => {
    const began = performance.now()
    const demo = start()
    const [status] = await demo.ended
    const out = demo.out()
    expect(status, out).toBe(0)
    process.stdout.write(`the demo took ${Math.round((performance.now() - began) / 1000)} s\n`)
    // eslint-disable-next-line no-control-regex
    expect(out, 'no colours without a terminal').not.toMatch(/\u001b/)
    const story = [
      /^ {2}Lease lh_\w{12} \(first\) released.*verified/m,
      /^ {2}lh_\w{12} +second +expired, deleted /m,
      /^\$ kill -9 \d+$/m,
      /retrying with the same idempotency key/,
      // Wherever the kill hit, the requested lease exists in the end.
      /^ {2}slug +third\n {2}provider +process /m,
      /^ {2}Reason: .*\[tracked\.bound\]$/m,
      /^ {7}1 {2}orphan\.not-the-bound-one /m,
      /^ {2}Result: +Will never be deleted.*\n.*\[foreign\]$/m,
      /^ {2}Reason: .*\[contradiction\.tags-only\]$/m,
      /\[orphan\.not-the-bound-one\]\n {2}Blocked by: +quarantine: 1 more/,
      /^ {2}Started deleting 1 group:$/m,
      /^ {2}Result: +Already deleted/m,
      /^ {2}boxes: 0, box folders: 0, box processes: 0; deleted/m,
    ]
    let from = 0
    for (const line of story) {
      const at = out.slice(from).search(line)
      expect(at, `${line} after:\n${out.slice(Math.max(0, from - 200), from)}`).toBeGreaterThanOrEqual(0)
      from += at
    }
    // Exactly one machine is gone: not the unmanaged one, the copy or a leased one.
    const last = out.slice(out.lastIndexOf('$ leasehold admin simulate list'))
    expect([...last.matchAll(/^ {2}i-\d+ +machine +sim-a +(\w+)/gm)].map((found) => found[1])).toEqual([
      'unmanaged',
      'held',
      'held',
      'twice',
    ])
    expectNothingLeft(out)
  })

  it('skips the scenes with process boxes on another platform', { timeout: 180_000 }, async () => {
    const demo = start('--import', 'data:text/javascript,Object.defineProperty(process, "platform", { value: "darwin" })')
    expect((await demo.ended)[0], demo.out()).toBe(0)
    expect(demo.out()).toMatch(/Scenes 1 and 2 are skipped.*Already deleted/s)
    expect(demo.out()).not.toMatch(/provider +process/)
  })

  it('leaves nothing behind after Ctrl-C, in the middle of whatever it does', { timeout: 120_000 }, async () => {
    const demo = start()
    await until(() => /is dead|\$ kill -9/.test(demo.out()), 'the coordinator is killed', 90_000)
    const before = demo.out()
    expect(processesOf(folderOf(before)).length).toBeGreaterThan(0)
    demo.child.kill('SIGINT')
    const [status] = await demo.ended
    expect(status).toBe(130)
    expectNothingLeft(demo.out())
  })
})
