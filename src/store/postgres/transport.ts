/** Chooses how connections to PostgreSQL are encrypted. Without a TLS setting, they use TLS if the server accepts it, as `psql` does. */
import { Socket } from 'node:net'
import tls from 'node:tls'
import { callbackify } from 'node:util'
import pg from 'pg'

export interface Transport {
  /** A client for the database's URL. */
  Client: new (config?: pg.ClientConfig) => pg.Client
  /** Repeats `connect` the other way if the server refuses TLS, or a plain connection. A refusal of TLS is never its error. */
  withFallback<T>(connect: () => Promise<T>): Promise<T>
}

/**
 * The driver verifies the certificate under every `sslmode` that uses TLS, and warns about it on stderr. Naming the mode that it really applies
 * keeps the verification and avoids the warning.
 */
const withAppliedMode = (url: URL): string => {
  const { searchParams: given } = url
  const isImplied = !given.has('uselibpqcompat') && ['prefer', 'require', 'verify-ca'].includes(given.get('sslmode') ?? '')
  return isImplied ? url.href.replace(/([?&]sslmode=)[\w-]+/, '$1verify-full') : url.href
}

/** @param ca replaces the trusted certificates */
const fixedTransport = (connectionString: string, ca?: string[]): Transport => ({
  Client: class extends pg.Client {
    constructor(config?: pg.ClientConfig) {
      super({ ...config, connectionString })
      // The driver would replace an `ssl` option by the URL's.
      if (ca) Object.assign(this.ssl, { ca })
    }
  },
  withFallback: (connect) => connect(),
})

/** The driver would read `system` as a file. The last `sslmode` wins. */
const systemTransport = (url: URL): Transport => {
  const address = `${url.href.replace(/([?&]sslrootcert=)system/, '$1')}&sslmode=verify-full`
  // A slim image has only the certificates of Node.js, which can list the system's from version 22.15.
  const ca = tls.getCACertificates && [...tls.getCACertificates('system'), ...tls.getCACertificates('default')]
  return fixedTransport(address, ca)
}

/** PostgreSQL's code when `pg_hba.conf` rejects a connection, as a `hostnossl` line does with TLS. */
const rejectedByRule = '28000'

/** An unreachable server, a timeout or a wrong password is no refusal of TLS. @param answer the first byte from the server */
const refusesTls = (answer: string | undefined, { code = '' }: NodeJS.ErrnoException): boolean =>
  answer === 'N' || code === rejectedByRule || code.startsWith('ERR_SSL_')

type Choice = 'tls' | 'plain'

const preferringTransport = (connectionString: string): Transport => {
  let choice: Choice = 'tls'
  // Other connections change `choice` too, so only its error shows what a connection tried.
  const refusals = new WeakMap<Error, Choice>()
  class Client extends pg.Client {
    readonly #choice = choice
    #answer: string | undefined

    constructor(config?: pg.ClientConfig) {
      const socket = new Socket()
      super({ ...config, connectionString, stream: () => socket, ssl: choice === 'tls' && { rejectUnauthorized: false } })
      socket.once('data', (chunk: Buffer) => {
        this.#answer = chunk.toString('latin1', 0, 1)
      })
    }

    override connect(): Promise<pg.Client>
    override connect(done: (error: Error) => void): void
    override connect(done?: (error: Error) => void): Promise<pg.Client> | void {
      const connecting = super.connect().catch((error: NodeJS.ErrnoException) => {
        const isRefused = this.#choice === 'tls' ? refusesTls(this.#answer, error) : error.code === rejectedByRule
        if (isRefused) refusals.set(error, this.#choice)
        choice = isRefused && this.#choice === 'tls' ? 'plain' : 'tls'
        throw error
      })
      if (!done) return connecting
      callbackify(() => connecting)(done)
    }
  }
  return {
    Client,
    async withFallback(connect) {
      let wasTlsRefused = false
      for (;;) {
        try {
          return await connect()
        } catch (error) {
          const refused = refusals.get(error as Error)
          if (refused === undefined || (refused === 'plain' && wasTlsRefused)) throw error
          wasTlsRefused ||= refused === 'tls'
        }
      }
    },
  }
}

export const transportOf = (url: URL): Transport => {
  if (url.searchParams.get('sslrootcert') === 'system') return systemTransport(url)
  const mentionsTls = Boolean(process.env['PGSSLMODE']) || [...url.searchParams.keys()].some((key) => key.startsWith('ssl'))
  return mentionsTls ? fixedTransport(withAppliedMode(url)) : preferringTransport(url.href)
}
