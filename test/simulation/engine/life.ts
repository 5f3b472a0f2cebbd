/**
 * Simulates an engine's process. It may die between any two steps: no further call then reaches the store or the provider, and no running
 * call returns. It may also stall, and later resume unaware.
 */
import { CompiledQuery } from 'kysely'
import type { Session, Store, Tx } from '../../../src/store/store.ts'
import type { Gate } from './database.ts'

/** A new promise each time: a shared one would retain every waiter, and with them their worlds. */
const forever = (): Promise<never> => new Promise(() => {})

export class Life {
  #dead = false
  #stalled: { promise: Promise<void>; resolve: () => void } | null = null
  /** The steps left until it dies or stalls. Null: no limit. */
  #fuse: { steps: number; burnt: 'dies' | 'stalls' } | null = null
  /** Provider calls in progress. */
  calls = 0
  steps = 0
  stalls = 0

  get dead(): boolean {
    return this.#dead
  }
  get stalled(): boolean {
    return this.#stalled !== null
  }

  light(steps: number, burnt: 'dies' | 'stalls'): void {
    this.#fuse = { steps, burnt }
  }
  kill(): void {
    this.#dead = true
    this.#fuse = null
  }
  stall(): void {
    this.#stalled ??= Promise.withResolvers<void>()
    this.stalls++
    this.#fuse = null
  }
  resume(): void {
    this.#fuse = null
    this.#stalled?.resolve()
    this.#stalled = null
  }

  /** The point between two steps where the engine may die or stall. @param stallsHere false where a stall would test nothing */
  async step(stallsHere = true): Promise<void> {
    this.steps++
    if (this.#fuse !== null && (stallsHere || this.#fuse.burnt === 'dies') && --this.#fuse.steps < 0) {
      if (this.#fuse.burnt === 'dies') this.kill()
      else this.stall()
    }
    return this.pass()
  }
  /** A step right before an external call. The engine may die here but not stall, since it could not detect a lost lock. */
  async beforeCall(): Promise<void> {
    this.steps++
    if (this.#fuse?.burnt === 'dies' && --this.#fuse.steps < 0) this.kill()
    if (this.#dead) return forever()
  }
  /** Resolves only while the engine is alive. */
  async pass(): Promise<void> {
    while (this.#stalled !== null && !this.#dead) await this.#stalled.promise
    if (this.#dead) return forever()
  }
  /** For work that has already reached the database: a dead process commits nothing. */
  mustLive(): void {
    if (this.#dead) throw new Error('this process has died')
  }
}

const saysWho = 'update world set who = ?'

/** One engine's view of the store. Every transaction names its engine for the triggers. */
export class MortalStore implements Store {
  readonly dialect: Store['dialect']
  readonly description: string
  readonly #store: Store
  readonly #life: Life
  readonly #gate: Gate
  /** Names the engine in locks. */
  who = 'starting'

  constructor(store: Store, life: Life, gate: Gate) {
    this.#gate = gate
    this.dialect = store.dialect
    this.description = store.description
    this.#store = store
    this.#life = life
  }

  async now(): Promise<number> {
    await this.#free()
    return this.#store.now()
  }

  /** Waits until the engine is alive and may read. */
  async #free(): Promise<void> {
    await this.#life.pass()
    for (let open = this.#gate.shut(); open !== undefined; open = this.#gate.shut()) await open
    await this.#life.pass()
  }

  async read<T>(body: (session: Session) => Promise<T>): Promise<T> {
    await this.#free()
    // Reads run statement by statement: another transaction may commit between two of them.
    const value = await this.#store.read(body)
    await this.#life.pass()
    return value
  }

  async write<T>(body: (tx: Tx) => Promise<T>): Promise<T> {
    await this.#life.step(false)
    let entered = false
    const value = await this.#store
      .write(async (tx) => {
        entered = true
        this.#gate.entered()
        this.#life.mustLive()
        if (tx.each) tx.each(saysWho, [[this.who]])
        else await tx.db.executeQuery(CompiledQuery.raw(saysWho, [this.who]))
        return body(tx)
      })
      .finally(() => {
        if (entered) this.#gate.left()
      })
      .catch(async (error: unknown) => {
        await this.#life.pass()
        throw error
      })
    await this.#life.step()
    return value
  }

  async close(): Promise<void> {}
}
