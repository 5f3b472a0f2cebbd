/** The real executable and sign-in library. Every source of credentials is on loopback. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { subscription } from '../support/azure/fake.ts'
import { accessToken, startAzure } from '../support/azure/server.ts'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { addBackend } from '../support/guest/cloud.ts'
import { boxAt } from './boxes/box.ts'

const open = async () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-azure-cli-')))
  const azure = await startAzure({ tls: true })
  onTestFinished(async () => {
    await killCoordinators()
    await azure.stop()
    rmSync(root, { recursive: true })
  })
  /** @param az the body of a script that stands in for the `az` CLI */
  const add = (env, az = 'exit 1') => {
    writeFileSync(join(root, 'az'), `#!/bin/sh\n${az}\n`, { mode: 0o755 })
    const box = boxAt(root, null, { ...azure.env, LEASEHOLD_DATA: root, PATH: `${root}:${process.env.PATH}`, ...env })
    return box.cli([...addBackend('azure', azure.settings), '--json'])
  }
  return { root, azure, add }
}
const noPrincipal = { AZURE_CLIENT_SECRET: '', AZURE_CLIENT_ID: '', AZURE_SUBSCRIPTION_ID: '' }

it.each([
  ['a service principal', () => ({})],
  ['a managed identity', ({ url }) => ({ ...noPrincipal, IDENTITY_ENDPOINT: `${url}/managed-identity`, IDENTITY_HEADER: 'dummy' })],
  ['az login', () => ({ ...noPrincipal, IDENTITY_ENDPOINT: '' }), `echo '{"accessToken":"${accessToken}","expires_on":4000000000}'`],
])('adds a backend with %s, and stores the subscription and the policy "stop"', async (_, env, az) => {
  const { azure, add } = await open()
  const { status, out, err } = await add(env(azure), az)
  expect({ status, err }).toMatchObject({ status: 0 })
  expect(JSON.parse(out).config).toMatchObject({ subscription, onMissingMember: 'stop' })
  expect(out).not.toContain('dummy')
})

it.each([
  ['a wrong secret', { AZURE_CLIENT_SECRET: 'canary-secret' }, /Invalid client secret/],
  ['a missing tenant', { AZURE_TENANT_ID: '' }, /AZURE_TENANT_ID is not set/],
  ['no credentials', { ...noPrincipal, IDENTITY_ENDPOINT: '' }, /no usable Azure credentials/],
])('explains %s', async (_, env, cause) => {
  const { status, out, err } = await (await open()).add(env, 'echo "Please run az login" >&2; exit 1')
  expect([status === 0, out + err]).toEqual([false, expect.stringMatching(cause)])
  expect([(out + err).includes('credential to managed-identity'), (out + err).includes('canary-secret')]).toEqual([true, false])
})

it.each([
  [{}, 200, { enabled: true, mode: 'report', intervalSeconds: 3600, graceSeconds: 900, regions: ['eastus'] }],
  [{ DELETE: '1', INTERVAL_SECONDS: '600', GRACE_SECONDS: '60' }, 200, { mode: 'delete', intervalSeconds: 600, graceSeconds: 60 }],
  [{ ENABLED: '0' }, 409, { enabled: false }],
])('serves the orphan sweep with %j', async (variables, status, config) => {
  const { root, azure } = await open()
  azure.fake.groups.add('leasehold-leases')
  const env = Object.fromEntries(Object.entries(variables).map(([name, value]) => [`LEASEHOLD_AZURE_ORPHAN_SWEEP_${name}`, value]))
  const coordinator = await startCoordinator({ data: root, port: await freePort(), env: { ...azure.env, ...env } })
  const call = (method, path, body) => request(coordinator, coordinator.token(), method, path, body)
  await call('POST', '/v1/backends', { name: 'az', provider: 'azure', config: azure.settings })
  expect((await call('POST', '/v1/admin/azure-orphan-sweep')).status).toBe(status)
  const lastRun = status === 200 ? { outcome: 'clean' } : null
  expect((await call('GET', '/v1/admin/azure-orphan-sweep')).body).toMatchObject({ config, lastRun })
})

it('reports a network failure of az as an outage, and not as bad credentials', async () => {
  const az = `echo "ERROR: HTTPSConnectionPool(host='sign-in.example.test', port=443): Max retries exceeded" >&2; exit 1`
  const { out, err } = await (await open()).add({ ...noPrincipal, IDENTITY_ENDPOINT: '' }, az)
  expect(out + err).toContain('the sign-in service of Azure is unavailable')
  expect(out + err).not.toContain('no usable')
})
