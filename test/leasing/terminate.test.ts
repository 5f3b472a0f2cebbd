import { PassThrough } from 'node:stream'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startCommand } from '../../src/box/command.ts'
import { relayCommand } from '../../src/lib/remote/relay.ts'

it.each([
  ['waits for the status behind a backlog of output', 'y', 20, 143],
  ['stops waiting on a silent connection', '', 20, 137],
  ['stops waiting for endless output', 'y', 90, 137],
])('terminating a remote command %s', async (_, output, seconds, status) => {
  vi.useFakeTimers()
  onTestFinished(() => vi.useRealTimers())
  const run = async (relay) => {
    relay.passSignals(async () => false)
    setInterval(() => relay.write('stdout', Buffer.from(output), new PassThrough()), 1000)
    await new Promise((resolve) => setTimeout(resolve, seconds * 1000))
    return { state: 'ended', evidence: 'exit', status: 143, problem: null }
  }
  const connection = { start: (spec) => relayCommand(spec, run), checkBox: async () => ({ condition: 'alive' }) }
  const stdio = { stdin: null, stdout: new PassThrough(), stderr: new PassThrough() }
  const { result } = startCommand(connection, { words: ['yes'], stdio, timeoutMs: 1 })
  await vi.advanceTimersByTimeAsync(100_000)
  expect(await result).toMatchObject({ status, endedBy: 'timeout' })
})
