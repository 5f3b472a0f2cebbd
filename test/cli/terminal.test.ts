/** Output that depends on whether stderr is a terminal. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { createCli } from '../../src/cli/support/cli.ts'
import type { Io } from '../../src/cli/support/io.ts'
import { createLog, readable } from '../../src/telemetry/log.ts'

afterEach(() => vi.useRealTimers())

describe('progress', () => {
  const wait = async (terminal: boolean, flags: Record<string, unknown>): Promise<string> => {
    vi.useFakeTimers()
    let err = ''
    const cli = createCli({ terminal, err: (text) => void (err += text) } as Io)
    const work = Promise.withResolvers<void>()
    const waiting = cli.waiting(flags, 'Sweeping', work.promise)
    vi.advanceTimersToNextTimer()
    cli.say('hello')
    vi.advanceTimersToNextTimer()
    work.resolve()
    await waiting
    expect(vi.getTimerCount()).toBe(0)
    return err.replaceAll('\r\x1b[K', '<erase>')
  }

  it('is erased before a message and at the end', async () => {
    expect(await wait(true, {})).toMatch(/^<erase>. Sweeping \(\w+\)<erase>leasehold: hello\n<erase>. Sweeping \(\w+\)<erase>$/)
  })

  it.each([
    [false, {}],
    [true, { quiet: true }],
    [true, { json: true }],
  ])('is not shown with terminal=%s and %j', async (terminal, flags) => {
    expect(await wait(terminal, flags)).toBe('leasehold: hello\n')
  })
})

it('a readable log line has no secrets and no control characters', () => {
  const lines: string[] = []
  createLog('info', readable({ write: (line) => void lines.push(line) })).warn({ lease: 'lh_1', why: 'a b', token: 'x' }, 'one\ntwo')
  expect(lines).toEqual([expect.stringMatching(/^\S+Z WARN {2}one two lease=lh_1 why="a b" token=\*\*\*\n$/)])
})
