/** What a closing server does with its connections, over real sockets. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, it, onTestFinished, vi } from 'vitest'
import { sqliteDatabase } from '../support/databases.ts'
import { until } from '../support/until.ts'
import { makeBench } from './support.ts'

/** Only this test moves the server's timers. */
const openConnection = async (sent) => {
  const database = sqliteDatabase()
  const store = await database.open()
  const bench = await makeBench(store)
  await bench.api.listen({ host: '127.0.0.1', port: 0 })
  const accepted = once(bench.api.server, 'connection')
  const socket = connect(bench.api.server.address().port, '127.0.0.1').on('error', () => {})
  onTestFinished(async () => {
    vi.useRealTimers()
    socket.destroy()
    await bench.close()
    await store.close()
    await database.drop()
  })
  const chunks = []
  socket.on('data', (chunk) => chunks.push(chunk))
  const text = sent.replace('TOKEN', bench.admin)
  socket.write(text)
  const [serverSide] = await accepted
  await until(() => serverSide.bytesRead === text.length, 'the server has read the text')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] })
  const closed = bench.api.close()
  await until(() => !bench.api.server.listening, 'the server stops listening')
  return { socket, serverSide, closed, received: () => chunks.join('') }
}

const body = '{"name":"later"}'
const head = `POST /v1/projects HTTP/1.1\r\nhost: 127.0.0.1\r\nauthorization: Bearer TOKEN\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n`

it('ends a connection that has sent nothing, without the grace period', async () => {
  const { serverSide, closed } = await openConnection('')
  vi.advanceTimersByTime(1000)
  expect(serverSide.destroyed).toBe(true)
  await closed
})

it.each([
  ['head', head.slice(0, 20)],
  ['body', head],
])('ends a connection whose request lacks part of its %s after 10 s, and not before', async (_, text) => {
  const { serverSide, closed } = await openConnection(text)
  vi.advanceTimersByTime(9999)
  expect(serverSide.destroyed).toBe(false)
  vi.advanceTimersByTime(1)
  expect(serverSide.destroyed).toBe(true)
  await closed
})

it('answers a request that is completed meanwhile, and then ends its connection', async () => {
  const { socket, serverSide, closed, received } = await openConnection(head)
  vi.advanceTimersByTime(5000)
  socket.write(body)
  await until(() => received().includes('later'), 'the answer arrives')
  expect(received()).toContain('201 Created')
  vi.advanceTimersByTime(1000)
  expect(serverSide.destroyed).toBe(true)
  await closed
})
