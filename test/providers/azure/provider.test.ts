import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { guestOf } from '../../../src/providers/azure/guest.ts'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context, rearming } from '../../../src/plugin/conformance/request.ts'
import { subscription } from '../../support/azure/fake.ts'
import { azureWorld, group, sshPublicKey } from './support.ts'

const identity = `${group}/providers/Microsoft.ManagedIdentity/userAssignedIdentities/backstop`

describe('settings', () => {
  it.each([
    [{ endpoint: 'http://example.com' }, /endpoint must be an https URL/],
    [{ clientSecret: 'x' }, /Credentials are never stored/],
    [{ regions: 'East US' }, /region name such as/],
    [
      { regions: 'eastus,westeurope', subnets: `${group}/providers/Microsoft.Network/virtualNetworks/a/subnets/b` },
      /no entry for region westeurope/,
    ],
    [{ regions: 'mars' }, /region mars does not exist.*list-locations/],
    [{ subscription: subscription.replace('1', '9') }, /SubscriptionNotFound.*az account list/],
  ])('refuses %j', async (settings, message) => {
    const { provider, config } = await azureWorld()
    await expect(provider.completeConfig({ ...config, ...settings }, context())).rejects.toThrow(message)
  })

  it.each([{ 'a/b': '1' }, { Windows: '1' }, { team: '1', Team: '2' }])('refuses the labels %j', async (labels) => {
    const { provider } = await azureWorld()
    expect([provider.labelProblem(labels), provider.labelProblem({ team: '1' })]).toEqual([expect.stringContaining('Azure'), null])
  })
})

describe('reads', () => {
  it.each([
    ['an error page', { status: 404, body: '<html>Not found</html>' }],
    ['a not-found of something else', { status: 404, body: { error: { code: 'NotFound', message: 'No route.' } } }],
    ['an empty answer', { status: 200 }],
    ['a redirect', { status: 302, headers: { location: '/elsewhere' } }],
    ['throttling', { status: 429, body: { error: { code: 'TooManyRequests' } } }],
  ])('take %s as no proof, and are sent once', async (_, answer) => {
    const w = await azureWorld()
    const vm = await w.make()
    w.calls.length = 0
    w.inject(() => answer)
    expect([(await w.provider.read(vm, w.config, context())).kind, w.calls.length]).toEqual(['unknown', 1])
    expect((await listAll(w.provider, w.config)).coverage.map(({ state }) => state.kind)).toEqual(Array(4).fill('partial'))
  })

  it('take another immutable id, but not another region, as proof that the original is gone', async () => {
    const w = await azureWorld()
    const vm = await w.make()
    const read = (change) => w.provider.read({ ...vm, ...change }, w.config, context())
    expect(await read({ immutableId: 'earlier' })).toMatchObject({ kind: 'replaced', isOriginalGone: true })
    expect(await read({ location: 'westeurope' })).toMatchObject({ kind: 'replaced', isOriginalGone: false })
  })

  it('follow no link to another endpoint or subscription, and no cycle', async () => {
    const [w, elsewhere] = [await azureWorld(), await azureWorld()]
    const vm = await w.make()
    const links = [elsewhere.url + group, `${w.url}/subscriptions/another/next`, `${w.url}${group}/next`]
    for (const [index, nextLink] of links.entries()) {
      const restore = w.inject(() => ({ status: 200, body: { value: [], nextLink } }))
      const [{ state }] = (await listAll(w.provider, w.config)).coverage
      expect(state.why).toMatch(index === 2 ? /repeated/ : /not followed/)
      restore()
    }
    expect((await w.provider.poll(vm, links[0], w.config, context())).kind).toBe('unknown')
    expect([elsewhere.calls, w.calls.filter(({ path }) => path.includes('another'))]).toEqual([[], []])
  })

  it('list all regions with one request per page', async () => {
    const w = await azureWorld({ regions: 'eastus,westeurope' })
    for (const location of ['eastus', 'westeurope', 'westeurope']) await w.make({ location })
    Object.assign(w.fake, { pageSize: 2 })
    w.calls.length = 0
    const { resources, coverage } = await listAll(w.provider, w.config, context().signal, w.config.regions)
    expect([resources.length, coverage.length, w.calls.length]).toEqual([12, 8, 8])
  })
})

it.each([
  ['has the tags of another owner', (disk) => (disk.tags = { leasehold_ref: 'another' })],
  ['is not the disk that was created', (disk) => delete disk.managedBy],
])('does not tag a disk that %s', async (message, change) => {
  const w = await azureWorld()
  w.fake.disksInheritTags = false
  w.inject(({ path }) => void (path.endsWith('-osdisk') && change(w.fake.resources.get(path.toLowerCase()))))
  expect(await w.provider.create(w.request(), context())).toMatchObject({ kind: 'uncertain', message: expect.stringContaining(message) })
  expect(w.calls.filter(({ method }) => method === 'PATCH')).toEqual([])
})

it('restores the SSH rule and applies changed sshCidrs, but not to an isolated VM', async () => {
  const w = await azureWorld()
  const vm = await w.make()
  const nic = w.fake.named(`${vm.nativeId}-nic`)
  const rules = () => w.fake.resources.get(nic.properties.networkSecurityGroup.id.toLowerCase()).properties.securityRules
  const refresh = async (changes = {}) => (await w.provider.refreshAccess(vm, { ...w.config, ...changes }, context())).warning
  const allowed = () => rules().find(({ name }) => name === 'ssh').properties.sourceAddressPrefixes
  rules().shift()
  expect([await refresh(), allowed()]).toEqual([null, ['0.0.0.0/0']])
  expect([await refresh({ sshCidrs: ['203.0.113.0/24'] }), allowed()]).toEqual([null, ['203.0.113.0/24']])
  delete nic.properties.networkSecurityGroup
  expect([await refresh(), nic.properties.networkSecurityGroup]).toEqual([expect.stringContaining('may be blocked'), undefined])
  w.fake.named(vm.nativeId).power = 'deallocated'
  expect(await refresh()).toContain('the VM is deallocated')
})

describe('the guest', () => {
  const run = async (script) => (await promisify(execFile)('sh', ['-ec', `systemctl() { echo "$1"; }\n${script}`])).stdout

  it('reads its id and its tags, among them a granted key, and no value poses as a tag', async () => {
    const w = await azureWorld()
    const vm = await w.make({ labels: { note: 'a;keep:true\nkeep=true' } })
    await w.provider.grant(vm, sshPublicKey, w.config, context())
    w.guestVm = w.fake.named(vm.nativeId)
    const { readTags, readId } = guestOf(w.config)
    const lines = (await run(readTags)).split('\n')
    expect(lines).toEqual(expect.arrayContaining([`leasehold_machine=${(await run(readId)).trim()}`, `leasehold_key_00=${sshPublicKey}`]))
    expect(lines).not.toContain('keep=true')
    w.guestVm = undefined
    await expect(run(readTags)).rejects.toThrow(/400/)
  })

  it.each([
    ['deallocates itself with an identity', identity, false, ['', 'deallocated']],
    ['powers off if that is denied', identity, true, ['poweroff\n', 'running']],
    ['powers off without an identity', null, false, ['poweroff\n', 'running']],
  ])('%s', async (_, backstopIdentity, denied, expected) => {
    const w = await azureWorld({ backstopIdentity })
    w.guestVm = w.fake.named((await w.make()).nativeId)
    if (denied) w.refuse(/deallocate$/, 403, 'AuthorizationFailed')
    expect([await run(guestOf(w.config).selfDelete), w.guestVm.power]).toEqual(expected)
  })
})

describe('roles', () => {
  const verbs = { GET: 'read', PUT: 'write', PATCH: 'write', DELETE: 'delete' }
  const actionOf = ({ method, path }) => {
    const [namespace, type, , child] = path.split('/providers/').at(-1).split('/')
    const resource = path.includes('/providers/') ? [namespace, type, child] : ['Microsoft.Resources/subscriptions/resourceGroups']
    return [...resource, verbs[method]].filter(Boolean).join('/')
  }

  it('allow every request of a lease, and only reads in report mode', async () => {
    const w = await azureWorld()
    const [report, full] = w.provider.policy(w.config).map(({ document }) => document.Actions)
    await listAll(w.provider, w.config)
    expect(w.calls.map(actionOf).filter((action) => !report.includes(action))).toEqual([])
    expect(report.filter((action) => !action.endsWith('/read'))).toEqual([])
    await w.provider.rearm(await w.make(), 60, w.config, rearming())
    for (const { resource } of (await listAll(w.provider, w.config)).resources) await w.provider.remove(resource, w.config, context())
    expect([w.deletes().length, w.calls.map(actionOf).filter((action) => !full.includes(action))]).toEqual([4, []])
  })

  it('are checked by doctor with reads alone', async () => {
    const w = await azureWorld({ backstopIdentity: identity, sshCidrs: '203.0.113.0/24' })
    const problems = async () =>
      (await w.provider.doctor(w.config, context())).filter(({ level }) => level !== 'ok').map(({ message }) => message)
    w.fake.permissions = [{ actions: w.provider.policy(w.config)[1].document.Actions }]
    expect(await problems()).toEqual([])
    w.fake.permissions = [{ actions: ['*'], notActions: ['microsoft.compute/*/delete'] }]
    expect(await problems()).toEqual(['missing permissions: Microsoft.Compute/virtualMachines/delete, Microsoft.Compute/disks/delete'])
    expect(w.calls.filter(({ method }) => method !== 'GET')).toEqual([])
  })
})
