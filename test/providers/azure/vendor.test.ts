/** The adapter against Microsoft's request schemas and recorded answers of the real service, which are not part of this repository. */
import { Ajv } from 'ajv'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { context } from '../../../src/plugin/conformance/request.ts'
import { subscription } from '../../support/azure/fake.ts'
import { vendorPath } from '../../support/vendor.ts'
import { azureWorld } from './support.ts'

const vendor = vendorPath('azure')
const text = (...path) => readFileSync(join(vendor, ...path), 'utf8')

/** The schemas accept unknown properties, which would hide a misspelt one. Their list of VM sizes ends at v3. */
const closed = (_key, value) => (value?.type === 'object' && value.properties ? { additionalProperties: false, ...value } : value)

describe.skipIf(!existsSync(vendor))('with LEASEHOLD_TEST_VENDOR (skipped where it is missing)', () => {
  it.each([{}, { spot: true, zones: '1', privateAddress: true }, { ephemeralDisk: true }])(
    'sends valid requests with %j',
    async (settings) => {
      const w = await azureWorld({ types: 'Standard_D2s_v3', ...settings })
      await w.make()
      const puts = w.calls.filter(({ method }) => method === 'PUT')
      expect(puts.length).toBeGreaterThan(3)
      for (const { path, version, body } of puts) {
        const file = `${path.split('/').at(-2)}-${version}.json`
        expect(readdirSync(join(vendor, 'schemas'))).toContain(file)
        const validate = new Ajv({ strict: false, validateFormats: false }).compile(JSON.parse(text('schemas', file), closed))
        expect([file, validate(body), validate.errors]).toEqual([file, true, null])
        expect(validate({ ...body, properties: { misspelt: 1 } })).toBe(false)
      }
    },
  )

  /** Serves a recording in order, with its resource renamed to `name` and its addresses on loopback. */
  const replay = async (file, recordedName, name) => {
    const w = await azureWorld()
    const local = text('recorded', file)
      .replaceAll('https://management.azure.com', w.url)
      .replaceAll('00000000-0000-0000-0000-000000000000', subscription)
      .replace(/asotest-rg-\w+/g, 'leasehold-leases')
      .replace(recordedName, name)
    const exchanges = JSON.parse(local).filter(({ request }) => request.method !== 'PUT')
    w.inject(({ method, path }) => {
      const matching = exchanges.filter(({ request }) => request.method === method && new URL(request.url).pathname === path)
      // A resource is present until its recorded DELETE has been served.
      const isDeleted = w.deletes().length > 0
      const exchange = path.endsWith(name) ? matching.at(isDeleted ? -1 : 0) : matching[0]
      if (!path.endsWith(name) && matching.length > 1) exchanges.splice(exchanges.indexOf(exchange), 1)
      return exchange && { ...exchange.response, body: exchange.response.body ?? undefined }
    })
    return { w, exchanges }
  }
  const identity = (kind, nativeId, immutableId) => ({
    scope: `azure:${subscription}:leasehold-leases`,
    location: 'westus2',
    kind,
    nativeId,
    immutableId,
    facts: {},
  })

  it.each([
    ['vm', 'vm.json', /asotest-vm-[a-z]+/g, 'lh-r-1', 'vmId'],
    ['public-ip', 'public-ip.json', /asotest-publicip-\w+/g, 'lh-r-1-pip', 'resourceGuid'],
    ['disk', 'disk.json', /asotest-disk-\w+/g, 'lh-r-1-osdisk', 'uniqueId'],
  ])('reads, deletes and verifies a recorded %s', async (kind, file, recordedName, name, idKey) => {
    const { w, exchanges } = await replay(file, recordedName, name)
    const recorded = exchanges.find(({ response }) => response.body?.name === name).response.body
    const resource = identity(kind, name, recorded.properties[idKey])
    const { provider, config } = w
    expect(await provider.read(resource, config, context())).toMatchObject({ kind: 'present', found: { resource, existence: 'exists' } })
    const { kind: outcome, operation } = await provider.remove(resource, config, context())
    const poll = async () => (await provider.poll(resource, operation, config, context())).kind
    expect([outcome, await poll(), await poll()]).toEqual(['accepted', kind === 'vm' ? 'running' : 'done', 'done'])
    expect((await provider.read(resource, config, context())).kind).toBe('absent')
  })

  it('finds nothing unusual in a recorded NIC', async () => {
    const { w, exchanges } = await replay('vm.json', /asotest-nic-\w+/g, 'lh-r-1-nic')
    const nic = identity('nic', 'lh-r-1-nic', exchanges[0].response.body.properties.resourceGuid)
    expect(await w.provider.read(nic, w.config, context())).toMatchObject({ found: { reportOnly: null, attachedTo: [] } })
  })

  it('polls a Location address, and takes a missing resource group as no proof', async () => {
    const { w, exchanges } = await replay('group-gone.json', /asotest-nic-\w+/g, 'lh-r-1-nic')
    const [nic, { location }, missing] = [identity('nic', 'lh-r-1-nic', 'id'), exchanges[0].response.headers, exchanges.at(-1).response]
    const poll = async () => (await w.provider.poll(nic, location, w.config, context())).kind
    expect([await poll(), await poll(), await poll()]).toEqual(['running', 'running', 'done'])
    w.inject(() => missing)
    expect(await w.provider.read(nic, w.config, context())).toMatchObject({
      kind: 'unknown',
      error: expect.stringContaining('ResourceGroupNotFound'),
    })
  })

  it.each([
    [0, { code: 'InvalidResourceReference' }],
    [1, { rate: { throttled: true } }],
  ])('classifies recorded error %i of a create', async (index, expected) => {
    const w = await azureWorld()
    w.inject(({ line }) => /^PUT .*-nic$/.test(line) && JSON.parse(text('recorded', 'errors.json'))[index].response)
    expect(await w.provider.create(w.request(), context())).toMatchObject({ kind: 'rejected', ...expected })
  })
})
