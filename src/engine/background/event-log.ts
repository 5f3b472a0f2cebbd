/**
 * Logs each event after its transaction commits. If event storage is off, the log is the only record, except for deletion events, which are
 * always stored.
 */
import { isKeptForever } from '../../model/codes.ts'
import type { NewEvent } from '../../store/event-rows.ts'
import type { News, Session, Store, Tx, WriteKind } from '../../store/store.ts'
import type { Log } from '../context.ts'

const levels = { info: 'info', warning: 'warn', error: 'error' } as const

const logEvent = (log: Log, event: NewEvent, stored: boolean): void => {
  const { code, project, actor, targets } = event
  const failure = code === 'lease.failed' && { failureCode: (event.payload as { code?: string }).code }
  const fields = { event: code, project, actor, targets: targets.map(({ type, id }) => `${type} ${id}`), ...failure }
  // A stored info event would only duplicate the feed, so it is logged at debug level.
  log[event.level === 'info' && stored ? 'debug' : levels[event.level]](fields, event.message)
}

class EventLoggingStore implements Store {
  readonly dialect: Store['dialect']
  readonly description: string
  readonly news?: News
  readonly flushesItself: boolean
  readonly outages: Store['outages']
  readonly #store: Store
  readonly #stores: (code: string) => boolean
  readonly #log: Log

  constructor(store: Store, stores: (code: string) => boolean, log: Log) {
    this.dialect = store.dialect
    this.description = store.description
    if (store.news) this.news = store.news
    this.flushesItself = store.flushesItself === true
    this.outages = store.outages
    this.#store = store
    this.#stores = stores
    this.#log = log
  }

  now(): Promise<number> {
    return this.#store.now()
  }

  read<T>(body: (session: Session) => Promise<T>): Promise<T> {
    return this.#store.read(body)
  }

  async write<T>(body: (tx: Tx) => Promise<T>, kind?: WriteKind): Promise<T> {
    let written: NewEvent[] = []
    const value = await this.#store.write((tx) => {
      // The transaction may be retried from the start.
      written = []
      return body({ ...tx, feed: { stores: this.#stores, written: (events) => void written.push(...events) } })
    }, kind)
    for (const event of written) logEvent(this.#log, event, this.#stores(event.code))
    return value
  }

  close(): Promise<void> {
    return this.#store.close()
  }
}

/** @param ttlMs how long events are kept; 0 or less: they are logged and not stored */
export const withEventLog = (store: Store, ttlMs: number, log: Log): Store =>
  new EventLoggingStore(store, (code) => ttlMs > 0 || isKeptForever(code), log)
