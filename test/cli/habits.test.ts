import { expect, it } from 'vitest'
import { leaseColumns } from '../../src/cli/output/lease-text.ts'
import { renderTable } from '../../src/cli/output/table.ts'
import { directWorld } from './direct-world.ts'

it.each([
  ['exec dev -- ls', 'run --id LEASE'],
  ['create', 'warmup --slug'],
  ['delete dev', 'stop LEASE'],
  ['ps', 'leasehold list'],
  ['warmup dev', 'warmup --slug'],
  ['warmup --name dev', '--slug'],
  ['hold dev', 'hold add'],
  ['hold delete dev', 'hold remove'],
  ['prune status', 'leasehold swarm'],
  ['hold lsit', 'did you mean list?'],
  ['stop --all', 'stop --mine'],
  ['warmup --idle-timeout 10m', 'with --idle'],
  ['run --idle-timeout=10m -- ls', 'with --idle'],
  ['run --rm -- ls', 'omit --rm'],
  ['list -n web', '--project'],
  ['run --bail', 'after "--"'],
])('points from "%s" to %s', async (line, pointer) => {
  expect(await directWorld().run(line)).toMatchObject({ status: 2, out: '', err: expect.stringContaining(pointer) })
})

it('gives only the specific hint for an option of run', async () => {
  expect((await directWorld().run('run --idle-timeout 5m -- ls')).err).not.toContain('after "--"')
})

it("warns before it leases a box for a command that has a live lease's name", async () => {
  const world = directWorld()
  const errors = async (line) => (await world.run(`run --provider simulated ${line}`)).err
  expect(await errors('dev -- ls')).not.toContain('--id')
  await world.run('warmup --provider simulated --slug dev')
  for (const line of ['dev -- ls', 'dev ls']) expect(await errors(line)).toMatch(/run --id dev -- COMMAND.*lease lh_/s)
  expect(await errors('node:24 ls')).toContain('--image node:24')
})

it('lists a lease on one line of 80 columns, and takes --mine', async () => {
  const world = directWorld()
  const lease = { ...(await world.warmup()), slug: 'debug-flaky-test', ownerName: 'sso:ann@example.com' }
  const table = (width) =>
    renderTable(
      leaseColumns(Date.parse(lease.createdAt), () => false),
      [lease],
      false,
      width,
    ).trim()
  expect(table(80).split('\n')).toEqual([expect.stringMatching(/STATE.*OWNER.*ENDS/), expect.stringMatching(/^.{1,80}$/)])
  expect(table(Infinity)).toMatch(/PROJECT.*CREATED/)
  expect((await world.run('list --mine')).out).toContain(lease.id)
})

it('retains in two lines, and names the id of a slug that has ended', async () => {
  const world = directWorld()
  const { id, slug } = await world.warmup()
  expect((await world.run(`stop ${slug} --retain`)).out).toMatch(/^Lease .* released\.\nIts box is retained .*\n$/)
  await world.run(`stop ${id}`)
  expect(await world.run(`status ${slug}`)).toMatchObject({ status: 4, err: expect.stringContaining(`leasehold status ${id}`) })
})
