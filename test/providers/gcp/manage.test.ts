/** Listing, deleting and changing instances, and the permissions that this takes. */
import { describe, expect, it } from 'vitest'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { refusal } from '../../support/gcp/compute.ts'
import { testWorld } from './support.ts'

const regions = ['us-central1', 'europe-west1']

describe('listing GCP', () => {
  const states = async ({ provider, config }) =>
    (await listAll(provider, config, undefined, regions)).coverage.filter(({ kind }) => kind === 'instance').map(({ state }) => state.kind)

  it('reports only the region of an unreachable zone as partial, and finds nothing absent meanwhile', async () => {
    const world = await testWorld({ regions })
    const { request } = await world.make()
    expect(await states(world)).toEqual(['complete', 'complete'])
    world.gcp.unreachable.add('us-central1-a')
    expect(await states(world)).toEqual(['partial', 'complete'])
    const why = 'zones/us-central1-a is unreachable'
    expect(await world.provider.find(request.ref, world.config, context())).toEqual({ kind: 'incomplete', why })
  })

  const kind = 'compute#instanceAggregatedList'
  it.each([
    [{ kind, items: { 'zones/europe-west1-b': { warning: { code: 'UNREACHABLE' } } } }, ['complete', 'partial']],
    [{ kind, items: { 'zones/asia-east1-a': { warning: { code: 'UNREACHABLE' } } } }, ['complete', 'complete']],
    [{ kind, warning: { code: 'PARTIAL_SUCCESS' } }, ['partial', 'partial']],
    [{ kind, unreachables: ['somewhere'] }, ['partial', 'partial']],
    [{}, ['partial', 'partial']],
  ])('after the answer %j', async (body, expected) => {
    const world = await testWorld({ regions })
    world.gcp.inject(() => ({ status: 200, body }))
    expect(await states(world)).toEqual(expected)
  })

  it('reports a regional disk with a ref as a contradiction', async () => {
    const { gcp, provider, config } = await testWorld()
    const disks = [{ id: '1', name: 'replica', region: 'regions/us-central1', labels: { leasehold_ref: 'abc' } }]
    const body = { kind: 'compute#diskAggregatedList', items: { 'regions/us-central1': { disks } } }
    gcp.inject(({ path }) => path.endsWith('/disks') && { status: 200, body })
    expect(await listAll(provider, config)).toMatchObject({ resources: [], contradictions: [{ nativeId: 'replica', ref: 'abc' }] })
  })

  it('does not take a copy with the same name in another zone for the original, and reads no user data', async () => {
    const { gcp, provider, config, make, launch } = await testWorld()
    const { instance, request } = await make()
    launch(instance.name, instance.labels, 'us-central1-b')
    const { resources } = await listAll(provider, config)
    expect(resources.map(({ fixedAttemptToken }) => fixedAttemptToken)).toEqual([request.attemptToken, null, request.attemptToken, null])
    expect(JSON.stringify(gcp.calls.slice(-2).map(({ answer }) => answer))).not.toContain('PRIVATE KEY')
  })

  it("finds an attempt's instance after it has lost its labels", async () => {
    const { provider, config, make } = await testWorld()
    const { instance, request, resource } = await make()
    instance.labels = {}
    const attempt = { location: 'us-central1', attemptToken: request.attemptToken, known: [] }
    expect((await provider.find(request.ref, config, context(), attempt)).found).toMatchObject([{ resource }])
  })
})

describe('deleting on GCP', () => {
  it('goes by numeric id, so a new instance with the same name survives', async () => {
    const { gcp, provider, config, make, launch } = await testWorld()
    const { instance, resource } = await make()
    expect((await provider.remove(resource, config, context())).kind).toBe('accepted')
    expect(gcp.calls.at(-1)).toMatchObject({ method: 'DELETE', path: expect.stringMatching(`/${instance.id}$`) })
    const successor = launch(instance.name, instance.labels)
    expect([(await provider.remove(resource, config, context())).kind, [...gcp.instances.keys()]]).toEqual(['gone', [successor.id]])
  })

  it('reports an operation that is done with an error as failed', async () => {
    const { gcp, provider, config, make } = await testWorld()
    const { resource } = await make()
    const result = async () => provider.poll(resource, (await provider.remove(resource, config, context())).operation, config, context())
    gcp.failure = () => [500, 'INTERNAL_ERROR']
    expect(await result()).toMatchObject({ kind: 'failed', why: expect.stringContaining('INTERNAL_ERROR') })
    gcp.failure = () => undefined
    expect(await result()).toEqual({ kind: 'done' })
  })

  it('keeps a stopped instance, respects deletion protection, and reports a disk that would survive it', async () => {
    const { provider, config, make } = await testWorld()
    const { instance, resource } = await make()
    instance.scheduling.instanceTerminationAction = 'DELETE'
    const destroyedAt = async () => (await provider.read(resource, config, context())).found.resource.facts.destroyedAt
    expect(await destroyedAt()).toBeDefined()
    Object.assign(instance, { status: 'TERMINATED', deletionProtection: true })
    expect(await destroyedAt()).toBeUndefined()
    instance.disks.push({ source: 'zones/us-central1-a/disks/data', autoDelete: false })
    const found = { existence: 'exists', readiness: 'failed', leavesBehind: ['data'], power: 'stopped' }
    expect(await provider.read(resource, config, context())).toMatchObject({ found })
    expect(await provider.remove(resource, config, context())).toEqual({ kind: 'blocked', by: 'its deletion protection' })
  })
})

describe('access to a GCP instance', () => {
  it('restores a deleted rule and follows sshCidrs, but leaves an isolated machine isolated', async () => {
    const { gcp, provider, config, make } = await testWorld()
    const { instance, resource } = await make()
    const sources = () => instance.tags.items.map((tag) => gcp.firewalls.get(tag)?.sourceRanges)
    const refresh = async (sshCidrs) => (await provider.refreshAccess(resource, { ...config, sshCidrs }, context())).warning
    gcp.firewalls.clear()
    expect([await refresh(['0.0.0.0/0']), sources()]).toEqual([null, [['0.0.0.0/0']]])
    expect([await refresh(['203.0.113.0/24']), sources()]).toEqual([null, [['203.0.113.0/24']]])
    instance.tags.items = []
    expect([await refresh(['203.0.113.0/24']), sources()]).toEqual([expect.stringContaining('network tag'), []])
  })

  it('uses the private address if asked to', async () => {
    const { provider, config, make } = await testWorld({ privateAddress: true })
    const { instance, resource } = await make()
    expect(instance.networkInterfaces[0].accessConfigs).toEqual([])
    expect((await provider.read(resource, config, context())).found.address.host).toBe('127.0.0.2')
  })

  it('does not overwrite labels that changed after they were read', async () => {
    const world = await testWorld()
    const direct = directBoxes(world)
    const resource = await direct.make()
    const instance = world.gcp.instances.get(resource.immutableId)
    world.gcp.inject(({ path }) => void (path.endsWith('/setLabels') && (instance.labelFingerprint = 'other')))
    expect([(await direct.move(resource, { state: 'running' })).kind, instance.labels.state]).toEqual(['unknown', 'ready'])
  })
})

describe('the roles of a gcp backend', () => {
  const withRole = async (name, settings = {}) => {
    const world = await testWorld(settings)
    const { document } = world.provider.policy(world.config).find((one) => one.name === name)
    const doctor = async () => (await world.provider.doctor(world.config, context())).filter(({ level }) => level !== 'ok')
    return { ...world, doctor, grant: () => (world.gcp.permissions = [...document.includedPermissions, 'iam.serviceAccounts.actAs']) }
  }

  it('full allows a whole lease, and doctor confirms it without changing anything', async () => {
    const world = await withRole('full', { sshCidrs: '203.0.113.0/24' })
    const { gcp, provider, config } = world
    world.grant()
    expect(await world.doctor()).toEqual([])
    expect(gcp.calls.filter(({ method, path }) => method !== 'GET' && !/:(testIamPermissions|getEffectiveOrgPolicy)$/.test(path))).toEqual(
      [],
    )
    const direct = directBoxes(world)
    const resource = await direct.make()
    await provider.grant(resource, 'ssh-ed25519 AAAA', config, context())
    expect([await direct.move(resource, {}), (await direct.read(resource)).guard]).toEqual([{ kind: 'moved' }, { kind: 'armed' }])
    expect((await provider.remove(resource, config, context())).kind).toBe('accepted')
    expect(gcp.calls.filter(({ answer }) => answer.status === 403)).toEqual([])
    gcp.firewalls.set('default-allow-ssh', { kind: 'compute#firewall', sourceRanges: ['0.0.0.0/0'] })
    expect(await world.doctor()).toMatchObject([{ level: 'warning', message: expect.stringContaining('default-allow-ssh') }])
  })

  it('report only lists, and doctor names what is missing', async () => {
    const { gcp, provider, config, make, request, grant, doctor } = await withRole('report')
    const { resource } = await make()
    grant()
    expect((await listAll(provider, config)).resources).toHaveLength(2)
    expect(await provider.remove(resource, config, context())).toEqual({
      kind: 'denied',
      permission: 'compute.instances.delete (forbidden)',
    })
    expect(await provider.create(request(), context())).toMatchObject({ kind: 'rejected', code: 'permission_denied' })
    expect(await doctor()).toMatchObject([
      { level: 'error', message: expect.stringContaining('compute.instances.delete') },
      { name: 'gcp: ssh' },
    ])
    gcp.inject(({ path }) => path.endsWith(':testIamPermissions') && refusal(403, 'accessNotConfigured', 'The API is disabled.'))
    expect((await doctor())[0]).toMatchObject({ level: 'warning', remedy: expect.stringContaining('cloudresourcemanager') })
  })
})
