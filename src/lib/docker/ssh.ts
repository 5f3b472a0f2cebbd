/**
 * A connection to an Engine through `ssh … docker system dial-stdio`, as the Docker command makes for `ssh://` addresses. All are sessions
 * of one login, with the user's own keys, agent, known hosts and configuration.
 */
import { existsSync, lstatSync, mkdtempSync } from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { callbackify } from 'node:util'
import { makeFolder } from '../make-folder.ts'
import { socketName, type SshCall, sshLogin, sshSession } from '../remote/shared-ssh.ts'
import { quote } from '../shell-variables.ts'
import type { EngineAddress } from './address.ts'

type SshAddress = EngineAddress & { kind: 'ssh' }

const options = ['BatchMode=yes', 'ConnectTimeout=10', 'ServerAliveInterval=15', 'ServerAliveCountMax=6']
const loginMs = 25_000
const mostErrorText = 500

/** No shell on this side reads them, and no name from the address can be taken for an option. */
export const sshArguments = ({ user, host, port }: SshAddress): string[] => [
  ...options.map((option) => `-o${option}`),
  ...(user === null ? [] : ['-l', user]),
  ...(port === null ? [] : ['-p', String(port)]),
  '--',
  host,
]

export const dialCommand = ({ socket }: SshAddress): string =>
  `docker ${socket === null ? '' : `--host ${quote(socket)} `}system dial-stdio`

let spareFolder: string | undefined

/** Whoever can write to this folder could pose as the Engine. */
const socketFolder = (): string => {
  const folder = join(tmpdir(), `leasehold-ssh-${process.getuid?.()}`)
  if (!lstatSync(folder, { throwIfNoEntry: false })) makeFolder(folder, 0o700)
  const found = lstatSync(folder)
  if (found.isDirectory() && found.uid === process.getuid?.() && (found.mode & 0o077) === 0) return folder
  spareFolder ??= mkdtempSync(`${folder}-`)
  return spareFolder
}

const logins = new Map<string, Promise<string | null>>()

const openSession = async (address: SshAddress): Promise<ReturnType<typeof sshSession>> => {
  const args = sshArguments(address)
  const call: SshCall = { folder: socketFolder(), socket: socketName(args), args, loginScript: dialCommand(address) }
  if (!logins.has(call.socket) && !existsSync(join(call.folder, call.socket))) {
    const login = sshLogin(call, AbortSignal.timeout(loginMs))
    logins.set(
      call.socket,
      login.finally(() => logins.delete(call.socket)),
    )
  }
  const errors = await logins.get(call.socket)
  if (errors) throw new Error(`ssh failed: ${errors.slice(-mostErrorText)}`)
  return sshSession(call, dialCommand(address))
}

/** Implements as much of a socket as HTTP needs. It closes when ssh exits, with ssh's last output as the reason. */
class SshStream extends Duplex {
  readonly #address: SshAddress
  #session: ReturnType<typeof sshSession> | undefined

  constructor(address: SshAddress) {
    super({ allowHalfOpen: true })
    this.#address = address
  }

  async #connect(): Promise<void> {
    const session = await openSession(this.#address)
    this.#session = session
    let said = ''
    session.stdout.on('data', (chunk: Buffer) => this.push(chunk) || session.stdout.pause())
    session.stderr?.on('data', (chunk: Buffer) => {
      said = (said + chunk.toString()).slice(-mostErrorText)
    })
    // ssh has exited or is about to, and its exit reports why.
    session.stdin?.on('error', () => {})
    void session.closed.then((code) =>
      code === 0 ? this.push(null) : this.destroy(new Error(`ssh failed: ${said.trim() || 'the connection was lost'}`)),
    )
  }

  override _construct(done: (error?: Error) => void): void {
    callbackify(() => this.#connect())((error) => done(error ?? undefined))
  }
  override _read(): void {
    this.#session?.stdout.resume()
  }
  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#session?.stdin?.write(chunk, () => done())
  }
  override _final(done: () => void): void {
    this.#session?.stdin?.end(() => done())
  }
  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#session?.close()
    done(error)
  }

  setTimeout(): this {
    return this
  }
  setNoDelay(): this {
    return this
  }
  setKeepAlive(): this {
    return this
  }
  ref(): this {
    return this.#each('ref')
  }
  /** An idle connection keeps no program alive. */
  unref(): this {
    return this.#each('unref')
  }
  #each(what: 'ref' | 'unref'): this {
    const child = this.#session?.child
    for (const handle of [child, ...(child?.stdio ?? [])]) (handle as Socket | undefined)?.[what]()
    return this
  }
}

export const connectSsh = (address: SshAddress): Duplex => new SshStream(address)
