/** The commands with provider `hetzner` on the fake. No server is entered. */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { addBackend } from '../support/guest/cloud.ts'
import { refusal } from '../support/hetzner/fake.ts'
import { isCreate, startHetzner } from '../support/hetzner/server.ts'
import { cliInProcess, skipDirectWaits } from './in-process.ts'

const id = 'lh_0123456789ab'
let root, cloud, fake, cli
beforeEach(async () => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-hetzner-cli-')))
  cloud = await startHetzner()
  fake = cloud.fake
  cli = cliInProcess(root, cloud.env)
})
afterEach(async () => {
  await killCoordinators()
  await cloud.stop()
  rmSync(root, { recursive: true })
})
const setUp = async (mode, settings = {}) => {
  if (mode === 'brokered') await startCoordinator({ data: root, port: await freePort(), env: cloud.env })
  else skipDirectWaits('client/removal.ts')
  expect(await cli(addBackend('hetzner', { ...cloud.settings, ...settings }))).toMatchObject({ status: 0 })
}
const warmup = (flags = '') => cli(`warmup --provider hetzner --id ${id}${flags}`)

it('changes nothing in doctor and a dry run, and needs no settings for a direct lease that cleanup ends', async () => {
  expect(await cli('doctor --provider hetzner')).toMatchObject({ status: 0, out: expect.stringContaining('cx23 is available'), err: '' })
  expect(await cli('cleanup --provider hetzner --dry-run')).toMatchObject({ status: 0 })
  expect(cloud.calls.filter(({ method }) => method !== 'GET')).toEqual([])
  const made = await warmup(' --type cax11 --region hel1')
  expect(made).toMatchObject({ status: 0, err: expect.stringMatching(/is deleted, with its files, when it expires/) })
  const [server] = fake.servers.values()
  expect([server.server_type.name, server.location.name]).toEqual(['cax11', 'hel1'])
  expect([(await cli('cleanup --provider hetzner')).status, fake.left()]).toEqual([0, [1, 1, 1]])
  Object.assign(server.labels, { expires_at: '1500000000' })
  expect((await cli('cleanup --provider hetzner --dry-run')).out).toMatch(/^delete lease=.*reason=expired/)
  expect(fake.left()).toEqual([1, 1, 1])
  expect([(await cli('cleanup --provider hetzner')).status, fake.left()]).toEqual([0, [0, 0, 0]])
})

it('deletes an expired server from a fresh machine with --adopt-expired, unless any read finds it renewed', async () => {
  await setUp('direct')
  await warmup()
  const [server] = fake.servers.values()
  const { expires_at: later } = server.labels
  let [renewAt, reads] = [0, 0]
  cloud.inject(({ method, path }) => {
    const isRead = method === 'GET' && path.startsWith('servers') && !cloud.calls.some((one) => one.method === 'DELETE')
    if (isRead && ++reads === renewAt) server.labels.expires_at = later
  })
  // Each round renews the server one read later, until a round deletes it.
  while (fake.servers.size > 0 && ++renewAt < 20) {
    const runner = cliInProcess(mkdtempSync(join(root, 'runner-')), cloud.env)
    await runner(addBackend('hetzner', cloud.settings))
    reads = 0
    server.labels.expires_at = '1500000000'
    await runner('cleanup --adopt-expired --wait-timeout 1m')
  }
  expect([server.labels.expires_at, fake.left()]).toEqual(['1500000000', [0, 0, 0]])
})

it('falls back over types and locations, also after a failed action, and keeps an IP whose auto_delete was turned off', async () => {
  await setUp('brokered')
  cloud.inject((call) => isCreate(call) && call.body.location === 'nbg1' && refusal(412, 'resource_unavailable'))
  fake.actionError = (command, { server_type }) =>
    command === 'create_server' && server_type.name === 'cx23' ? { code: 'resource_unavailable', message: 'no host' } : null
  expect(await warmup()).toMatchObject({ status: 0 })
  await expect.poll(fake.left).toEqual([1, 1, 1])
  expect([...fake.servers.values()]).toMatchObject([{ server_type: { name: 'cpx22' }, location: { name: 'fsn1' } }])
  for (const ip of fake.primary_ips.values()) ip.auto_delete = false
  expect(await cli(`stop ${id}`)).toMatchObject({ status: 7, err: expect.stringContaining('set not to be deleted') })
  await expect.poll(fake.left).toEqual([0, 1, 0])
})

it('gives one error for an exhausted limit, and leaves nothing', async () => {
  await setUp('direct', { region: 'nbg1', types: 'cx23' })
  cloud.inject((call) => isCreate(call) && refusal(403, 'resource_limit_exceeded', 'server limit reached'))
  expect(await warmup()).toMatchObject({ status: 1, err: expect.stringMatching(/limit is reached: server limit.*request an increase/) })
  expect(fake.left()).toEqual([0, 0, 0])
})

it('refuses a fleet, reports a copy without deleting it, and deletes a renamed server', async () => {
  await setUp('brokered', { marginSeconds: 0, visibilitySeconds: 0 })
  expect((await cli('fleet create ci --backend hetzner --size 1')).err).toContain('cannot have a fleet')
  await warmup()
  const [original] = fake.servers.values()
  const copy = fake.launch({ name: 'copy', labels: original.labels, public_net: { enable_ipv4: false, enable_ipv6: false } })
  await expect.poll(async () => (await cli('sweep --backend hetzner')).out).toMatch(/copy|clone/)
  original.name = 'renamed'
  expect(await cli(`stop ${id}`)).toMatchObject({ status: 0 })
  await expect.poll(fake.left).toEqual([1, 0, 0])
  expect([...fake.servers.keys()]).toEqual([copy.id])
})

it('deletes at once a server whose address outlives it for a few seconds', async () => {
  await setUp('direct')
  await warmup()
  Object.assign(fake, { hidesDeleting: true, actionMs: 8000 })
  expect([await cli(`stop ${id} --wait-timeout 1m`), fake.left()]).toMatchObject([{ status: 0 }, [0, 0, 0]])
})

it('says in doctor what the fallback for a sold-out type costs', async () => {
  fake.soldOut = ['cx23']
  expect((await cli('doctor --provider hetzner')).out).toMatch(/cx23 is not available.*cpx22.*3\.0 times as much/)
})

it.each([
  ['direct', '', ['cx23', 'cpx22'], 'ok'],
  ['brokered', '', ['cx23', 'cpx22'], 'ok'],
  ['direct', ' --type cx23', ['cx23'], 'failed'],
])('a %s backend test%s tries %j if the smallest type is sold out', async (mode, flags, types, result) => {
  await setUp(mode, { region: 'nbg1', types: 'cpx22' })
  fake.soldOut = ['cx23']
  // Without ssh in its PATH, the test fails to enter the server and deletes it.
  const { out, err } = await cliInProcess(root, { PATH: root })(`backend test hetzner --yes --json${flags}`)
  expect(cloud.calls.filter(isCreate).map(({ body }) => body.server_type)).toEqual(types)
  expect([JSON.parse(out).steps[0].result, err.includes('several times as much')]).toEqual([result, result === 'ok'])
  await expect.poll(fake.left).toEqual([0, 0, 0])
})

it.each([
  ['credentials', 'direct', refusal(401, 'unauthorized')],
  ['credentials', 'brokered', refusal(401, 'unauthorized')],
  ['permission', 'direct', refusal(403, 'token_readonly')],
])('names the class %s and the next step if a %s backend test cannot delete its server', async (failure, mode, answer) => {
  if (mode === 'brokered') await setUp(mode)
  else await cli(addBackend('hetzner', cloud.settings))
  skipDirectWaits('backend-test/wait.ts')
  let state = 'sound'
  cloud.inject(({ method }) => {
    if (method === 'DELETE' && state === 'sound') state = 'refusing'
    return state === 'refusing' && (method === 'DELETE' || failure === 'credentials') ? answer : undefined
  })
  const { out } = await cliInProcess(root, { PATH: root })('backend test hetzner --yes --json')
  const deleted = JSON.parse(out).steps.find(({ step }) => step === 'delete')
  expect(deleted).toMatchObject({ result: 'failed', failure })
  expect(deleted.detail.includes('token_readonly')).toBe(failure === 'permission')
  state = 'fixed'
  const [, remedy] = /delete it with "leasehold (stop \w+)/.exec(deleted.detail)
  expect([await cli(remedy), fake.left()]).toMatchObject([{ status: 0 }, [0, 0, 0]])
})

it.each([
  [2, 0],
  [99, 7],
])('a direct stop of a server that is locked for %i calls exits %i', async (lockedCalls, status) => {
  await setUp('direct')
  await warmup()
  const deletes = () => cloud.calls.filter(({ method, path }) => method === 'DELETE' && path.startsWith('servers')).length
  cloud.inject(({ method }) => method === 'DELETE' && deletes() < lockedCalls && refusal(423, 'locked'))
  expect(await cli(`stop ${id}`)).toMatchObject({ status })
  expect([deletes(), fake.servers.size]).toEqual(status === 0 ? [3, 0] : [14, 1])
})

it.each(['--no-wait', '--wait-timeout 5s'])('a direct stop %s of a locked server fails, because nothing may retry it', async (flags) => {
  await setUp('direct')
  await warmup()
  cloud.inject(({ method }) => method === 'DELETE' && refusal(423, 'locked'))
  expect(await cli(`stop ${id} ${flags}`)).toMatchObject({ status: 7, err: expect.stringContaining('asked to retry later') })
})

it('retries a locked server also after an earlier stop has failed', async () => {
  await setUp('direct')
  await warmup()
  const answers = [refusal(403, 'forbidden'), refusal(423, 'locked')]
  cloud.inject(({ method }) => method === 'DELETE' && answers.shift())
  expect([(await cli(`stop ${id}`)).status, (await cli(`stop ${id}`)).status]).toEqual([7, 0])
})

it('says when a create falls back to a dearer type, also while the lack is remembered', async () => {
  await setUp('direct')
  const fellBack = async (flags) => /got the type cpx22, because cx23 was not available/.test((await cli(`warmup ${flags}`)).err)
  expect(await fellBack('--provider hetzner')).toBe(false)
  fake.soldOut.push('cx23')
  expect([await fellBack('--provider hetzner'), await fellBack('--provider hetzner')]).toEqual([true, true])
  expect(await fellBack('--provider hetzner --type cpx22')).toBe(false)
})
