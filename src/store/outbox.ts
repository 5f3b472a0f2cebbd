/** Each notification target's position in the event feed. `busy_until` is a replica's lock while `sender` is set, and otherwise the earliest time of the next request. */
import type { Selectable } from 'kysely'
import type { NewEvent } from './event-rows.ts'
import { appendEvents } from './events.ts'
import type { OutboxTable } from './schema/index.ts'
import type { Store } from './store.ts'

export type OutboxRow = Selectable<OutboxTable>

export const addOutbox = async (store: Store, name: string, afterSeq: number): Promise<void> => {
  const row = { name, after_seq: afterSeq, failures: 0, error: null, delivered_at: null, busy_until: 0, sender: null }
  await store.write(({ db }) =>
    db
      .insertInto('outbox')
      .values(row)
      .onConflict((conflict) => conflict.doNothing())
      .execute(),
  )
}

export const readOutbox = (store: Store): Promise<OutboxRow[]> => store.read(({ db }) => db.selectFrom('outbox').selectAll().execute())

/** Locks the target if it is behind `newest` and not busy. An idle target costs no write. */
export const claimOutbox = async (
  store: Store,
  name: string,
  sender: string,
  newest: number,
  lockMs: number,
): Promise<OutboxRow | undefined> => {
  const seen = (await readOutbox(store)).find((row) => row.name === name)
  if (!seen || seen.after_seq >= newest || seen.busy_until > (await store.now())) return undefined
  return store.write(({ db, now }) =>
    db
      .updateTable('outbox')
      .set({ sender, busy_until: now + lockMs })
      .where('name', '=', name)
      .where('busy_until', '<=', now)
      .returningAll()
      .executeTakeFirst(),
  )
}

/** @returns false if another replica has taken over */
export const updateOutbox = (
  store: Store,
  name: string,
  sender: string,
  changes: (now: number) => Partial<OutboxRow>,
  events: (now: number) => NewEvent[] = () => [],
): Promise<boolean> =>
  store.write(async (tx) => {
    const { db, now } = tx
    const result = await db.updateTable('outbox').set(changes(now)).where('name', '=', name).where('sender', '=', sender).executeTakeFirst()
    if (result.numUpdatedRows > 0n) await appendEvents(tx, events(now))
    return result.numUpdatedRows > 0n
  })
