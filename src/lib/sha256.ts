import { createHash } from 'node:crypto'

/** As hex. A string is hashed as UTF-8. */
export const sha256 = (data: string | Uint8Array): string => createHash('sha256').update(data).digest('hex')
