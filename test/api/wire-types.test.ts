/** Run-time check of the API schemas. */
import { Compile } from 'typebox/compile'
import type { TSchema } from 'typebox'
import { describe, expect, test } from 'vitest'
import { Cleanup, Lease } from '../../src/api/schemas/leases.ts'
import { leaseViews } from '../../src/engine/leases/views.ts'
import { benchForAll } from './support.ts'

describe('the schemas of the API', () => {
  test('describe a stuck cleanup', () => {
    expect(Object.keys(Cleanup.properties)).toContain('stuck')
  })

  const bench = benchForAll({ start: false })
  test('accept what the engine renders, and refuse it with a field more, a field less or of another type', async () => {
    const { body } = await bench().call('POST', '/v1/leases', {}, { headers: { prefer: 'respond-async' } })
    const rows = await bench().store.read((session) => session.db.selectFrom('leases').selectAll().execute())
    const [view] = await bench().store.read((session) => leaseViews(session, rows, Date.now()))
    expect(view).toEqual(body['lease'])
    const schema = Compile(Lease as TSchema)
    expect(schema.Check(view)).toBe(true)
    expect(schema.Check({ ...view, secret: 'x' })).toBe(false)
    expect(schema.Check({ ...view, createdAt: 5 })).toBe(false)
    for (const field of Object.keys(view ?? {}).filter((key) => key !== 'status'))
      expect(schema.Check(Object.fromEntries(Object.entries(view ?? {}).filter(([key]) => key !== field))), field).toBe(false)
  })
})
