/** The commands with provider `gcp` on the fake. No machine is entered. */
import { mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { bootedAt } from '../../src/leasing/direct/watcher.ts'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { guardAccount, startGcp } from '../support/gcp/server.ts'
import { addBackend } from '../support/guest/cloud.ts'
import { keepPunctual } from '../support/watcher.ts'
import { boxAt } from './boxes/box.ts'
import { runHere } from '../support/run-here.ts'
import { sandbox } from './run-cli.ts'
import { cliInProcess, skipDirectWaits } from './in-process.ts'

const id = 'lh_0123456789ab'
let root, gcp, cli
beforeEach(async () => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-gcp-cli-')))
  gcp = await startGcp()
  cli = cliInProcess(root, gcp.env)
})
afterEach(async () => {
  await killCoordinators()
  await gcp.stop()
  rmSync(root, { recursive: true })
})
const setUp = async (mode, settings = {}) => {
  if (mode === 'brokered') await startCoordinator({ data: root, port: await freePort(), env: gcp.env })
  else skipDirectWaits()
  expect(await cli(addBackend('gcp', { ...gcp.settings, ...settings }))).toMatchObject({ status: 0 })
}
const warmup = (flags = '') => cli(`warmup --provider gcp --id ${id}${flags}`)

it('needs the SDK only for a backend, and says how to install it', async () => {
  const box = boxAt(root, id, { ...gcp.env, LEASEHOLD_DATA: root })
  const hook = join(root, 'hook.cjs')
  const resolve = "(name, context, next) => next(name.includes('google') ? '@not/installed' : name, context)"
  writeFileSync(hook, `require('node:module').registerHooks({ resolve: ${resolve} })`)
  const env = { NODE_OPTIONS: `--require ${hook}` }
  const { out } = await box.cli('backend policy --provider gcp --mode report'.split(' '), { env })
  expect(JSON.parse(out).includedPermissions).toContain('compute.instances.list')
  expect((await box.cli(addBackend('gcp', gcp.settings), { env })).err).toContain('Google Cloud SDK is not installed. Run "npm run setup"')
})

it('needs no settings for doctor and a first lease, and keeps a boot disk whose autoDelete was turned off', async () => {
  expect(await cli('doctor --provider gcp')).toMatchObject({
    status: 0,
    out: expect.stringContaining('permissions on projects/test-project'),
  })
  expect(await warmup()).toMatchObject({ status: 0 })
  const [instance] = gcp.instances.values()
  instance.disks[0].autoDelete = false
  expect(await cli(`stop ${id}`)).toMatchObject({ status: 7, err: expect.stringContaining('set not to be deleted') })
  await expect.poll(() => [gcp.instances.size, gcp.disks.size]).toEqual([0, 1])
})

it('falls back to the next zone, and says that a machine without a service account has no guard', async () => {
  await setUp('direct')
  gcp.failure = (type, zone) => (type === 'insert' && zone === 'us-central1-a' ? [503, 'ZONE_RESOURCE_POOL_EXHAUSTED'] : undefined)
  expect(await warmup()).toMatchObject({ status: 0, err: expect.stringContaining('is deleted, with its files, when it expires') })
  expect((await cli('doctor --provider gcp')).out).toMatch(/warning.*Compute Engine stops or deletes it 12h ?10m after its TTL/)
  expect([...gcp.instances.values()].map(({ zone }) => zone.split('/').at(-1))).toEqual(['us-central1-b'])
})

it.each(['direct', 'brokered'])('falls back from spot to on-demand, says so, and reuses that machine: %s', async (mode) => {
  await setUp(mode, { zones: 'us-central1-a', spotFallback: true })
  gcp.useNewAccount()
  const failures = [
    [403, 'QUOTA_EXCEEDED'],
    [503, 'ZONE_RESOURCE_POOL_EXHAUSTED'],
  ]
  gcp.failure = (type) => (type === 'insert' ? failures.shift() : undefined)
  const line = 'warmup --provider gcp --spot --reuse dev --slug mine'
  expect(await cli(line)).toMatchObject({ status: 0, err: expect.stringContaining('fell back to an on-demand machine') })
  expect(await cli(line)).toMatchObject({ status: 0, err: expect.not.stringMatching(/fell back|differs/) })
  expect((await cli('status mine')).out).toContain('fell back')
  expect([...gcp.instances.values()].map(({ scheduling }) => scheduling.provisioningModel === 'SPOT')).toEqual([false])
  expect((await cli('backend update gcp --set spotFallback=false --json')).out).toMatch(/^(?!.*spotFallback).*us-central1-a/s)
})

it('gives one error for an exhausted quota, and leaves nothing', async () => {
  await setUp('direct', { zones: 'us-central1-a', types: 'e2-micro' })
  gcp.failure = (type) => (type === 'insert' ? [403, 'QUOTA_EXCEEDED'] : undefined)
  expect(await warmup()).toMatchObject({ status: 1, err: expect.stringMatching(/quota is exhausted.*no resources remain/) })
  expect([gcp.instances.size, gcp.disks.size, readdirSync(join(root, 'claims'))]).toEqual([0, 0, []])
})

it.each([
  ['brokered', '', false],
  ['brokered', ' --spot', true],
  ['direct', '', false],
  ['direct', ' --spot', true],
  ['direct', ' --keep', false],
])('a hold, a freeze and a retaining release of a %s%s machine say when it will be destroyed: %s', async (mode, flags, isLimited) => {
  await setUp(mode, { guardServiceAccount: guardAccount })
  expect(await warmup(flags)).toMatchObject({ status: 0, err: expect.not.stringContaining('not armed') })
  const [{ name, creationTimestamp, scheduling }] = gcp.instances.values()
  const end = Date.parse(creationTimestamp) + 1000 * Number(scheduling.maxRunDuration?.seconds)
  for (const line of [`hold add ${id} --reason test`, 'freeze --reason test', `stop ${id} --retain`]) {
    const { status, err } = await cli(line)
    const fails = Number(isLimited && line.startsWith('hold'))
    const at = new RegExp(`${name} and its disk will be destroyed at (\\S+Z)`).exec(err)?.[1]
    expect([line, status, at !== undefined, Math.floor((end - Date.parse(at)) / 3_600_000) === 0]).toEqual([
      line,
      fails,
      isLimited,
      isLimited,
    ])
  }
  expect(await cli(`hold add ${id} --reason short --for 10m`)).toMatchObject({ status: 0 })
})

it.each([
  ['', 'SPOT'],
  [' --on-demand', undefined],
])('a lease%s on a spot backend has the provisioning model %s', async (flags, model) => {
  await setUp('direct', { spot: true })
  await warmup(flags)
  expect([...gcp.instances.values()].map(({ scheduling }) => scheduling.provisioningModel)).toEqual([model])
})

it('sweeps, and reports a copy without deleting it', async () => {
  await setUp('brokered', { marginSeconds: 0 })
  await warmup()
  const [original] = gcp.instances.values()
  const copy = gcp.add('us-central1-b', { name: 'copy', labels: original.labels })
  await expect.poll(async () => (await cli('sweep --backend gcp')).out).toMatch(/copy|clone/)
  expect(await cli(`stop ${id}`)).toMatchObject({ status: 0 })
  expect([[...gcp.instances.keys()], gcp.disks.size]).toEqual([[copy.id], 0])
})

it.each([
  ['a watcher', '', {}, 'STOP'],
  ['a spot instance', ' --spot', {}, 'DELETE'],
  ['CI', '', { CI: 'true' }, 'DELETE'],
  ['autoCleanup off', '', { LEASEHOLD_AUTO_CLEANUP: 'off' }, 'DELETE'],
])('with %s, tells Google what to do with a direct instance at its fixed time', async (_, flags, variables, action) => {
  await setUp('direct')
  expect(await runHere(root, root, `warmup --provider gcp --id ${id}${flags}`.split(' '), variables)).toMatchObject({ status: 0 })
  const [instance] = gcp.instances.values()
  expect(instance.scheduling.instanceTerminationAction).toBe(action)
  const [verb, status, fate] =
    action === 'STOP' ? ['stops', 0, /the cloud stops \S+ at \S+Z\. Its disk stays/] : ['destroys', 1, /will be destroyed at/]
  expect(await cli(`extend ${id} --by 13h`)).toMatchObject({ status: 1, err: expect.stringContaining(`the cloud ${verb} its machine at`) })
  expect((await cli(`hold add ${id} --reason short --for 1h`)).err).not.toMatch(fate)
  expect(await cli(`hold add ${id} --reason long --for 3d`)).toMatchObject({ status, err: expect.stringMatching(fate) })
  expect((await cli('freeze --reason incident')).err).toMatch(fate)
  expect((await cli(`stop ${id} --retain`)).err).toMatch(fate)
})

it('names the loss of local SSDs in a hold', async () => {
  await setUp('direct', { types: 'c3-standard-4-lssd' })
  await warmup()
  expect(await cli(`hold add ${id} --reason wanted`)).toMatchObject({ status: 0, err: expect.stringContaining('local SSDs is lost') })
})

it('forecasts the stop of a direct instance without a guard, whose watcher then deletes it', async () => {
  await setUp('direct')
  await warmup()
  const { ends } = JSON.parse((await cli(`explain ${id} --json`)).out).forecast
  expect(ends).toContainEqual(expect.objectContaining({ condition: 'still-running', action: 'stop' }))
  for (const instance of gcp.instances.values()) instance.status = 'TERMINATED'
  using database = new DatabaseSync(join(root, 'direct/leasehold.db'))
  database.exec('update clock set offset_ms = offset_ms + 14 * 3600000')
  keepPunctual(root)
  await cli(`cleanup --watch gcp,${bootedAt()}`)
  expect([gcp.instances.size, gcp.disks.size]).toEqual([0, 0])
})

it.each([
  ['', 'stop', /Will be stopped/],
  [' --spot', 'delete', /Will be destroyed/],
])("forecasts Google's fixed time for a direct%s instance, however it is extended or kept", async (flags, action, text) => {
  await setUp('direct')
  await warmup(flags)
  const [at] = /\d{4}-\S+Z/.exec((await cli(`extend ${id} --by 20h`)).err)
  const forecastsIt = async () => {
    const { ends } = JSON.parse((await cli(`explain ${id} --json`)).out).forecast
    expect(ends).toContainEqual(expect.objectContaining({ condition: 'still-running', action, earliest: at }))
  }
  expect(await cli(`extend ${id} --by 6h`)).toMatchObject({ status: 0 })
  await forecastsIt()
  const [instance] = gcp.instances.values()
  instance.labels.donotdelete = 'true'
  await forecastsIt()
  await cli(`hold add ${id} --reason wanted`)
  const [{ machineEndsAt }] = JSON.parse((await cli('list --json')).out)
  expect(machineEndsAt).toBe(action === 'delete' ? at : null)
  await cli(`hold remove ${id}`)
  await cli(`stop ${id} --retain`)
  await forecastsIt()
  expect((await cli(`explain ${id}`)).out).toMatch(text)
})

it('forecasts no end for a direct instance that was created with --keep', async () => {
  await setUp('direct')
  await warmup(' --keep')
  expect(JSON.parse((await cli(`explain ${id} --json`)).out).forecast.ends).toEqual([])
})

it('leaves a held instance that Google has stopped, and deletes it once the hold is removed', async () => {
  await setUp('direct')
  await warmup()
  await cli(`hold add ${id} --reason wanted`)
  for (const instance of gcp.instances.values()) instance.status = 'TERMINATED'
  using database = new DatabaseSync(join(root, 'direct/leasehold.db'))
  const passAfter = async (hours) => {
    database.exec(`update clock set offset_ms = offset_ms + ${hours} * 3600000`)
    keepPunctual(root)
    await cli(`cleanup --watch gcp,${bootedAt()}`)
    return [gcp.instances.size, gcp.disks.size]
  }
  expect(await passAfter(14)).toEqual([1, 1])
  expect(await cli(`hold remove ${id}`)).toMatchObject({ status: 0 })
  expect(await passAfter(2)).toEqual([0, 0])
})

it('does not say that a retained instance runs once it has stopped', async () => {
  await setUp('direct')
  await warmup()
  await cli(`stop ${id} --retain`)
  for (const instance of gcp.instances.values()) instance.status = 'TERMINATED'
  const { out } = await cli(`status ${id}`)
  expect(out).toContain('has stopped')
  expect(out).not.toContain('keeps running')
  expect(out).toContain(`stays until "leasehold stop ${id}"`)
})

it('logs in to a retained instance at the address that it got when it was started again', async () => {
  const box = sandbox('none')
  onTestFinished(box.remove)
  const hosts = []
  const login = async ({ host }) => {
    hosts.push(host)
    return { why: 'the fake has no machine', retry: false }
  }
  const run = (words) => box.run(words, { door: async () => ({ login }), now: Date.now })
  await run(addBackend('gcp', gcp.settings))
  await run(['warmup', '--provider', 'gcp', '--id', id])
  await run(['stop', id, '--retain'])
  const [instance] = gcp.instances.values()
  instance.networkInterfaces[0].accessConfigs[0].natIP = '127.0.0.2'
  await run(['cp', `${id}:result`, box.root])
  expect(hosts).toEqual(['127.0.0.2'])
})
