import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { sqliteDatabase } from '../support/databases.ts'

it('sends the first delete behind 30 creates within twice the virtual time that it takes alone', async () => {
  const database = sqliteDatabase()
  onTestFinished(() => database.drop())
  const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, 'budget-share-run.ts'), database.target])
  const { aloneMs, behindMs, stillCreating } = JSON.parse(stdout)
  expect(stillCreating).toBeGreaterThan(20)
  expect(behindMs).toBeLessThanOrEqual(2 * aloneMs)
})
