import { expect, it } from 'vitest'
import { projectGaps, scopeGap } from '../../src/model/lease/limit-gaps.ts'

const table = { name: 'b', provider: 'docker', hasListPrices: false, currency: 'USD', prices: { default: 1 } }
const cloud = (provider, more = {}) => ({ name: 'b', provider, hasListPrices: true, ...more })
const project = (name, more = {}) => ({ name, capCurrency: null, maxTtlSeconds: null, allowRetain: true, backends: [table], ...more })

it.each([
  ['USD', table, {}, null],
  ['USD', cloud('aws'), {}, null],
  ['EUR', cloud('hetzner', { currency: 'EUR' }), {}, null],
  ['EUR', cloud('hetzner'), { currencies: ['EUR'], unpricedHours: 5 }, null],
  [null, { ...table, prices: undefined }, { unpricedHours: 5 }, null],
  ['EUR', table, {}, 'which is priced in USD'],
  ['EUR', cloud('aws', { currency: 'EUR', prices: { default: 1 } }), {}, 'which is priced in USD'],
  ['USD', { ...table, prices: undefined }, {}, 'which has no prices'],
  ['USD', { ...table, prices: { large: 1 } }, {}, 'except for the types in its price table'],
  ['USD', cloud('hetzner'), {}, 'only if its account is billed in USD'],
  ['USD', cloud('hetzner'), { currencies: ['EUR'] }, "this month's cost in EUR"],
  ['USD', cloud('aws'), { unpricedHours: 1 }, 'has counted nothing'],
])('a cap in %s on %j with the usage %j: %s', (capCurrency, backend, usage, message) => {
  const gaps = projectGaps(project('web', { capCurrency, backends: [backend] }), { currencies: [], unpricedHours: 0, ...usage })
  expect(gaps.map((gap) => gap.message)).toEqual(message === null ? [] : [expect.stringContaining(message)])
})

it.each([{ capCurrency: 'USD' }, { maxTtlSeconds: 60 }, { allowRetain: false }])('a token for all projects can avoid %j', (limit) => {
  const web = project('web', limit)
  expect(scopeGap([web, project('default')], ['ana']).message).toMatch(/^token "ana" .* of "web" by leasing in "default"$/)
  expect(scopeGap([web, project('default')], [])).toBeNull()
  expect(scopeGap([web, project('default', limit)], ['ana'])).toBeNull()
  expect(scopeGap([web, project('default', { backends: [] })], ['ana'])).toBeNull()
})
