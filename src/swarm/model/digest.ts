/**
 * Keyed digests let only the controller detect that a secret's content changed. The Engine never returns that content, and a plain hash
 * would let anyone guess a weak secret.
 */

/**
 * @param what names where the content is used, so that equal contents in two places get different digests
 * @returns `<key id>.<64 hex digits>`
 */
export type Digest = (what: string, data: Uint8Array) => string

const form = /\b([0-9a-f]{16})\.[0-9a-f]{64}\b/g

/** `unknown`: a digest is missing, or they were made with different keys. */
export const compareDigests = (wanted: string | undefined, live: string | undefined): 'same' | 'other' | 'unknown' => {
  const [wantedKey, liveKey] = [wanted?.split('.', 1)[0], live?.split('.', 1)[0]]
  if (wantedKey === undefined || wantedKey === '' || wantedKey !== liveKey) return 'unknown'
  return wanted === live ? 'same' : 'other'
}

/** Masks all digests, to compare texts whose digests were made with different keys. */
export const withoutDigests = (text: string): string => text.replaceAll(form, '***')
