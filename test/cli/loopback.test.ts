/** The local side of a forwarded port. */
import { once } from 'node:events'
import { connect, Server } from 'node:net'
import { networkInterfaces } from 'node:os'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished, vi } from 'vitest'
import { whyUnusable } from '../../src/box/ports/local.ts'
import { listenOnLoopback } from '../../src/box/tunnel/listen.ts'
import { parsePort } from '../../src/model/repo/ports.ts'

const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some(({ address }) => address === '::1')

const occupy = async (host) => {
  const server = new Server((socket) => socket.destroy())
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return server.address().port
}
const spyOnListen = () => {
  const spy = vi.spyOn(Server.prototype, 'listen')
  onTestFinished(() => spy.mockRestore())
  return spy
}

it.runIf(hasIpv6)('listens on both loopback addresses and no other, and needs both to be free', async () => {
  const listen = spyOnListen()
  const { port, close } = await listenOnLoopback(0, (socket) => socket.end('box'))
  expect(await Promise.all(['127.0.0.1', '::1'].map((host) => text(connect(port, host))))).toEqual(['box', 'box'])
  expect(new Set(listen.mock.calls.map(([, host]) => host))).toEqual(new Set(['127.0.0.1', '::1']))
  close()
  expect([await whyUnusable(port), await whyUnusable(await occupy('::1'))]).toEqual([null, 'is in use'])
})

it.each([
  ['darwin', 'is in use'],
  ['linux', null],
])('on %s, with a bind that succeeds beside another listener, finds that the port: %s', async (value, why) => {
  const port = await occupy('127.0.0.1')
  const { platform } = process
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  Object.defineProperty(process, 'platform', { value })
  spyOnListen().mockImplementation(function () {
    setImmediate(() => this.emit('listening'))
    return this
  })
  expect(await whyUnusable(port)).toBe(why)
})

it("accepts Compose's forms of a loopback TCP port, and no others", () => {
  for (const form of ['127.0.0.1:81:80', '81:80/tcp', '[::1]:81:80/tcp']) expect(parsePort(form)).toMatchObject({ localPort: 81, port: 80 })
  expect(parsePort('127.0.0.1::80')).toMatchObject({ localPort: 0, port: 80 })
  for (const form of ['0.0.0.0:81:80', '80/udp', '80-81']) expect(parsePort(form)).toBeNull()
})
