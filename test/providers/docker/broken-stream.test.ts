/** A command whose connection to the Engine breaks, against a fake Engine. */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parseAddress } from '../../../src/lib/docker/address.ts'
import { createEngineClient } from '../../../src/lib/docker/client.ts'
import { runExec } from '../../../src/lib/docker/exec.ts'
import { openChannel } from '../../../src/providers/docker/channel.ts'
import { startIn } from './start.ts'

const frame = Buffer.concat([Buffer.of(1, 0, 0, 0, 0, 0, 0, 4), Buffer.from('out\n')])
const readyFrame = (tag) => {
  const mark = Buffer.from(`\xf8${tag}ready 1 boot;`, 'latin1')
  return Buffer.concat([Buffer.of(1, 0, 0, 0, 0, 0, 0, mark.length), mark])
}

/**
 * The Engine sends `bytes` and closes the connection.
 * @param runningReads how many reads still show the command as running
 * @param isReady sends the wrapper's first mark instead
 * @param resets closes with unread input, which the client sees as an error
 */
const boxWith = async ({ bytes = frame, runningReads = 0, status = 0, resets = false, isReady = false }) => {
  const folder = mkdtempSync(join(tmpdir(), 'engine-'))
  let reads = 0
  let sent = bytes
  const answer = async (request, response) => {
    const body = await text(request)
    if (isReady && request.url.endsWith('/exec')) sent = readyFrame(JSON.parse(body).Cmd[4])
    const isRunning = request.url.endsWith('/json') && reads++ < runningReads
    response.writeHead(200, { 'api-version': '1.41', 'content-type': 'application/json' })
    response.end(JSON.stringify({ Id: 'exec', Pid: 1, Running: isRunning, ExitCode: isRunning ? null : status }))
  }
  const server = createServer((request, response) => void answer(request, response))
  server.on('upgrade', (_request, socket) => {
    socket.on('error', () => {})
    socket.write(Buffer.concat([Buffer.from('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n'), sent]))
    if (resets) socket.once('data', () => socket.destroy())
    else socket.resume().end()
  })
  await once(server.listen(join(folder, 'sock')), 'listening')
  onTestFinished(() => {
    server.close().closeAllConnections()
    rmSync(folder, { recursive: true })
  })
  return { kind: 'docker', host: `unix://${folder}/sock`, container: 'box', folder: '/work' }
}

const run = (access, input = Buffer.alloc(0)) => {
  const stdin = new PassThrough()
  stdin.write(input)
  return startIn(access, ['true'], { stdin }).result
}
const transfer = async (access) => {
  const channel = await openChannel(access, ['true'])
  for (const output of [channel.stdout, channel.stderr]) output.resume()
  return channel.closed
}
const exec = (access) => {
  const client = createEngineClient(parseAddress(access.host, null))
  return runExec(client, 'box', { command: ['true'] }, new AbortController().signal).finally(() => client.close())
}
const reported = expect.stringMatching(/^leasehold: .*before the command reported its exit status.*\n$/)

describe.each([
  ['inside a frame', { bytes: frame.subarray(0, -1) }],
  ['inside a header', { bytes: Buffer.concat([frame, frame.subarray(0, 3)]) }],
  ['before the command', { runningReads: 1 }],
])('a stream that ends %s', (_name, how) => {
  it('is reported by run, which exits with 125', async () => {
    expect(await run(await boxWith(how))).toMatchObject({ status: 125, err: reported })
  })
  it('leaves a transfer without a status', async () => expect(await transfer(await boxWith(how))).toBeNull())
  it("fails a provider's script", async () => await expect(exec(await boxWith(how))).rejects.toThrow('output may be incomplete'))
})

it('reports a connection that is reset', async () => {
  expect(await run(await boxWith({ resets: true }), Buffer.alloc(4e6))).toMatchObject({ status: 125, err: reported })
})

it("does not take the Engine's status 0 for a command's own", async () => {
  expect(await run(await boxWith({}))).toMatchObject({ status: 125, err: reported })
})

it.each([
  [1, 125],
  [126, 125],
  [127, 125],
  [128, 125],
  [141, 125],
  [255, 125],
  [137, 137],
  [143, 143],
])("turns the Engine's status %i into %i if a started command reported none", async (status, expected) => {
  const access = await boxWith({ status, isReady: true })
  expect(await run(access)).toMatchObject({ status: expected, err: reported })
})

it("accepts a script's stream that ends after it, between frames", async () => {
  const access = await boxWith({})
  expect(await transfer(access)).toBe(0)
  expect(await exec(access)).toEqual({ status: 0, stdout: 'out\n', stderr: '' })
})
