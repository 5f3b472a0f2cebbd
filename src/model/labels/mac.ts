/**
 * The signed tag `leasehold_mac`, which can only be written with the key in this installation's database. It covers scope, ref, attempt,
 * installation and epoch, so it is valid only for one attempt's resources. A clone that copies all tags has it too, so it does not replace
 * an immutable attribute.
 *
 * The value is `1-<key id>-<epoch>-<40 hex digits>`: at most 63 characters of a-z, 0-9 and -, which every provider accepts as a label. The
 * digits are the first 160 bits of an HMAC-SHA-256; RFC 2104 requires at least half of its 256.
 */
export interface MacClaim {
  installation: string
  scope: string
  ref: string
  /** The attempt's token. */
  attempt: string
  epoch: number
}

export interface MacValue {
  keyId: string
  epoch: number
  digits: string
}

/** The result of verifying a resource's signed tag. */
export type MacVerdict =
  /** The tag is missing or cannot be read. */
  | { kind: 'none' }
  | { kind: 'valid'; epoch: number }
  /** Signed with a key that this database does not have, so it cannot be verified. */
  | { kind: 'unknown-key'; keyId: string }
  /** Malformed, or not the signature of these tags. */
  | { kind: 'wrong' }

const shape = /^1-([a-z][a-z0-9]{5})-(0|[1-9]\d{0,8})-([0-9a-f]{40})$/

export const formatMac = ({ keyId, epoch, digits }: MacValue): string => `1-${keyId}-${epoch}-${digits}`

/** Null if the value is malformed. */
export const parseMac = (text: string): MacValue | null => {
  const [, keyId, epoch, digits] = shape.exec(text) ?? []
  return keyId === undefined || epoch === undefined || digits === undefined ? null : { keyId, epoch: Number(epoch), digits }
}

/** The signed text. It is a JSON array, so that different claims never give the same text. */
export const macText = ({ installation, scope, ref, attempt, epoch }: MacClaim): string =>
  JSON.stringify(['leasehold_mac', 1, installation, scope, ref, attempt, epoch])

/** The unverified epoch in a value, or null. Cheap enough for every resource of a large listing. */
export const claimedEpoch = (text: string | null): number | null => (text === null ? null : (parseMac(text)?.epoch ?? null))

/**
 * Why the signed tag shows that this resource may not be the attempt's; null if it does not.
 * @param written the attempt set a signed tag
 */
export const whyMacRejected = (verdict: MacVerdict, written: boolean): string | null => {
  switch (verdict.kind) {
    case 'valid':
      return null
    case 'none':
      return written ? 'its leasehold_mac tag, set at creation, is missing' : null
    case 'unknown-key':
      return `its leasehold_mac tag was signed with key ${verdict.keyId}, which this database does not have`
    case 'wrong':
      return 'its leasehold_mac tag is not a valid signature of its other tags by this installation'
  }
}
