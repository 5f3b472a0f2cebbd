/** In every format, SOPS stores an encrypted checksum under `mac` or `sops_mac`. */
const checksum = /\b(?:sops_)?mac["']?\s*[:=]\s*["']?ENC\[AES256_GCM,/

export const isSopsFile = (text: string): boolean => checksum.test(text)
