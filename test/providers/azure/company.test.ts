/** What a company subscription adds: a proxy, Azure Policy, quotas, narrow roles and other kinds of credentials. */
import { execFile, execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { context } from '../../../src/plugin/conformance/request.ts'
import { subscription } from '../../support/azure/fake.ts'
import { accessToken } from '../../support/azure/server.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'
import { azureEngine, azureWorld, group } from './support.ts'

const problems = async (w, changes = {}) =>
  (await w.provider.doctor({ ...w.config, ...changes }, context()))
    .filter(({ level, name }) => level !== 'ok' && !/backstop|ssh/.test(name))
    .map(({ level, message }) => `${level}: ${message}`)
const sizes = (w) => w.calls.flatMap(({ body }) => body?.properties?.hardwareProfile?.vmSize ?? [])

it('meets a required tag on every resource, also on the shared ones', async () => {
  const w = await azureWorld()
  w.fake.requiredTag = 'Cost Center'
  w.fake.groups.clear()
  const refused = await w.provider.create(w.request(), context())
  expect(refused).toMatchObject({ kind: 'rejected', message: expect.stringMatching(/Require a tag.*backend's tags/) })
  await w.make({ config: { ...w.config, tags: { 'Cost Center': '42' } } })
  expect([...w.fake.resources.values()].map(({ tags }) => tags['Cost Center'])).toEqual(Array(6).fill('42'))
})

it('sends the purchase plan with its marketplace image, and with no other', async () => {
  const w = await azureWorld()
  const create = (image, plan) => w.provider.create(w.request({ machine: { image }, config: { ...w.config, plan } }), context())
  expect((await create('vendor:linux:pro:latest')).message).toContain("backend's plan")
  for (const image of ['vendor:linux:pro:latest', 'ubuntu-24.04']) expect((await create(image, 'vendor:linux:pro')).kind).toBe('created')
})

it.each([
  ['AllocationFailed', 'active', ['Standard_D2s_v5', 'Standard_D2as_v5']],
  ['VMMarketplaceInvalidInput', 'failed', ['Standard_D2s_v5']],
])('classifies %s from the instance view if the operation cannot be read', async (code, state, tried) => {
  const w = await azureEngine()
  w.refuse(/\/operations\//, 403, 'AuthorizationFailed')
  w.fake.allocationError = () => (sizes(w).length === 1 ? { code, message: 'The details.' } : undefined)
  expect([(await w.lease()).state, sizes(w)]).toEqual([state, tried])
  expect(w.provider.policy(w.config)[1].document.Actions).toContain('Microsoft.Compute/locations/operations/read')
})

it('does not blame the role for a deny assignment', async () => {
  const w = await azureWorld()
  w.refuse(/^PUT/, 403, 'DenyAssignmentAuthorizationFailed', "The access is denied because of the deny assignment with name 'stack'.")
  expect((await w.provider.create(w.request(), context())).message).toMatch(
    /deny assignment with name 'stack'. Assigning a role will not help/,
  )
})

it('retries a failed read, and a change only after a rejected token', async () => {
  const w = await azureWorld()
  const once = (pattern, status, code) => {
    const restore = w.inject(({ line }) => pattern.test(line) && (restore(), { status, body: { error: { code } } }))
  }
  once(/^GET/, 503, 'ServiceUnavailable')
  once(/^PUT/, 401, 'ExpiredAuthenticationToken')
  await w.make()
  once(/^PUT/, 503, 'ServiceUnavailable')
  expect((await w.provider.create(w.request(), context())).kind).toBe('uncertain')
})

describe('doctor', () => {
  it('finds missing quota, restricted sizes, an unregistered provider and a missing subnet', async () => {
    const w = await azureWorld({ types: 'Standard_D2s_v5,Standard_D2as_v5,Standard_D2s_v4' })
    expect(await problems(w)).toEqual([])
    Object.assign(w.fake, { quotas: { standardDSv5Family: 0 }, restricted: ['Standard_D2as_v5'] })
    expect(await problems(w)).toEqual([expect.stringMatching(/^warning: .*standardDSv5Family has 0 of 0.*NotAvailableForSubscription/)])
    Object.assign(w.fake, { quotas: { cores: 1 }, unregistered: ['Microsoft.Network'] })
    expect(await problems(w, { subnets: `${group}/providers/Microsoft.Network/virtualNetworks/a/subnets/b` })).toEqual([
      expect.stringMatching(/^error: .*Microsoft.Network is not registered/),
      expect.stringMatching(/^error: .*cores has 1 of 1/),
      expect.stringMatching(/^error: .*subnets\/b does not exist/),
    ])
  })

  it('passes, and a backend can be added, with a role that cannot read the subscription', async () => {
    const w = await azureWorld()
    w.refuse(/^(?!.*resourceGroups)/, 403, 'AuthorizationFailed')
    expect([await problems(w), (await w.provider.completeConfig(w.config, context())).subscription]).toEqual([[], subscription])
  })
})

/** A process of its own, because Node.js reads NODE_EXTRA_CA_CERTS only at startup. */
it('signs in with each kind of credential, and creates and deletes a box, through a proxy with a private CA', async () => {
  const w = await azureWorld({}, { tls: true })
  const proxy = await useForwardProxy()
  const file = (name) => join(dirname(w.cert), name)
  writeFileSync(file('jwt'), 'dummy-assertion')
  writeFileSync(
    file('pem'),
    execFileSync('openssl', 'req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=t'.split(' '), { stdio: 'pipe' }),
  )
  const token = JSON.stringify({ accessToken, expires_on: 4e9 })
  writeFileSync(file('az'), `#!/bin/sh\ncase "$*" in *'--subscription ${subscription}'*) echo '${token}' ;; esac\n`, { mode: 0o755 })
  const sources = [
    { AZURE_FEDERATED_TOKEN_FILE: file('jwt') },
    { AZURE_CLIENT_CERTIFICATE_PATH: file('pem') },
    { IDENTITY_ENDPOINT: `${w.url}/managed-identity`, IDENTITY_HEADER: 'dummy' },
    {},
  ]
  const source = join(import.meta.dirname, '../../../src')
  const script = `
    const { createAzureProvider } = await import('${source}/providers/azure/index.ts')
    const { context, createRequest, created, deleteFully } = await import('${source}/plugin/conformance/request.ts')
    const config = ${JSON.stringify({ ...w.config, endpoint: proxy.named(w.tlsUrl) })}
    for (const variables of ${JSON.stringify(sources)}) {
      Object.assign(process.env, variables)
      const provider = createAzureProvider()
      await deleteFully({ provider, config }, created(await provider.create(createRequest(provider, config), context())))
      console.log((await provider.doctor(config, context()))[0].message.split(' ').at(-1))
      for (const name in variables) delete process.env[name]
    }`
  const own = { AZURE_CLIENT_SECRET: '', AZURE_AUTHORITY_HOST: proxy.named(w.tlsUrl), PATH: dirname(w.cert) }
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], {
    env: { ...w.env, ...proxy.env, ...own },
  })
  expect(stdout.trim().split('\n')).toEqual(['environment', 'environment', 'managed-identity', 'cli'])
  expect([new Set(w.deletes()).size, new Set(proxy.tunnels)]).toEqual([4, new Set([new URL(own.AZURE_AUTHORITY_HOST).host])])
})
