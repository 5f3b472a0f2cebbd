/** Where a Docker Engine is, as `DOCKER_HOST` writes it: `unix:///path`, `tcp://host:port` with TLS, or `ssh://user@host`. */

/** Paths of PEM files, on the machine that connects. They are read anew for each connection, so that a renewed one counts at once. */
export interface TlsFiles {
  ca: string
  cert: string
  key: string
}

export type EngineAddress =
  | { kind: 'unix'; path: string }
  | { kind: 'tcp'; host: string; port: number; tls: TlsFiles }
  /** `socket` is the Engine's address on the remote host. Null: the default of its `docker` command. */
  | { kind: 'ssh'; user: string | null; host: string; port: number | null; socket: string | null }

export class AddressError extends Error {}

/** The default Engine address, for both boxes and applications. An empty variable counts as unset. */
export const defaultHost = (environment: Readonly<Record<string, string | undefined>>): string =>
  environment['LEASEHOLD_DOCKER_HOST'] || 'unix:///var/run/docker.sock'

const asUrl = (host: string): URL => {
  try {
    return new URL(host)
  } catch {
    throw new AddressError(
      `'${withoutPassword(host)}' is not a valid Docker Engine address: use unix:///PATH, tcp://HOST:PORT or ssh://USER@HOST`,
    )
  }
}

const withoutPassword = (host: string): string => host.replace(/:[^:@/]*@/, ':***@')

/** Rejects names that ssh could read as an option. */
const plain = /^[A-Za-z0-9_][A-Za-z0-9._-]*$/

const sshAddress = (url: URL): EngineAddress => {
  if (url.password !== '') throw new AddressError('an ssh:// address must not contain a password: use a key or an SSH agent')
  const host = url.hostname.replace(/^\[|\]$/g, '')
  if (!plain.test(host) && !/^[0-9a-f:]+$/i.test(host)) throw new AddressError(`'${host}' is not a valid host name`)
  if (url.username !== '' && !plain.test(url.username)) throw new AddressError(`'${url.username}' is not a valid user name`)
  const path = decodeURIComponent(url.pathname)
  return {
    kind: 'ssh',
    user: url.username === '' ? null : url.username,
    host,
    port: url.port === '' ? null : Number(url.port),
    socket: path === '' || path === '/' ? null : `unix://${path}`,
  }
}

/**
 * @param tls needed for tcp, and for nothing else
 * @throws AddressError, which names what is wrong and shows no password
 */
export const parseAddress = (host: string, tls: TlsFiles | null): EngineAddress => {
  const unix = /^unix:\/\/(\/.+)$/.exec(host)?.[1]
  const url = unix === undefined ? asUrl(host) : null
  if (url?.protocol !== 'tcp:' && tls !== null) throw new AddressError('TLS files apply only to a tcp:// address')
  if (unix !== undefined) return { kind: 'unix', path: unix }
  if (url?.protocol === 'ssh:' && url.hostname !== '') return sshAddress(url)
  if (url?.protocol !== 'tcp:' || url.hostname === '' || url.username !== '' || !['', '/'].includes(url.pathname))
    throw new AddressError(
      `'${withoutPassword(host)}' is not a valid Docker Engine address: use unix:///PATH, tcp://HOST:PORT or ssh://USER@HOST`,
    )
  // Whoever reaches an Engine is root on its machine.
  if (tls === null)
    throw new AddressError('a Docker Engine over tcp:// without TLS is unauthenticated: provide the CA, certificate and key files')
  return { kind: 'tcp', host: url.hostname.replace(/^\[|\]$/g, ''), port: url.port === '' ? 2376 : Number(url.port), tls }
}

const bracketed = (host: string): string => (host.includes(':') ? `[${host}]` : host)

/** A readable form of the address. */
export const addressText = (address: EngineAddress): string => {
  if (address.kind === 'unix') return `unix://${address.path}`
  if (address.kind === 'tcp') return `tcp://${bracketed(address.host)}:${address.port}`
  const { user, host, port, socket } = address
  return `ssh://${user === null ? '' : `${user}@`}${bracketed(host)}${port === null ? '' : `:${port}`}${socket?.replace('unix://', '') ?? ''}`
}
