/** A client that gives up is no failure of the coordinator. */
import { expect, it, onTestFinished } from 'vitest'
import { silentLog } from '../../src/engine/context.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { makeBench } from './support.ts'

it('logs no error for a client that leaves while its plan is being made', async () => {
  const logged = { debug: [], error: [] }
  const record = (level) => (facts) => void logged[level].push(facts.route)
  const database = sqliteDatabase()
  const store = await database.open()
  const bench = await makeBench(store, { start: false, log: { ...silentLog, debug: record('debug'), error: record('error') } })
  onTestFinished(async () => {
    await bench.close()
    await store.close()
    await database.drop()
  })
  const client = new AbortController()
  bench.provider.onList = () => {
    client.abort()
    return new Promise(() => {})
  }
  const url = await bench.api.listen({ host: '127.0.0.1', port: 0 })
  const headers = { authorization: `Bearer ${bench.admin}`, 'content-type': 'application/json' }
  await expect(fetch(`${url}/v1/plans`, { method: 'POST', headers, body: '{}', signal: client.signal })).rejects.toThrow('abort')
  await expect.poll(() => [...logged.debug, ...logged.error]).toContain('/v1/plans')
  expect(logged.error).toEqual([])
})
