/** Checks the fake and the provider against Google's own clients, schemas and recorded answers. */
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context, created } from '../../../src/plugin/conformance/request.ts'
import { directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { project } from '../../support/gcp/compute.ts'
import { isInsert, withGcloud } from '../../support/gcp/server.ts'
import { vendorPath } from '../../support/vendor.ts'
import { testWorld } from './support.ts'

const zone = 'us-central1-a'

it('the official SDK creates, pages through and deletes instances of the fake', async () => {
  const { gcp, make } = await testWorld()
  const { instance } = await make()
  const { compute, auth } = createRequire(import.meta.url)('@googleapis/compute')
  const api = compute({ version: 'v1', rootUrl: gcp.url, auth: new auth.GoogleAuth({ projectId: project, scopes: 'test' }) })
  const disks = [{ boot: true, autoDelete: true, initializeParams: { sourceImage: 'ubuntu-2204-lts' } }]
  const requestBody = { ...gcp.calls.find(isInsert).body, name: 'second', disks }
  const { data: started } = await api.instances.insert({ project, zone, requestBody })
  expect((await api.zoneOperations.wait({ project, zone, operation: started.name })).data.status).toBe('DONE')
  const page = async (pageToken) => (await api.instances.aggregatedList({ project, maxResults: 1, pageToken })).data
  expect((await page((await page()).nextPageToken)).items[`zones/${zone}`].instances).toMatchObject([{ id: started.targetId }])
  await api.instances.delete({ project, zone, instance: instance.id })
  await expect(api.instances.get({ project, zone, instance: instance.id })).rejects.toMatchObject({ status: 404 })
})

withGcloud('gcloud', () => {
  it("labels the provider's instance, and deletes it with the command for manual removal", async () => {
    const { gcp, provider, config, make } = await testWorld()
    const { resource } = await make()
    await gcp.gcloud('instances', 'add-labels', resource.nativeId, '--zone', zone, '--labels', 'keep=true')
    expect((await provider.read(resource, config, context())).found.labels).toMatchObject({ keep: 'true', leasehold: 'true' })
    await gcp.gcloud(...provider.manualRemoval(resource, config).split(' ').slice(2))
    expect([(await provider.read(resource, config, context())).kind, gcp.disks.size]).toEqual(['absent', 0])
  })
})

const vendor = vendorPath('gcp')
const load = (name, change = (text) => text) => JSON.parse(change(readFileSync(join(vendor, `${name}.json`), 'utf8')))

describe.skipIf(!existsSync(vendor))("Google's schemas and recordings (skipped without LEASEHOLD_TEST_VENDOR)", () => {
  const problemsOf = (schemas, given, value, at) => {
    const schema = given.$ref ? schemas[given.$ref] : given
    const type = Array.isArray(value) ? 'array' : typeof value === 'number' ? 'integer' : typeof value
    if (type !== schema.type) return [`${at} is no ${schema.type}`]
    if (schema.enum && !schema.enum.includes(value)) return [`${at} cannot be ${value}`]
    if (schema.pattern && !new RegExp(`^(?:${schema.pattern})$`).test(value)) return [`${at} does not match its pattern`]
    if (typeof value !== 'object') return []
    return Object.entries(value).flatMap(([key, inner]) => {
      const own = schema.items ?? schema.properties?.[key] ?? schema.additionalProperties
      return own ? problemsOf(schemas, own, inner, `${at}.${key}`) : [`${at}.${key} is unknown`]
    })
  }

  it('admit every request of a lease, and every answer of the fake', async () => {
    const world = await testWorld({ spot: true, diskType: 'pd-balanced', subnet: 'ci' })
    const { gcp, provider, config } = world
    const direct = directBoxes(world)
    const resource = await direct.make()
    await direct.move(resource, { state: 'running' })
    await direct.read(resource)
    await provider.grant(resource, 'ssh-ed25519 AAAA', config, context())
    await listAll(provider, config)
    await provider.poll(resource, (await provider.remove(resource, config, context())).operation, config, context())

    const { resources, schemas } = load('discovery')
    const methods = Object.values(resources).flatMap((one) => Object.values(one.methods))
    const problems = gcp.calls.flatMap(({ method, path, query, body, answer }) => {
      const matchOf = (one) => new RegExp(`^${one.path.replace(/\{(\w+)\}/g, '(?<$1>[^/]+)')}$`).exec(path)
      const known = methods.find((one) => one.httpMethod === method && matchOf(one))
      if (!known) return [`${method} ${path} is unknown`]
      const check = (schema, value) => problemsOf(schemas, schema, JSON.parse(JSON.stringify(value)), known.id)
      return [
        ...check({ type: 'object', properties: known.parameters }, matchOf(known).groups),
        ...[...query.keys()].filter((key) => key !== 'fields' && !known.parameters[key]),
        ...(body ? check(known.request, body) : []),
        ...(answer.status === 200 ? check(known.response, answer.body) : []),
      ]
    })
    expect([problems, gcp.calls.length > 15]).toEqual([[], true])
    expect(problemsOf(schemas, { $ref: 'Instance' }, { scheduling: { maxRunTime: 1 } }, '')).toEqual(['.scheduling.maxRunTime is unknown'])
  })

  it('of a create and a delete lead the provider through both', async () => {
    const { gcp, provider, config, request, make } = await testWorld({ networkTags: 'ssh', privateAddress: true })
    const asked = request()
    const { nativeId } = (await make(asked)).resource
    const recording = load('recorded/instance', (text) => text.replaceAll('computeinstance2-xnsehxa3np4w', nativeId))
    const [insert, inserted, instance, , remove, removed] = recording.map(({ response }) => response)
    const missing = (path) => load('recorded/not-found', (text) => text.replaceAll('projects/cloud-custodian/global/firewalls/test', path))
    const answers = [insert, inserted, instance, instance, instance, remove, remove, removed]
    gcp.inject(({ path }) => answers.shift() ?? missing(path))
    const resource = created(await provider.create(asked, context()))
    expect(resource.immutableId).toBe('6340056555937073501')
    expect((await provider.read(resource, config, context())).found).toMatchObject({ readiness: 'ready', address: { host: '10.128.0.6' } })
    const { operation } = await provider.remove(resource, config, context())
    for (const kind of ['running', 'done']) expect(await provider.poll(resource, operation, config, context())).toEqual({ kind })
    expect((await provider.read(resource, config, context())).kind).toBe('absent')
  })

  it('of a healthy listing, which is full of warnings, give complete coverage', async () => {
    const { gcp, provider, config } = await testWorld()
    gcp.inject(({ path }) => path.endsWith('/instances') && load('recorded/aggregated-instances'))
    expect(await listAll(provider, config)).toMatchObject({
      coverage: [{ state: { kind: 'complete' } }, { state: { kind: 'complete' } }],
      resources: [{ resource: { immutableId: '1726110852075018505' }, takesAlong: ['distinct-lab'], fixedAttemptToken: null }],
    })
  })
})
