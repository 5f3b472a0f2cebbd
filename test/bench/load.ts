/** An HTTP load generator on raw sockets. It is several times cheaper than the server, so on two cores the server is what is measured. */
import { once } from 'node:events'
import { connect } from 'node:net'

export interface Call {
  method: 'GET' | 'POST'
  path: string
  token: string
}

const encode = ({ method, path, token }: Call, host: string): Buffer => {
  const body = method === 'POST' ? 'content-type: application/json\r\ncontent-length: 2\r\n\r\n{}' : '\r\n'
  return Buffer.from(`${method} ${path} HTTP/1.1\r\nhost: ${host}\r\nauthorization: Bearer ${token}\r\n${body}`)
}

/** @param seconds `once` sends each call once; otherwise they are repeated in order, from a random start */
export const load = async (url: string, calls: readonly Call[], connections: number, seconds: number | 'once') => {
  const { host, hostname, port } = new URL(url)
  const requests = calls.map((call) => encode(call, host))
  const sockets = Array.from({ length: connections }, () => connect({ host: hostname, port: Number(port), noDelay: true }))
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  const latencies: number[] = []
  const [start, offset] = [performance.now(), Math.floor(Math.random() * requests.length)]
  let [sent, bytes] = [0, 0]
  const isOver = (): boolean => (seconds === 'once' ? sent === requests.length : performance.now() - start >= seconds * 1000)

  const drive = (socket) =>
    new Promise<void>((resolve, reject) => {
      let [sentAt, missing] = [0, 0]
      const next = (): void => {
        if (isOver()) return resolve()
        sentAt = performance.now()
        socket.write(requests[(offset + sent++) % requests.length])
      }
      socket.on('error', reject).on('end', () => reject(new Error(`${url} closed a connection`)))
      socket.on('data', (chunk: Buffer) => {
        if (missing === 0) {
          // Node writes the head in one piece.
          const headLength = chunk.indexOf('\r\n\r\n') + 4
          const head = chunk.toString('latin1', 0, headLength)
          if (!head.startsWith('HTTP/1.1 200')) return reject(new Error(`${calls[0].path}: ${chunk.toString().slice(0, 1500)}`))
          bytes = Number(/content-length: (\d+)/.exec(head)[1])
          missing = headLength + bytes
        }
        if ((missing -= chunk.length) > 0) return
        latencies.push(performance.now() - sentAt)
        next()
      })
      next()
    })
  await Promise.all(sockets.map(drive)).finally(() => sockets.forEach((socket) => socket.destroy()))
  const rate = (latencies.length * 1000) / (performance.now() - start)
  latencies.sort((a, b) => a - b)
  return { rate, p99: latencies[Math.floor(latencies.length * 0.99)], bytes }
}
