/**
 * The tag signing keys. Their secrets go only to the HMAC. The newest key signs and all keys verify, so the cache never goes stale and is
 * reloaded only for an unknown key.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import { letterFirst, secret } from '../../lib/ids.ts'
import { formatMac, macText, parseMac, whyMacRejected, type MacClaim, type MacVerdict } from '../../model/labels/mac.ts'
import type { FoundResource, OwnershipTags } from '../../providers/contract.ts'
import type { KeyRow } from '../../store/keys.ts'
import { listKeys } from '../../store/keys.ts'
import type { Session, Store } from '../../store/store.ts'

/** A new key, not stored yet. */
export const freshKey = (): Pick<KeyRow, 'id' | 'secret'> => ({ id: letterFirst(6), secret: secret('') })

const digits = (key: string, claim: MacClaim): string => createHmac('sha256', key).update(macText(claim)).digest('hex').slice(0, 40)

export const makeMac = (key: Pick<KeyRow, 'id' | 'secret'>, claim: MacClaim): string =>
  formatMac({ keyId: key.id, epoch: claim.epoch, digits: digits(key.secret, claim) })

export type VerifyMac = (tags: OwnershipTags, scope: string) => MacVerdict

const verifierOf =
  (secrets: ReadonlyMap<string, string>, installation: string): VerifyMac =>
  (tags, scope) => {
    if (tags.mac === null) return { kind: 'none' }
    const value = parseMac(tags.mac)
    if (value === null || tags.ref === null || tags.attempt === null) return { kind: 'wrong' }
    const key = secrets.get(value.keyId)
    if (key === undefined) return { kind: 'unknown-key', keyId: value.keyId }
    const claim = { installation, scope, ref: tags.ref, attempt: tags.attempt, epoch: value.epoch }
    // Both are 40 hex digits: the shape was checked.
    return timingSafeEqual(Buffer.from(value.digits), Buffer.from(digits(key, claim)))
      ? { kind: 'valid', epoch: value.epoch }
      : { kind: 'wrong' }
  }

/** A verifier with all current keys, and the creation time of the oldest key in ms. */
export const readVerifier = async (session: Session, installation: string): Promise<{ verifyMac: VerifyMac; since: number | null }> => {
  const keys = await listKeys(session)
  return { verifyMac: verifierOf(new Map(keys.map((key) => [key.id, key.secret])), installation), since: keys[0]?.created_at ?? null }
}

export interface Keyring {
  /**
   * Why the resource's signed tag fails verification, or null. A resource that is being deleted may have no tags left.
   * @param macKey the id of the key that signed the attempt's tag
   */
  signatureProblem(found: Pick<FoundResource, 'tags' | 'existence' | 'resource'>, macKey: string | null): Promise<string | null>
}

export const createKeyring = (store: Store, installation: string): Keyring => {
  let verify: VerifyMac | undefined
  const load = async (): Promise<VerifyMac> => (verify = (await store.read((session) => readVerifier(session, installation))).verifyMac)
  return {
    async signatureProblem({ tags, existence, resource }, macKey) {
      if (tags.mac === null) return whyMacRejected({ kind: 'none' }, macKey !== null && existence === 'exists')
      const first = (verify ?? (await load()))(tags, resource.scope)
      // Another replica may have added the key since.
      return whyMacRejected(first.kind === 'unknown-key' ? (await load())(tags, resource.scope) : first, macKey !== null)
    },
  }
}
