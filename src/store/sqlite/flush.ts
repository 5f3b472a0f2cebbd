/**
 * Flushes the write-ahead log off the event loop. SQLite would flush inside each commit and block the process, for a third of the time
 * under heavy heartbeat load.
 */
import { closeSync, fdatasync, fsyncSync, openSync } from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'

/** Resolves when the file's data is on disk. */
export type Sync = (fileDescriptor: number) => Promise<void>
export const syncData: Sync = promisify(fdatasync)

/** A disk handles concurrent flushes as fast as one. */
const atOnce = 2

export class LogFlush {
  /**
   * The idle descriptors. Each flush has its own, because the kernel reports a failed write once per descriptor, and concurrent flushes
   * must all see it.
   */
  readonly #free: number[]
  readonly #all: readonly number[]
  readonly #sync: Sync
  /** Shared by the callers that wait for a free descriptor. */
  #next: PromiseWithResolvers<void> | null = null
  #failure: { error: unknown } | null = null

  /** @param path the database, which must be open in WAL mode, so that its log exists and stays the same file */
  constructor(path: string, sync: Sync) {
    this.#sync = sync
    this.#all = Array.from({ length: atOnce }, () => openSync(`${path}-wal`, 'r+'))
    this.#free = [...this.#all]
    // Sync the folder, so that a power failure cannot lose the log's directory entry.
    const folder = openSync(dirname(path), 'r')
    try {
      fsyncSync(folder)
    } finally {
      closeSync(folder)
    }
  }

  /**
   * Resolves when everything committed before this call is on disk. Callers beyond `atOnce` share a flush.
   * @throws the first disk error, on every later call too, because the log's state is then unknown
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
