/** A terminal's size, against a fake Engine. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it, onTestFinished } from 'vitest'
import { openChannel } from '../../../src/providers/docker/channel.ts'
import { scratchFolder } from '../../support/git.ts'

it('ends with the latest size, although the Engine refused an earlier one while the command started', async () => {
  const { folder, remove } = scratchFolder()
  const rows = []
  let isStarting = true
  const server = createServer((request, response) => {
    const height = new URL(request.url, 'http://engine').searchParams.get('h')
    const isRefused = height !== null && isStarting
    if (isRefused) isStarting = false
    else if (height !== null) rows.push(height)
    response.writeHead(isRefused ? 500 : 200, { 'api-version': '1.41', 'content-type': 'application/json' }).end('{"Id":"exec"}')
  })
  server.on('upgrade', (_request, socket) => {
    socket.on('error', () => {})
    socket.write('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n')
  })
  await once(server.listen(`${folder}/sock`), 'listening')
  const channel = await openChannel({ kind: 'docker', host: `unix://${folder}/sock`, container: 'box' }, ['sh'], { tty: true })
  for (const output of [channel.stdout, channel.stderr]) output.resume()
  onTestFinished(async () => {
    channel.close()
    await channel.closed
    server.close().closeAllConnections()
    remove()
  })
  channel.resize(77, 33)
  channel.resize(77, 40)
  await expect.poll(() => rows).toHaveLength(2)
  expect(rows).toEqual(['33', '40'])
})
