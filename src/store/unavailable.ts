/** Recognizes errors that mean the database is unreachable, full or too busy. The request can then be retried later. */

/** PostgreSQL: connection exceptions (08), insufficient resources (53), operator intervention (57P0x), lock not available, read-only. */
const postgres = /^(08|53)|^57P0\d$|^55P03$|^25P03$|^25006$/
const sockets = new Set(['ECONNREFUSED', 'ECONNRESET', 'EPIPE', 'ETIMEDOUT', 'ENOTFOUND', 'EAI_AGAIN', 'EHOSTUNREACH', 'ENETUNREACH'])
/** SQLite: BUSY, LOCKED, READONLY, IOERR, CORRUPT, FULL, CANTOPEN, NOTADB. */
const sqlite = new Set([5, 6, 8, 10, 11, 13, 14, 26])
/** The pool of pg gives these no code. */
const poolMessages = [
  'Connection terminated',
  'timeout exceeded when trying to connect',
  'Client has encountered a connection error',
  'Query read timeout',
]

const sqliteCode = (error: unknown): number => {
  const { code, errcode } = (error ?? {}) as { code?: unknown; errcode?: unknown }
  return code === 'ERR_SQLITE_ERROR' && typeof errcode === 'number' ? errcode & 0xff : 0
}

/** SQLite cannot use its file. */
export const isStorageError = (error: unknown): boolean => sqlite.has(sqliteCode(error))

/** The cause and the next step if the disk is at fault, otherwise null. SQLite reports some full disks and quotas as I/O errors. */
export const diskProblem = (error: unknown): string | null => {
  if (!(error instanceof Error)) return null
  const { code } = error as { code?: unknown }
  if (sqliteCode(error) === 13 || code === '53100') return 'its disk is full. Free some space, then retry'
  if (sqliteCode(error) === 10) return 'its disk is full or failing. Check the disk, then retry'
  return error.message.startsWith('failed to flush writes')
    ? 'its disk is full or failing. Fix the disk, then restart the coordinator'
    : null
}

export const isDatabaseUnavailable = (error: unknown): boolean => {
  if (!(error instanceof Error)) return false
  const { code, severity } = error as { code?: unknown; severity?: unknown }
  if (isStorageError(error) || diskProblem(error) !== null) return true
  if (typeof code === 'string' && sockets.has(code)) return true
  if (typeof code === 'string' && severity !== undefined && postgres.test(code)) return true
  return poolMessages.some((text) => error.message.startsWith(text)) || error.message === 'the store is closed'
}
