/** What `node:sqlite` lacks before Node.js 22.16: the `timeout` option and `isTransaction`. */
import type { DatabaseSync } from 'node:sqlite'

export const waitWhenBusy = (handle: DatabaseSync): void => handle.exec('pragma busy_timeout = 5000')

/** SQLite ends a transaction by itself after some errors, such as a full disk. */
export const rollBackIfOpen = (handle: DatabaseSync): void => {
  try {
    handle.exec('rollback')
  } catch (error) {
    if (!(error as Error).message.includes('no transaction is active')) throw error
  }
}
