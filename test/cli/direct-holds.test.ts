/** Direct holds on the machines of another data folder, and what `explain` says without credentials. On the Hetzner fake. */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, it, onTestFinished, vi } from 'vitest'
import { addBackend } from '../support/guest/cloud.ts'
import { refusal } from '../support/hetzner/fake.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { directWorld } from './direct-world.ts'
import { cliInProcess, skipDirectWaits } from './in-process.ts'

const twoComputers = async () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-holds-')))
  const cloud = await startHetzner()
  onTestFinished(async () => {
    await cloud.stop()
    rmSync(root, { recursive: true })
  })
  skipDirectWaits('client/removal.ts')
  const folders = ['a', 'b'].map((name) => mkdtempSync(join(root, name)))
  const [creator, other] = folders.map((folder) => cliInProcess(folder, cloud.env))
  for (const cli of [creator, other]) await cli([...addBackend('hetzner', cloud.settings), '--default'])
  const lease = JSON.parse((await creator('warmup --json')).out)
  const [server] = cloud.fake.servers.values()
  return { cloud, creator, other, lease, server, folders }
}
const addressKey = ({ fake }, { location }) => `hetzner/${location}/primary-ip-${[...fake.primary_ips.keys()][0]}`
const endless = '253402300799'

it('records a hold on an unclaimed machine or its address, exits 1, and names the adoption', async () => {
  const { cloud, other, lease } = await twoComputers()
  for (const name of [lease.cloudID, addressKey(cloud, lease)])
    expect(await other(`hold add ${name} --reason wanted`)).toMatchObject({
      status: 1,
      err: expect.stringContaining(`"leasehold admin claims adopt ${lease.id} --provider hetzner"`),
    })
  expect(JSON.parse((await other('hold list --json')).out)).toHaveLength(2)
  expect(await other(`hold add ${lease.id} --reason wanted`)).toMatchObject({ status: 4, err: expect.stringContaining('claims adopt') })
})

it("keeps an adopted machine from its creator's cleanup with the retention that the hold's error names", async () => {
  const { cloud, creator, other, lease, folders } = await twoComputers()
  const [, advice] = /"leasehold (stop \S+ --retain)"/.exec((await other(`hold add ${lease.cloudID} --reason wanted`)).err)
  await other(`admin claims adopt ${lease.id} --provider hetzner --yes`)
  expect(await other(advice)).toMatchObject({ status: 0 })
  using database = new DatabaseSync(join(folders[0], 'direct/leasehold.db'))
  database.exec('update clock set offset_ms = offset_ms + 86400000')
  await creator('cleanup')
  expect(cloud.fake.left()).toEqual([1, 1, 1])
})

it('gives the real end of a held machine in "hold add" and "list"', async () => {
  const { creator, lease, server } = await twoComputers()
  await creator(`heartbeat ${lease.id} --idle 1m`)
  const { out } = await creator(`hold add ${lease.id} --reason wanted --for 1m`)
  const [, holdEnd, machineEnd] = /until (\S+Z)\. Its machine stays, and is billed, until (\S+Z)\./.exec(out)
  expect(Date.parse(machineEnd) - Date.parse(holdEnd)).toBe(3_600_000)
  expect(Math.abs(server.labels.expires_at * 1000 - Date.parse(machineEnd))).toBeLessThan(1000)
  expect((await creator('list')).out).toMatch(/in 1h/)
  await creator(`hold add ${lease.id} --reason longer`)
  expect((await creator('list')).out).toMatch(/never/)
})

it("raises an adopted machine's deadline, exits 1 with the label that holds, and can still stop the machine", async () => {
  const { cloud, other, lease, server } = await twoComputers()
  await other(`admin claims adopt ${lease.id} --provider hetzner --yes`)
  const held = await other(`hold add ${lease.id} --reason wanted`)
  expect(held).toMatchObject({
    status: 1,
    err: expect.stringMatching(/heartbeat or "stop" can undo .*DoNotDelete=true.*stop lh_\w+ --retain" keeps it from every computer/),
  })
  expect(server.labels.expires_at).toBe(endless)
  for (const line of [`hold remove ${lease.id}`, `stop ${lease.id}`]) expect(await other(line)).toMatchObject({ status: 0 })
  expect(cloud.fake.left()).toEqual([0, 0, 0])
})

it('tells the creator that another data folder holds its machine without an end', async () => {
  const { creator, other, lease } = await twoComputers()
  const forecastOf = async (cli) => JSON.parse((await cli(`explain ${lease.id} --json`)).out).forecast
  await other(`admin claims adopt ${lease.id} --provider hetzner --yes`)
  await other(`hold add ${lease.id} --reason wanted`)
  const held = await forecastOf(creator)
  expect(held).toMatchObject({ standing: 'needs-review', ends: [] })
  expect(held.summary.join(' ')).toContain('another data folder holds it without an end')
  expect((await creator('cleanup')).out).toContain('another data folder holds it without an end')
  expect((await forecastOf(other)).summary.join(' ')).not.toContain('another data folder')
  await other(`hold remove ${lease.id}`)
  expect(await forecastOf(creator)).toMatchObject({ standing: null })
})

it('advises the watcher, not a heartbeat, for a server that cannot have a guard', async () => {
  const { creator } = await twoComputers()
  const checks = JSON.parse((await creator('doctor --json')).out)
  expect(checks.find(({ name }) => name === 'guards').remedy).toMatch(/^keep the computer .* its watcher/)
})

it("exits 0 for the creator's hold on its machine or address, unless the claim is lost", async () => {
  const { cloud, creator, lease, server, folders } = await twoComputers()
  for (const name of [lease.cloudID, addressKey(cloud, lease)])
    expect(await creator(`hold add ${name} --reason wanted`)).toMatchObject({ status: 0 })
  expect(server.labels.expires_at).toBe(endless)
  rmSync(join(folders[0], `claims/${lease.id}.json`))
  expect(await creator(`hold add ${lease.id} --reason again`)).toMatchObject({ status: 1, err: expect.stringContaining('claims adopt') })
})

it('exits 1 if it cannot check who created a machine', async () => {
  const { cloud, other, lease } = await twoComputers()
  cloud.inject(() => refusal(401, 'unauthorized'))
  const held = await other(`hold add hetzner/${lease.location}/${lease.cloudID} --reason wanted`)
  expect(held).toMatchObject({ status: 1, err: expect.stringContaining('another data folder may have created') })
})

it('names no label for an adopted machine whose guard ignores it', async () => {
  const world = directWorld()
  const { id } = await world.warmup()
  const other = await world.otherComputer()
  await other.run(`admin claims adopt ${id} --provider simulated --yes`)
  const { status, err } = await other.run(`hold add ${id} --reason wanted`)
  expect([status, err.includes('can undo'), err.includes('DoNotDelete')]).toEqual([1, true, false])
})

it('says without a token that the account cannot be read, and that the watcher may still delete the server', async () => {
  const { creator, lease } = await twoComputers()
  vi.stubEnv('HCLOUD_TOKEN', '')
  const { forecast } = JSON.parse((await creator(`explain ${lease.id} --json`)).out)
  expect(forecast.summary.join(' ')).toMatch(/account is out of reach.*watcher may have other credentials/)
  expect(forecast.ends.map(({ earliest }) => earliest)).toEqual([null, null])
})
