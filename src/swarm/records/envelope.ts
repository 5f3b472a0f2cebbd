/**
 * Encodes a record as a config's bytes, and decodes it. The signature covers the type, the key id and the whole body, as canonical JSON.
 * Revisions are compressed, because their manifests are long.
 */
import { gunzipSync, gzipSync } from 'node:zlib'
import { sha256 } from '../../lib/sha256.ts'
import { type Bodies, envelopeText, fieldsOf, mostDataBytes, mostPlainBytes, parseBody, recordVersion } from '../model/records.ts'
import { type Keys, type KnownKey, type Signer, isSigned } from './keys.ts'
import { PoisonError } from './poison.ts'

export interface Encoded {
  /** As the Engine takes it. */
  base64: string
  /** SHA-256 of the bytes, in hex. */
  hash: string
}

export class RecordTooLargeError extends Error {}

/** @throws RecordTooLargeError if the record is larger than every Engine is known to accept */
export const encode = <T extends keyof Bodies>(type: T, body: Bodies[T], signer: Signer): Encoded => {
  const signature = signer.sign(envelopeText(type, body, signer.keyId))
  const plain = Buffer.from(JSON.stringify({ version: recordVersion, type, key: signer.keyId, signature, body }))
  if (plain.byteLength > mostPlainBytes)
    throw new RecordTooLargeError(`the record has ${plain.byteLength} bytes; the limit is ${mostPlainBytes}`)
  const bytes = type === 'revision' ? gzipSync(plain, { level: 9 }) : plain
  if (bytes.byteLength > mostDataBytes)
    throw new RecordTooLargeError(`the record would have ${bytes.byteLength} bytes; the safe limit for Swarm is ${mostDataBytes}`)
  return { base64: bytes.toString('base64'), hash: sha256(bytes) }
}

const unpack = (type: keyof Bodies, bytes: Buffer): Buffer => {
  if (type !== 'revision') return bytes
  try {
    return gunzipSync(bytes, { maxOutputLength: mostPlainBytes })
  } catch {
    throw new PoisonError('bad-gzip', 'its content cannot be decompressed')
  }
}

export interface Opened<T extends keyof Bodies> {
  body: Bodies[T]
  keyId: string
  signature: string
  hash: string
}

/**
 * Parsed records by their bytes. All records are read for every snapshot and before every deploy, and few of them change. The cached values
 * must never be mutated.
 */
const opened = new Map<string, Opened<keyof Bodies>>()
/** The signed text of each body. */
const texts = new WeakMap<object, string>()
const mostOpenedBytes = 16_000_000
let openedBytes = 0

/**
 * Parses a record without verifying its signature.
 * @throws PoisonError
 */
export const open = <T extends keyof Bodies>(type: T, base64: string | undefined): Opened<T> => {
  const key = `${type} ${base64 ?? ''}`
  const known = opened.get(key)
  if (known !== undefined) return known as Opened<T>
  const fresh = openBytes(type, base64)
  openedBytes += key.length
  if (openedBytes > mostOpenedBytes) {
    opened.clear()
    openedBytes = key.length
  }
  opened.set(key, fresh)
  return fresh
}

const openBytes = <T extends keyof Bodies>(type: T, base64: string | undefined): Opened<T> => {
  const bytes = Buffer.from(base64 ?? '', 'base64')
  const plain = unpack(type, bytes)
  let value: unknown
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(plain))
  } catch {
    throw new PoisonError('bad-json', 'its content is not valid JSON')
  }
  const { version, type: said, key, signature, body } = fieldsOf(value)
  if (version !== recordVersion)
    throw new PoisonError(
      'unknown-version',
      `its format version is ${typeof version === 'number' ? version : 'none'}, but this Leasehold reads version ${recordVersion}`,
    )
  if (said !== type) throw new PoisonError('bad-shape', `its content is not a ${type} record`)
  const parsed = parseBody(type, body)
  if (parsed === null) throw new PoisonError('bad-shape', `its content is an incomplete ${type} record`)
  if (typeof key !== 'string' || typeof signature !== 'string') throw new PoisonError('unsigned', 'it is not signed')
  return { body: parsed, keyId: key, signature, hash: sha256(bytes) }
}

/**
 * A record counts as evidence only if a registered key signed it.
 * @throws PoisonError
 */
export const verifyOpened = <T extends keyof Bodies>(type: T, { body, keyId, signature }: Opened<T>, keys: Keys): KnownKey => {
  const key = keys.get(keyId)
  if (key === undefined) throw new PoisonError('unknown-key', 'it is signed with an unregistered key')
  // A body object belongs to one record, and so to one type and key.
  let text = texts.get(body)
  try {
    text ??= envelopeText(type, body, keyId)
    texts.set(body, text)
  } catch {
    throw new PoisonError('bad-shape', 'it contains a value that cannot be signed')
  }
  if (!isSigned(text, signature, key.publicKey)) throw new PoisonError('wrong-signature', 'its signature does not match its content')
  return key
}
