/** A new subscription: its older sizes are closed, and no resource provider is registered. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { context } from '../../../src/plugin/conformance/request.ts'
import { azureDirect, azureEngine, azureWorld } from './support.ts'

const older = ['Standard_D2s_v5', 'Standard_D2as_v5', 'Standard_D2s_v4']
const newer = ['Standard_D2s_v6', 'Standard_D2as_v6', 'Standard_D2as_v7']
const withoutNvme = { image: 'Canonical:UbuntuServer:18_04-lts-gen2:latest' }
const tried = (w) => w.calls.flatMap(({ body }) => body?.properties?.hardwareProfile?.vmSize ?? [])
const hideSizes = (w) => w.refuse(/\/skus$/, 403, 'AuthorizationFailed')
const check = async (w, name, config = w.config) =>
  (await w.provider.doctor(config, context())).find((one) => one.name === `azure: ${name}`)

it.each([
  ['its older sizes are closed', { restricted: older }, 'Standard_D2s_v6'],
  ['a family has no quota', { quotas: { standardDSv5Family: 0 } }, 'Standard_D2as_v5'],
  ['every default size is closed', { restricted: [...older, ...newer] }, 'Standard_D2als_v7'],
  ['the image may lack NVMe support', { restricted: older.slice(0, 2) }, 'Standard_D2s_v4', withoutNvme],
  [
    'a size is closed in its zone',
    { closedZones: { Standard_D2s_v5: ['1'], Standard_D2as_v5: ['2'] } },
    'Standard_D2as_v5',
    { zones: ['1'] },
  ],
  ['nothing is closed', {}, 'Standard_D2s_v5'],
])('starts with a size that the subscription may use if %s', async (_, limits, size, settings = {}) => {
  const w = await azureWorld(settings)
  Object.assign(w.fake, limits)
  const config = await w.provider.completeConfig(w.config, context())
  await w.make({ config })
  expect([tried(w), (await check(w, 'quota', config)).level]).toEqual([[size], 'ok'])
  expect(w.provider.keptSettings(config)).toEqual({ types: config.types })
})

it('tries the next size after one that cannot boot the image', async () => {
  const types = ['Standard_D2s_v6', 'Standard_D2s_v4']
  const w = await azureEngine({ ...withoutNvme, types })
  expect([(await w.lease()).state, tried(w)]).toEqual(['active', types])
})

it('keeps the sizes that the user chose, and doctor names some that would work', async () => {
  const w = await azureWorld({ types: older.join() })
  w.fake.restricted = older
  expect((await w.provider.completeConfig(w.config, context())).types).toEqual(older)
  expect(await check(w, 'quota')).toMatchObject({ level: 'error', remedy: expect.stringContaining(`--set types=${newer.join()}`) })
  expect(w.provider.keptSettings({ types: newer })).toEqual({})
})

it('falls back to a newer size if the sizes cannot be read, and a direct stop waits for the NICs of the refused ones', async () => {
  const w = await azureWorld()
  Object.assign(w.fake, { restricted: older, nicReservedMs: 180_000 })
  hideSizes(w)
  const cli = await azureDirect(w)
  expect(await cli('warmup --backend azure --slug box')).toMatchObject({ status: 0 })
  expect(tried(w)).toEqual(['Standard_D2s_v5', 'Standard_D2as_v5', 'Standard_D2s_v6'])
  const { status, err } = await cli('stop box')
  expect([status, err, w.leftovers()]).toEqual([0, '', []])
})

it('lets doctor list its own permissions under the full role', async () => {
  const w = await azureWorld()
  const { Actions } = w.provider.policy(w.config)[1].document
  w.fake.permissions = [{ actions: Actions }]
  if (!Actions.includes('Microsoft.Authorization/permissions/read')) w.refuse(/\/permissions$/, 403, 'AuthorizationFailed')
  expect((await check(w, 'permissions on leasehold-leases')).level).toBe('ok')
})

it('is told by the guide to register each resource provider that doctor checks', async () => {
  const w = await azureWorld()
  w.fake.unregistered = ['Microsoft.Compute', 'Microsoft.Network']
  const guide = readFileSync(join(import.meta.dirname, '../../../docs/guide/azure.md'), 'utf8')
  for (const namespace of w.fake.unregistered) expect(guide).toContain(/"(.*)"/.exec((await check(w, namespace)).remedy)[1])
})
