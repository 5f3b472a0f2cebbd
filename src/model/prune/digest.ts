/**
 * Keyed digests: what a secret holds, as a text by which only the controller can tell that it changed. An Engine never tells a secret's content, and a
 * plain hash of a weak one would tell it to everybody.
 */

/** @param what names the place that the content is for, so that equal contents in two places show no likeness; @returns `<key id>.<64 hex digits>` */
export type Digest = (what: string, data: Uint8Array) => string

const form = /\b([0-9a-f]{16})\.[0-9a-f]{64}\b/g

/** - `unknown`: one of both is missing, or made with another key, which can't be asked any more. */
export const compareDigests = (wanted: string | undefined, seen: string | undefined): 'same' | 'other' | 'unknown' => {
  const [ours, theirs] = [wanted?.split('.', 1)[0], seen?.split('.', 1)[0]]
  if (ours === undefined || ours === '' || ours !== theirs) return 'unknown'
  return wanted === seen ? 'same' : 'other'
}

/** For a comparison of two texts whose digests were made with different keys: all of them are the same. */
export const withoutDigests = (text: string): string => text.replaceAll(form, '***')
