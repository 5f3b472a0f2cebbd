import { afterEach, beforeEach, expect, it } from 'vitest'
import { capText, runningFields } from '../../src/cli/output/cost-text.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

let coordinator, box
beforeEach(async () => {
  coordinator = await startCoordinator()
  box = sandbox(coordinator.url)
})
afterEach(async () => {
  box.remove()
  await coordinator.close()
})

it('sends the filters of usage, and prints a table, JSON or CSV', async () => {
  const cost = ['EUR', 'USD'].map((currency) => ({ currency, amount: 1.5 }))
  const rows = [
    { project: 'web', owner: '=cmd', hours: 3, unpricedHours: 1, cost },
    { project: 'web', owner: null, hours: 2, unpricedHours: 2, cost: [] },
  ]
  const usage = { from: 'a', to: 'b', rows }
  coordinator.override = () => ({ status: 200, body: { usage } })
  const { out } = await box.run('usage --from 2030-01 --to 2030-02 --project web --owner ci'.split(' '))
  expect(coordinator.seen[0].query).toEqual({ from: '2030-01', to: '2030-02', project: 'web', owner: 'ci' })
  expect(out).toMatch(/1\.50 EUR \+ 1\.50 USD\n.* unknown\n$/)
  expect(JSON.parse((await box.run(['usage', '-o', 'json'])).out)).toEqual(usage)
  expect((await box.run(['usage', '-o', 'csv'])).out.split('\r\n')).toEqual([
    '"project","owner","hours","unpriced_hours","cost","currency","owner_name"',
    `"web","'=cmd",3,1,1.5,"EUR","'=cmd"`,
    `"web","'=cmd",,,1.5,"USD","'=cmd"`,
    '"web",,2,2,,,',
    '',
  ])
})

it('adds a column for --by, in which a job name stays text, and warns of an unknown label', async () => {
  const row = { project: 'web', owner: 'ci', label: '=1+1', hours: 2, unpricedHours: 2, cost: [] }
  coordinator.override = () => ({ status: 200, body: { usage: { from: 'a', to: 'b', rows: [row] } } })
  const table = { out: expect.stringMatching(/OWNER +JOB +HOURS.*\nweb +ci +=1\+1 /), err: expect.not.stringContaining('warning') }
  expect([await box.run(['usage', '--by', 'job']), coordinator.seen[0].query]).toMatchObject([table, { by: 'job' }])
  expect((await box.run('usage --by job -o csv'.split(' '))).out).toMatch(/^"project","owner","job","hours".*\r\n"web","ci","'=1\+1",2,/)
  row.label = null
  expect((await box.run(['usage', '--by', 'jbo'])).err).toContain('no lease in this period has the label "jbo"')
})

it.each([
  ['monthlyCap', 1, 1],
  ['maxLeasesPerProject', 0, 2],
])('a create that is refused once by %s exits %i after %i requests', async (cap, status, requests) => {
  const refusals = [{ status: 429, body: { error: 'cap_reached', message: 'full', cap } }]
  coordinator.override = ({ method }) => (method === 'POST' && refusals.pop()) || null
  expect([(await box.run(['warmup'])).status, coordinator.calls('POST', /^\/v1\/leases$/).length]).toEqual([status, requests])
})

it('words the running total and the caps of status', () => {
  const total = (count, amount) => ({ count, unknown: amount ? 0 : count, perHour: amount ? [{ currency: 'USD', amount }] : [] })
  const byKind = [
    { kind: 'retained', ...total(2, 0.0832) },
    { kind: 'pool', ...total(1) },
  ]
  const byOwner = [{ project: 'web', owner: 'ana', ...total(2, 0.0832) }]
  expect(runningFields({ ...total(3, 0.0832), unknown: 1, byKind, byOwner }).map(([, text]) => text)).toEqual([
    '3 machines, 0.0832 USD/h, 1 without a price',
    'retained 2 (0.0832 USD/h), warm pool 1',
    'ana in web 2 (0.0832 USD/h)',
  ])
  expect([7.99, 8, 10].map((spent) => capText({ project: 'web', amount: 10, currency: 'USD', spent }))).toEqual([
    'web: 7.99 USD of 10.00 USD',
    'web: 8.00 USD of 10.00 USD; over 80% used',
    'web: 10.00 USD of 10.00 USD; reached, so new leases are refused',
  ])
})

it('adds up the usage in each currency', async () => {
  const row = { project: 'web', owner: 'ci', hours: 1, unpricedHours: 0 }
  const rows = [
    [['USD', 1.5]],
    [
      ['EUR', 2],
      ['USD', 3],
    ],
  ].map((sums) => ({ ...row, cost: sums.map(([currency, amount]) => ({ currency, amount })) }))
  coordinator.override = () => ({ status: 200, body: { usage: { from: 'a', to: 'b', rows } } })
  expect((await box.run(['usage'])).err).toContain('Total: 2.00 EUR + 4.50 USD')
})
