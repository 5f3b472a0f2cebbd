/**
 * Decodes a user's file as UTF-8, or as UTF-16 if it has a byte order mark. An undecodable byte becomes U+FFFD, and UTF-16 without a mark
 * has NULs. Code that every command loads imports this module on demand.
 */
export { legacyHookDecode as decodeText } from '@exodus/bytes/encoding-lite.js'
