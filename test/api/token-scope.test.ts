/** The project that a new token gets. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { sqliteDatabase } from '../support/databases.ts'
import { makeBench } from './support.ts'

let database, store, bench, admins
beforeAll(async () => {
  database = sqliteDatabase()
  store = await database.open()
  bench = await makeBench(store)
  admins = { global: bench.admin, other: await bench.token('admin', 'other') }
})
afterAll(async () => {
  await bench.close()
  await store.close()
  await database.drop()
})
const create = (admin, body) => bench.call('POST', '/v1/tokens', { name: 'ben', ...body }, { token: admins[admin] })

it.each([
  ['global', 'user', undefined, 'default'],
  ['global', 'user', '*', null],
  ['global', 'user', null, null],
  ['global', 'user', 'other', 'other'],
  ['global', 'operator', undefined, null],
  ['global', 'reader', undefined, null],
  ['other', 'user', undefined, 'other'],
  ['other', 'user', null, 'other'],
  ['other', 'admin', undefined, 'other'],
])('the %s admin gives a new %s with the project %s the scope %s', async (admin, role, project, expected) => {
  expect((await create(admin, { role, project })).body.token.project).toBe(expected)
})

it("refuses * to a project's admin", async () => {
  expect((await create('other', { role: 'user', project: '*' })).status).toBe(403)
})

it("lets a user's token without a project lease only in default", async () => {
  const { secret: token } = (await create('global', { role: 'user' })).body
  const statusIn = async (project) => (await bench.call('POST', '/v1/leases', { project }, { token })).status
  expect([await statusIn('default'), await statusIn('other')]).toEqual([201, 404])
})
