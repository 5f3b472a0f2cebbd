/** The real wrapper, on a local connection that stops reading when it is closed, as containerd does. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { PassThrough } from 'node:stream'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startCommand } from '../../src/box/command.ts'
import { readBoxFile } from '../../src/box/transfer/read-file.ts'
import { markedCommands } from '../../src/lib/remote/marked.ts'

const connect = (sessions = Infinity) => {
  const folder = mkdtempSync(`${tmpdir()}/lh-background-`)
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const open = async ([program, ...words]) => {
    sessions -= 1
    if (sessions < 0) throw new Error('no more sessions')
    const child = spawn(program, words, { env: { PATH: `${folder}:${process.env.PATH}`, HOME: folder } })
    const { stdin, stdout, stderr } = child
    const closed = once(child, 'close').then(([status]) => status)
    onTestFinished(async () => {
      for (const stream of [stdin, stdout, stderr]) stream.destroy()
      await closed
    })
    return { stdin, stdout, stderr, closed, blocksAfterClose: true, close: () => [stdout, stderr].forEach((one) => one.pause()) }
  }
  const commands = markedCommands({ name: 'shell', where: 'here', mode: 'hold', open }, { env: {} })
  const start = (script) => {
    const stdio = { stdin: null, stdout: new PassThrough(), stderr: new PassThrough() }
    return { ...stdio, ...commands.start({ words: ['sh', '-c', script], variables: {}, folder, stdio }) }
  }
  return { folder, start, shell: { open, folder, mode: 'hold', signal: new AbortController().signal } }
}

const wait = 'until [ -e go ]; do sleep 0.1; done'

it.runIf(process.platform === 'linux')("discards a background job's output, but not that of another command", async () => {
  const { folder, start } = connect()
  const other = start(`echo first; ${wait}; echo last`)
  await once(other.stdout, 'readable')
  const { status, problem } = await start(`(${wait}; seq 200000 && seq 200000 >&2 && touch survived) &`).ended
  writeFileSync(`${folder}/go`, '')
  await expect.poll(() => existsSync(`${folder}/survived`)).toBe(true)
  expect([status, problem, (await other.ended).status, String(other.stdout.read())]).toEqual([0, null, 0, 'first\nlast\n'])
})

it.runIf(process.platform === 'linux')('warns with the cause if it cannot discard that output', async () => {
  const { folder, start } = connect(1)
  const end = await start(`(${wait}) &`).ended
  writeFileSync(`${folder}/go`, '')
  expect(end).toMatchObject({ status: 0, problem: expect.stringMatching(/background jobs.*no more sessions/) })
})

it.runIf(process.platform === 'linux')(
  'warns of output that is still arriving, and does not count that wait towards the timeout',
  async () => {
    const { folder, start } = connect()
    const started = start('until [ -e go ]; do echo tick; sleep 0.1; done & exit 3')
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())
    const { result } = startCommand({ start: () => started }, { timeoutMs: 1000 })
    await started.exited
    vi.advanceTimersByTime(1000)
    const end = await result
    writeFileSync(`${folder}/go`, '')
    expect(end).toMatchObject({ status: 3, endedBy: null, failure: null, problem: expect.stringContaining('discarded') })
  },
)

it.runIf(process.platform === 'linux')('fails if a byte that the box sent does not arrive, whatever size a file reports', async () => {
  const { folder, start, shell } = connect()
  expect(String(await readBoxFile(shell, '/proc/version', 1e6))).toContain('Linux')
  // Only the copy to the connection has descriptor 9.
  writeFileSync(`${folder}/cat`, '#!/bin/sh\n[ -e /dev/fd/9 ] && exec tr -d X; exec /bin/cat "$@"', { mode: 0o755 })
  expect(await start('echo ab').ended).toMatchObject({ status: 0, problem: null })
  expect(await start('echo aXb | tee file').ended).toMatchObject({ status: 125, problem: expect.stringContaining('did not arrive') })
  await expect(readBoxFile(shell, 'file', 1e6)).rejects.toThrow('did not arrive')
})
