import { afterEach, beforeEach, expect, it } from 'vitest'
import { reviewSummary } from '../../src/cli/output/review-text.ts'
import { renderTable } from '../../src/cli/output/table.ts'
import { amountText } from '../../src/model/cost.ts'
import { leaseView, startCoordinator } from './coordinator.ts'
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

const machine = (name, more = {}) => ({
  kind: 'lease',
  name,
  title: name,
  endedBy: 'release or expiry',
  project: 'default',
  owner: 'ana',
  backend: 'ec2',
  createdAt: '2030-01-01T00:00:00.000Z',
  price: { perHour: 0.768, currency: 'USD' },
  ...more,
})
const serve = (machines) => {
  const running = { count: machines.length, unknown: 1, perHour: [{ amount: 0.768, currency: 'USD' }] }
  const backends = [{ name: 'ec2' }, { name: 'lab' }]
  coordinator.override = ({ query: { offset, limit } }) => ({
    status: 200,
    body: { backends, findings: [], costs: { running }, machines: machines.slice(Number(offset), Number(offset) + Number(limit)) },
  })
}

it('lists machines with their cost and what ends them', async () => {
  serve([
    machine('calm-otter'),
    machine('lost', { kind: 'orphan', owner: null, backend: 'lab', price: null, endedBy: 'a sweep in delete mode' }),
  ])
  expect(await box.run(['machines'])).toEqual({
    status: 0,
    out: `NAME        KIND      OWNER  BACKEND  AGE      COST/H  WILL END BY
calm-otter  leased    ana    ec2      5m   0.7680 USD  release or expiry
lost        orphaned  -      lab      5m      unknown  a sweep in delete mode
`,
    err: 'leasehold: 2 machines, 0.7680 USD/h, 1 without a price\n',
  })
  expect((await box.run(['machines', '--backend', 'lab'])).err).toContain('1 of 2 machines')
  expect((await box.run(['machines', '--kind', 'lost'])).status).toBe(2)
  await box.run(['machines', '--kind', 'orphaned', '--json'])
  expect(coordinator.seen.at(-1).query.kind).toBe('orphan')
})

it('tells an unknown backend from one without machines', async () => {
  serve([machine('calm-otter')])
  expect(await box.run(['machines', '--backend', 'lab'])).toMatchObject({ status: 0, err: 'leasehold: no running machine matches\n' })
  const unknown = { status: 2, err: expect.stringContaining('no backend "web/ec2"; available: ec2, lab') }
  expect(await box.run(['machines', '--backend', 'web/ec2'])).toMatchObject(unknown)
})

it('sends its filters, and reads every page', async () => {
  const machines = Array.from({ length: 501 }, (_, at) => machine(`m${at}`))
  serve(machines)
  const { out } = await box.run('machines --kind lease --owner ana --project web --search m --sort name --json'.split(' '))
  expect(JSON.parse(out)).toEqual(machines)
  expect(coordinator.seen[0].query).toMatchObject({ kind: 'lease', owner: 'ana', project: 'web', search: 'm', sort: 'name', order: 'asc' })
})

it.each([40, 60, 80, 120])('a table fits a terminal of %i columns, and loses no word', async (columns) => {
  const row = ['fd_0190f3c2a1b47d4c8e5f60718293a4b5', 'orphan', 'aws/eu-west-1/instance/i-0123', 'a long message '.repeat(20).trim()]
  const titles = ['ID', 'CODE', 'TARGET', 'MESSAGE'].map((title, at) => ({ title, cell: (one) => one[at] }))
  const table = renderTable(titles, [row], false, columns)
  for (const cell of row) expect(table.replace(/\s+/g, ' ')).toContain(cell)
  coordinator.leases.set('a', leaseView())
  const lines = (table + (await box.run(['list'], { columns })).out).split('\n')
  expect(lines.filter(({ length }) => length > columns)).toEqual([])
})

it('escapes control and direction characters in JSON, without changing the value', async () => {
  const labels = { note: 'a\u009b\u202eb' }
  coordinator.leases.set('a', leaseView({ labels }))
  const { out } = await box.run(['list', '--json'])
  expect([out.includes('a\\u009b\\u202eb'), JSON.parse(out)[0].labels]).toEqual([true, labels])
})

it('rounds and counts as the dashboard does', () => {
  const texts = (kind) => [42.84, 0.2206, 0.001, 0].map((amount) => amountText({ amount, currency: 'USD' }, kind))
  expect(texts('total')).toEqual(['42.84 USD', '0.22 USD', '<0.01 USD', '0.00 USD'])
  expect(texts('hourly')).toEqual(['42.8400 USD', '0.2206 USD', '0.0010 USD', '0.0000 USD'])
  expect(reviewSummary({ findings: 2, resources: 3, oldestAgeSeconds: 60 })).toBe('2 findings about 3 resources, the oldest for 1m')
})

it('counts the resources that the list leaves out', async () => {
  const unverified = ['sim/a/one', 'sim/a/two'].map((target) => ({ target, backend: 'ec2' }))
  coordinator.override = () => ({ status: 200, body: { unverified, machines: [] } })
  expect((await box.run(['machines'])).err).toMatch(
    /this list has no running machines\n.*not listed: 2 resources of unverified ownership/is,
  )
})
