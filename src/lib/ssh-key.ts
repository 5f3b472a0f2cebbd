/** Ed25519 keys in OpenSSH's formats, which Node cannot export. */
import { createPrivateKey, createPublicKey } from 'node:crypto'

const algorithm = 'ssh-ed25519'
const pkcs8Prefix = Buffer.from('302e020100300506032b657004220420', 'hex')

const uint32 = (value: number): Buffer => Buffer.from(value.toString(16).padStart(8, '0'), 'hex')
const fields = (...values: (Buffer | string)[]): Buffer =>
  Buffer.concat(values.flatMap((value) => [uint32(Buffer.byteLength(value)), Buffer.from(value)]))

/** The same 32-byte seed always gives the same pair. */
export const sshKeyPair = (seed: Buffer): { publicKey: string; privateKey: string } => {
  const key = createPrivateKey({ key: Buffer.concat([pkcs8Prefix, seed]), format: 'der', type: 'pkcs8' })
  const point = createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32)
  const blob = fields(algorithm, point)
  const secret = Buffer.concat([uint32(0), uint32(0), fields(algorithm, point, Buffer.concat([seed, point]), '')])
  const padding = Buffer.from(Array.from({ length: -secret.length & 7 }, (_, index) => index + 1))
  const file = Buffer.concat([
    Buffer.from('openssh-key-v1\0'),
    fields('none', 'none', ''),
    uint32(1),
    fields(blob, Buffer.concat([secret, padding])),
  ])
  const armor = (word: string): string => `-----${word} OPENSSH PRIVATE KEY-----\n`
  return {
    publicKey: `${algorithm} ${blob.toString('base64')}`,
    privateKey: armor('BEGIN') + file.toString('base64').replace(/.{1,70}/g, '$&\n') + armor('END'),
  }
}
