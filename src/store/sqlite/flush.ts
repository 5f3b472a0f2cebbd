/**
 * Flushes the log of a database file beside the event loop. SQLite itself would flush within each commit, and nothing else of this process goes on meanwhile: a third
 * of the time where heartbeats come one upon another.
 */
import { closeSync, fdatasync, fsyncSync, openSync } from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'

/** Until what was written to this file is on the disk. */
export type Sync = (fileDescriptor: number) => Promise<void>
export const syncData: Sync = promisify(fdatasync)

/** A disk takes several as fast as one. */
const atOnce = 2

export class LogFlush {
  /** Those that no flush has. Each of its own: the system tells of a failed write once for each, and whoever flushes beside must hear of it too. */
  readonly #free: number[]
  readonly #all: readonly number[]
  readonly #sync: Sync
  /** Those who wait until one of the running ones has ended. */
  #next: PromiseWithResolvers<void> | null = null
  #failure: { error: unknown } | null = null

  /** @param path of the database, open in WAL mode: its log is there, and stays the same file for as long */
  constructor(path: string, sync: Sync) {
    this.#sync = sync
    this.#all = Array.from({ length: atOnce }, () => openSync(`${path}-wal`, 'r+'))
    this.#free = [...this.#all]
    // The log's own name: a power cut must not lose the file with all that is in it.
    const folder = openSync(dirname(path), 'r')
    try {
      fsyncSync(folder)
    } finally {
      closeSync(folder)
    }
  }

  /**
   * Until all that was committed before this call is on the disk. Of more than a few at once the later ones share a flush.
   * @throws what the disk said, once and for ever: nobody can know then what of it is there
   */
  done(): Promise<void> {
    const log = this.#free.pop()
    if (log !== undefined) return this.#run(log)
    this.#next ??= Promise.withResolvers<void>()
    return this.#next.promise
  }

  async #run(log: number): Promise<void> {
    try {
      await this.#sync(log)
    } catch (error) {
      this.#failure ??= { error }
    }
    const next = this.#next
    this.#next = null
    if (next === null) this.#free.push(log)
    else void this.#run(log).then(next.resolve, next.reject)
    if (this.#failure !== null) throw this.#failure.error
  }

  close(): void {
    for (const log of this.#all) closeSync(log)
  }
}
