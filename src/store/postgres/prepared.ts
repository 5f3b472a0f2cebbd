/** Prepares frequent statements, so that the server parses and plans them once per connection. */
import type pg from 'pg'

const mostPrepared = 200
const preparedAfter = 3

/** The error of a prepared `select *` after a newer replica has added a column. It recurs for the life of the connection. */
export const outdated = '0A000'
const inFailedTransaction = '25P02'
const codeOf = (error: unknown): string | undefined => (error as { code?: string }).code

const seen = new Map<string, number>()
const names = new Map<string, string>()
let named = 0

const nameOf = (text: string): string | undefined => {
  const name = names.get(text)
  if (name !== undefined || names.size >= mostPrepared) return name
  const times = (seen.get(text) ?? 0) + 1
  if (seen.size > 2_000) seen.clear()
  seen.set(text, times)
  if (times < preparedAfter) return undefined
  names.set(text, `s${++named}`)
  return names.get(text)
}

/** @throws `outdated` inside a transaction, which has then failed and can be retried */
export const queryPrepared = async (client: pg.ClientBase, text: string, values: unknown[]): Promise<pg.QueryResult> => {
  const name = nameOf(text)
  if (name === undefined) return client.query({ text, values })
  try {
    return await client.query({ text, values, name })
  } catch (error) {
    if (codeOf(error) !== outdated) throw error
    // Rename all statements, or a transaction would fail once for each of them on each connection.
    if (names.get(text) === name) names.clear()
    return client.query({ text, values }).catch((again: unknown) => {
      throw codeOf(again) === inFailedTransaction ? error : again
    })
  }
}
