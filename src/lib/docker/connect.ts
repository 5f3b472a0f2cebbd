/** One connection to an Engine, whatever way leads to it. */
import { readFileSync } from 'node:fs'
import { connect as connectNet } from 'node:net'
import type { Duplex } from 'node:stream'
import type { ConnectionOptions } from 'node:tls'
import type { EngineAddress } from './address.ts'
import { connectSsh } from './ssh.ts'

/** Half-open, because a command can still write after its input has ended. @throws if a TLS file cannot be read */
export const connectEngine = (address: EngineAddress): Duplex => {
  switch (address.kind) {
    case 'unix':
      return connectNet({ path: address.path, allowHalfOpen: true })
    case 'tcp': {
      const { ca, cert, key } = address.tls
      const options: ConnectionOptions & { allowHalfOpen: true } = {
        host: address.host,
        port: address.port,
        ca: readFileSync(ca),
        cert: readFileSync(cert),
        key: readFileSync(key),
        minVersion: 'TLSv1.2',
        allowHalfOpen: true,
      }
      // Without a keepalive, a command on a silent link would be awaited forever.
      return process.getBuiltinModule('node:tls').connect(options).setKeepAlive(true, 15_000)
    }
    case 'ssh':
      return connectSsh(address)
  }
}
