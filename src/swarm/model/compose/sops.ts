/** Recognizes files that are encrypted with SOPS. */

/** In every format, SOPS stores an encrypted checksum under `mac` or `sops_mac`. */
const checksum = /\b(?:sops_)?mac["']?\s*[:=]\s*["']?ENC\[AES256_GCM,/

export const isSopsFile = (text: string): boolean => checksum.test(text)

export type SopsFormat = 'yaml' | 'json' | 'dotenv' | 'ini' | 'binary'

/** Goes by content, because encrypted files are often renamed. SOPS wraps a file of any other type in JSON, under `data`. */
export const sopsFormat = (path: string, text: string): SopsFormat => {
  if (/^sops_mac=/m.test(text)) return 'dotenv'
  if (/^\[sops\]/m.test(text)) return 'ini'
  if (!text.trimStart().startsWith('{')) return 'yaml'
  return !path.endsWith('.json') && /^\s*\{\s*"data":\s*"[^"]*",\s*"sops":/.test(text) ? 'binary' : 'json'
}
