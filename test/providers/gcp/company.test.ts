/** What a company project adds: a proxy, organization policies, quotas and required labels. */
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { expect, it, onTestFinished, vi } from 'vitest'
import { context, deleteFully } from '../../../src/plugin/conformance/request.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'
import { refusal } from '../../support/gcp/compute.ts'
import { isInsert, userDataOf } from '../../support/gcp/server.ts'
import { testWorld } from './support.ts'

const problems = async ({ provider, config }, changes = {}) =>
  (await provider.doctor({ ...config, ...changes }, context()))
    .filter(({ level, name }) => level !== 'ok' && name !== 'gcp: ssh')
    .map(({ level, message, remedy }) => `${level}: ${message}; ${remedy}`)

it('signs in, and creates and deletes a box, through a proxy', async () => {
  const { gcp, provider, config: direct, make } = await testWorld()
  const { named, tunnels } = await useForwardProxy()
  const file = gcp.env.GOOGLE_APPLICATION_CREDENTIALS
  writeFileSync(file, named(readFileSync(file, 'utf8'), 'token.test'))
  const config = { ...direct, endpoint: named(gcp.url) }
  await deleteFully({ provider, config }, (await make({ config })).resource)
  expect([gcp.created, gcp.instances.size, new Set(tunnels)]).toEqual([1, 0, new Set([`token.test:${gcp.port}`, `cloud.test:${gcp.port}`])])
})

it('asks the metadata server for a token without the proxy', async () => {
  const { provider, config } = await testWorld()
  const { tunnels } = await useForwardProxy()
  const token = JSON.stringify({ access_token: 'dummy-token', expires_in: 3600 })
  const server = createServer((_, response) => response.writeHead(200, { 'metadata-flavor': 'Google' }).end(token)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  const { gcpMetadata } = await import('google-auth-library')
  await provider.scope({ ...config, pageSize: 9 }, context())
  tunnels.length = 0
  vi.stubEnv('GCE_METADATA_HOST', `127.0.0.1:${server.address().port}`)
  expect([await gcpMetadata.instance('service-accounts/default/token'), tunnels]).toEqual([JSON.parse(token), []])
})

it.each([
  ['requireOsLogin', { osLogin: 'inherit' }, 'osLogin to inherit'],
  ['requireShieldedVm', { shieldedVm: true }, 'shieldedVm to true'],
  ['vmExternalIpAccess', { privateAddress: true }, 'privateAddress to true'],
])('names the setting that meets %s, in doctor and in the refusal', async (constraint, settings, advice) => {
  const w = await testWorld()
  w.gcp.constraints.add(constraint)
  expect(await w.provider.create(w.request(), context())).toEqual({
    kind: 'rejected',
    code: expect.any(String),
    message: expect.stringContaining(advice),
  })
  expect([await problems(w), await problems(w, settings)]).toEqual([[expect.stringContaining(advice)], []])
  await w.make({ config: { ...w.config, ...settings } })
})

it('doctor finds a missing network or subnet and exhausted quotas, and passes a role that cannot read them', async () => {
  const w = await testWorld()
  expect(await problems(w, { subnet: 'ci' })).toEqual([expect.stringMatching(/^error: .*subnetworks\/ci does not exist/)])
  w.gcp.quotas.N2D_CPUS = 0
  expect(await problems(w)).toEqual([expect.stringMatching(/^warning: .*N2D_CPUS has 0 of 0/)])
  w.gcp.quotas.IN_USE_ADDRESSES = 0
  w.gcp.networks.clear()
  expect(await problems(w)).toEqual([
    expect.stringMatching(/^error: .*networks\/default does not exist/),
    expect.stringMatching(/^error: .*IN_USE_ADDRESSES/),
  ])
  const role = w.provider.policy(w.config)[1].document.includedPermissions
  w.gcp.permissions = [...role, 'iam.serviceAccounts.actAs']
  expect(await problems(w)).toHaveLength(2)
  w.gcp.permissions = w.gcp.permissions.filter((name) => !/orgpolicy|(regions|networks)\.get/.test(name))
  expect(await problems(w)).toEqual([])
})

it.each([
  ['e2-medium', 'pd-balanced', undefined],
  ['n4-standard-2', 'hyperdisk-balanced', undefined],
  ['g2-standard-4', 'pd-balanced', 'TERMINATE'],
])('creates %s with a %s disk', async (type, disk, onHostMaintenance) => {
  const { gcp, make } = await testWorld()
  await make({ machine: { type } })
  const { disks, scheduling } = gcp.calls.find(isInsert).body
  expect([disks[0].initializeParams.diskType.split('/').at(-1), scheduling.onHostMaintenance]).toEqual([disk, onHostMaintenance])
})

it.each(['cfg', 'cfg.template'])("keeps Google's guest agent from replacing the host key, in instance_configs.%s", async (suffix) => {
  const { instance } = await (await testWorld()).make()
  const content = expect.stringContaining('[InstanceSetup]\nset_host_keys = false\n')
  expect(JSON.parse(userDataOf(instance).replace('#cloud-config', '')).write_files).toContainEqual({
    path: `/etc/default/instance_configs.${suffix}`,
    content,
    append: true,
  })
})

it('retries a failed read, and a change only after a rejected token', async () => {
  const { gcp, provider, request, make } = await testWorld()
  const failOnce = (matches, status) => {
    const restore = gcp.inject((call) => matches(call) && (restore(), refusal(status, 'backendError', 'Try again.')))
  }
  failOnce(({ method }) => method === 'GET', 503)
  failOnce(isInsert, 401)
  await make()
  failOnce(isInsert, 503)
  expect((await provider.create(request(), context())).kind).toBe('uncertain')
})

it('can be installed beside any version of google-auth-library', async () => {
  const { peerDependencies } = (await import('../../../package.json', { with: { type: 'json' } })).default
  expect(peerDependencies['google-auth-library']).toBe('*')
})
