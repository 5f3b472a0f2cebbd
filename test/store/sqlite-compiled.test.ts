import { DatabaseSync } from 'node:sqlite'
import { describe, expect, it, onTestFinished } from 'vitest'
import { kyselyOn } from '../../src/store/connection.ts'
import { SqliteConnection } from '../../src/store/sqlite/connection.ts'

const open = () => {
  const connection = new SqliteConnection(':memory:')
  onTestFinished(() => connection.close())
  connection.handle.exec(`create table findings (id text, state text); create index open on findings (id) where state = 'open';
    insert into findings values ('a', 'open'), ('b', 'open'), ('c', 'it''s limit ?')`)
  const db = kyselyOn('sqlite', async (query) => connection.execute(query))
  const find = (state: string, limit: number) =>
    db
      .selectFrom('findings')
      .select('id')
      .where('state', '=', state as 'open')
      .orderBy('id')
      .limit(limit)
      .execute()
  return { handle: connection.handle, find }
}

describe('a statement of SQLite with a state and a limit', () => {
  it('respects both, whatever characters the state contains', async () => {
    const { find } = open()
    expect(await find('open', 1)).toEqual([{ id: 'a' }])
    expect(await find('open', 5)).toEqual([{ id: 'a' }, { id: 'b' }])
    expect(await find("it's limit ?", 5)).toEqual([{ id: 'c' }])
  })

  // An authorizer is asked only while a statement is compiled; Node 22 has none.
  if ('setAuthorizer' in DatabaseSync.prototype)
    it('is compiled once', async () => {
      const { handle, find } = open()
      let asked = 0
      handle.setAuthorizer(() => {
        asked++
        return 0
      })
      await find('open', 1)
      const atFirst = asked
      expect(atFirst).toBeGreaterThan(0)
      await find('open', 2)
      expect(asked).toBe(atFirst)
    })
})
