/**
 * Forwards TCP connections as channels of one SSH connection, like `ssh -L`. The system's client logs in. Its control socket is then
 * switched to proxy mode, in which it passes the channel messages of RFC 4254 on, so every failure arrives as a code.
 */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { type SshCall, sshLogin } from './shared-ssh.ts'
import type { Dialer, DialFailure } from './transport.ts'

const control = { hello: 1, version: 4, proxy: 0x1000_000f, proxyAccepted: 0x8000_000f } as const
const message = { open: 90, opened: 91, openFailed: 92, window: 93, data: 94, eof: 96, close: 97 } as const
const connectFailed = 2
const [windowBytes, packetBytes] = [2 * 1024 * 1024, 32 * 1024]

const uint32 = (value: number): Buffer => {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32BE(value)
  return bytes
}

type Field = number | Buffer
const encode = (fields: Field[]): Buffer[] => fields.flatMap((one) => (typeof one === 'number' ? [uint32(one)] : [uint32(one.length), one]))

const writePacket = (socket: Socket, parts: Buffer[]): void => {
  const size = parts.reduce((sum, { length }) => sum + length, 0)
  if (socket.writable) socket.write(Buffer.concat([uint32(size), ...parts]))
}

const readPackets = (socket: Socket, onPacket: (packet: Buffer) => void): void => {
  let rest: Buffer = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE(0)) {
      const end = 4 + rest.readUInt32BE(0)
      onPacket(rest.subarray(4, end))
      rest = rest.subarray(end)
    }
  })
}

type Send = (type: number, ...fields: Field[]) => void
/** Receives the messages of one channel, without their recipient. Null: the connection is lost. */
type Receiver = (type: number | null, body: Buffer) => void

/** @param opened the body of the message that confirmed the channel */
const channelStream = (send: Send, opened: Buffer): { stream: Duplex; receive: Receiver } => {
  const [peer, mostBytes] = [opened.readUInt32BE(0), Math.min(packetBytes, opened.readUInt32BE(8))]
  let [room, received] = [opened.readUInt32BE(4), 0]
  let waiting: { data: Buffer; done: () => void } | null = null
  let isClosed = false
  const flush = (): void => {
    while (waiting && waiting.data.length > 0 && room > 0 && !isClosed) {
      const part = waiting.data.subarray(0, Math.min(room, mostBytes))
      send(message.data, peer, part)
      room -= part.length
      waiting.data = waiting.data.subarray(part.length)
    }
    if (!waiting || (waiting.data.length > 0 && !isClosed)) return
    const { done } = waiting
    waiting = null
    done()
  }
  const close = (): void => {
    if (!isClosed) send(message.close, peer)
    isClosed = true
  }
  const stream = new Duplex({
    // Called only while the reader keeps up, so the window bounds what is buffered.
    read() {
      if (isClosed || received < windowBytes / 16) return
      send(message.window, peer, received)
      received = 0
    },
    write(data: Buffer, _encoding, done) {
      waiting = { data, done }
      flush()
    },
    final(done) {
      if (!isClosed) send(message.eof, peer)
      done()
    },
    destroy(error, done) {
      close()
      done(error)
    },
  })
  const receive: Receiver = (type, body) => {
    if (type === null) stream.destroy(new Error('the connection to the box was lost'))
    else if (type === message.eof) stream.push(null)
    else if (type === message.data) {
      received += body.length - 4
      if (body.length > 4) stream.push(body.subarray(4))
    } else if (type === message.window) {
      room += body.readUInt32BE(0)
      flush()
    } else if (type === message.close) {
      close()
      flush()
      if (stream.readableEnded) stream.destroy()
      else stream.once('end', () => stream.destroy()).push(null)
    }
  }
  return { stream, receive }
}

/** @returns null if the client has no proxy mode */
const proxyOn = async (socket: Socket): Promise<Dialer | null> => {
  const receivers = new Map<number, Receiver>()
  const accepted = Promise.withResolvers<boolean>()
  let [greetings, lastID] = [0, 0]
  const send: Send = (type, ...fields) => writePacket(socket, [Buffer.of(0, type), ...encode(fields)])
  const closed = new Promise<void>((resolve) => socket.on('close', resolve)).then(() => {
    accepted.resolve(false)
    for (const receive of receivers.values()) receive(null, Buffer.alloc(0))
  })
  readPackets(socket, (packet) => {
    greetings += 1
    if (greetings === 2) accepted.resolve(packet.readUInt32BE(0) === control.proxyAccepted)
    if (greetings <= 2) return
    const [type, id] = [packet.readUInt8(1), packet.readUInt32BE(2)]
    receivers.get(id)?.(type, packet.subarray(6))
    if (type === message.close || type === message.openFailed) receivers.delete(id)
  })
  writePacket(socket, encode([control.hello, control.version]))
  writePacket(socket, encode([control.proxy, 0]))
  const dialHost = (host: string, port: number): Promise<Duplex | DialFailure> =>
    new Promise((resolve) => {
      if (socket.destroyed) return resolve('closed')
      lastID += 1
      const id = lastID
      receivers.set(id, (type, body) => {
        if (type === null) return resolve('closed')
        if (type !== message.opened) return resolve(body.readUInt32BE(0) === connectFailed ? 'refused' : 'prohibited')
        const { stream, receive } = channelStream(send, body)
        receivers.set(id, receive)
        resolve(stream)
      })
      send(message.open, Buffer.from('direct-tcpip'), id, windowBytes, packetBytes, Buffer.from(host), port, Buffer.from('127.0.0.1'), 0)
    })
  const dial: Dialer['dial'] = async (port) => {
    const first = await dialHost('127.0.0.1', port)
    return first === 'refused' ? dialHost('::1', port) : first
  }
  if (await accepted.promise) return { dial, closed, close: () => void socket.destroy() }
  socket.destroy()
  return null
}

/** The first value of an option wins. With these, ssh exits within 5 s of silence. */
const keepAlive = ['-oServerAliveInterval=1', '-oServerAliveCountMax=4']
/** How long ssh stays after this program has left or was killed. */
const lingerSeconds = 3

/**
 * Logs in on a connection of its own, so that commands do not share its short keepalive.
 * @returns null if the client cannot forward in this way. @throws if the login fails
 */
export const openDialer = async (call: SshCall, signal: AbortSignal): Promise<Dialer | null> => {
  // The path of a socket is limited to about 100 bytes.
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-'))
  try {
    const path = join(folder, 'ssh')
    const errors = await sshLogin(
      { ...call, socket: path.replaceAll('%', '%%'), args: [...keepAlive, ...call.args] },
      signal,
      lingerSeconds,
    )
    if (errors !== null) throw new Error(errors.split('\n').at(-1) || 'the SSH login failed')
    const socket = connect(path).on('error', () => {})
    return await once(socket, 'connect').then(
      () => proxyOn(socket),
      () => null,
    )
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
