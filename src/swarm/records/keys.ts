/**
 * The controller's Ed25519 key, which is created once and signs every record. The private key exists only in the database and in this
 * module.
 */
import {
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto'
import type { Digest } from '../model/digest.ts'

export interface StoredKey {
  /** SPKI, DER, base64. */
  publicKey: string
  /** PKCS 8, DER, base64. */
  privateKey: string
}

/** A new key, not stored yet. */
export const freshSigningKey = (): StoredKey => {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  return {
    publicKey: publicKey.export({ format: 'der', type: 'spki' }).toString('base64'),
    privateKey: privateKey.export({ format: 'der', type: 'pkcs8' }).toString('base64'),
  }
}

/** The key id that records use. */
export const keyIdOf = (publicKey: string): string =>
  createHash('sha256').update(Buffer.from(publicKey, 'base64')).digest('hex').slice(0, 16)

export interface Signer {
  keyId: string
  publicKey: string
  /** Base64. */
  sign(text: string): string
  /** Uses a derived secret key, so a reader of the Swarm learns only whether the content changed. */
  digest: Digest
}

/** @throws if the key is invalid */
export const signerOf = (key: StoredKey): Signer => {
  const der = Buffer.from(key.privateKey, 'base64')
  const privateKey = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' })
  const keyId = keyIdOf(key.publicKey)
  // Derive a separate key, so that the signing key has one purpose.
  const digestKey = Buffer.from(hkdfSync('sha256', der, '', 'leasehold content digest', 32))
  return {
    keyId,
    publicKey: key.publicKey,
    sign: (text) => sign(null, Buffer.from(text), privateKey).toString('base64'),
    digest: (what, data) => `${keyId}.${createHmac('sha256', digestKey).update(`${what}\0`).update(data).digest('hex')}`,
  }
}

/** `own`: the key is in this database, created here or pinned by an admin. `registered`: it is only in a registration on the Swarm. */
export interface KnownKey {
  publicKey: string
  controllerId: string
  standing: 'own' | 'registered'
}

/** Keys by their ids. */
export type Keys = ReadonlyMap<string, KnownKey>

export const keysBy = (known: readonly KnownKey[]): Keys => {
  const keys = new Map<string, KnownKey>()
  // A registration on the Swarm never overrides a key from the database.
  for (const one of known) if (keys.get(keyIdOf(one.publicKey))?.standing !== 'own') keys.set(keyIdOf(one.publicKey), one)
  return keys
}

const parsed = new Map<string, KeyObject | null>()
const keyObject = (publicKey: string): KeyObject | null => {
  const known = parsed.get(publicKey)
  if (known !== undefined) return known
  let made: KeyObject | null = null
  try {
    const key = createPublicKey({ key: Buffer.from(publicKey, 'base64'), format: 'der', type: 'spki' })
    made = key.asymmetricKeyType === 'ed25519' ? key : null
  } catch {
    made = null
  }
  if (parsed.size > 1000) parsed.clear()
  parsed.set(publicKey, made)
  return made
}

/**
 * Signatures that were already verified. Every snapshot reads all records and few of them change: verifying three hundred releases takes a
 * second, while hashing them takes a few milliseconds.
 */
const proved = new Set<string>()
const mostProved = 50_000

/** Also false for a malformed key or signature, so that no data on a Swarm can make it throw. */
export const isSigned = (text: string, signature: string, publicKey: string): boolean => {
  const key = keyObject(publicKey)
  if (key === null || !/^[A-Za-z0-9+/]{86}==$/.test(signature)) return false
  const what = createHash('sha256').update(`${publicKey} ${signature} ${text}`).digest('base64')
  if (proved.has(what)) return true
  const signed = verify(null, Buffer.from(text), key, Buffer.from(signature, 'base64'))
  if (signed) {
    if (proved.size >= mostProved) proved.clear()
    proved.add(what)
  }
  return signed
}
