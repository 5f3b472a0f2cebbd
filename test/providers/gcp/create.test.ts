import { describe, expect, it, vi } from 'vitest'
import { decideDirect } from '../../../src/model/direct/table.ts'
import { imagePath } from '../../../src/providers/gcp/create.ts'
import { context, created } from '../../../src/plugin/conformance/request.ts'
import { bornMs, directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { refusal } from '../../support/gcp/compute.ts'
import { guardAccount, isInsert, userDataOf } from '../../support/gcp/server.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { sshPublicKey } from '../azure/support.ts'
import { testWorld } from './support.ts'

describe('creating a GCP instance', () => {
  it('labels it and its boot disk, and gives a brokered one a backstop but no service account or agent', async () => {
    const { gcp, make } = await testWorld()
    const { instance, request } = await make({ labels: { owner: 'Ann.Lee' }, machine: { spot: true, diskGB: 50 } })
    const labels = { owner: 'ann_lee', leasehold_ref: request.ref, leasehold_mac: request.mac }
    expect([instance, ...gcp.disks.values()]).toMatchObject([{ labels, serviceAccounts: [] }, { labels }])
    expect(instance.scheduling).toMatchObject({
      provisioningModel: 'SPOT',
      maxRunDuration: { seconds: '600' },
      instanceTerminationAction: 'DELETE',
    })
    expect(gcp.calls.find(isInsert).body.disks[0].initializeParams.diskSizeGb).toBe('50')
    expect(userDataOf(instance)).not.toContain('systemd')
  })

  it('discards local SSDs at the backstop only if the type has some and the backstop stops it', async () => {
    const { make } = await testWorld()
    const actionOf = async (machine) => (await make({ machine })).instance.scheduling.onInstanceStopAction
    for (const type of ['c3-standard-4-lssd', 'a2-ultragpu-1g', 'a3-highgpu-8g', 'z3-highmem-88'])
      expect([await actionOf({ type }), await actionOf({ type, spot: true })]).toEqual([{ discardLocalSsd: true }, undefined])
    expect(await actionOf({ type: 'a2-highgpu-1g' })).toBeUndefined()
  })

  it('counts the backstop from the last start', async () => {
    const { make, provider, config } = await testWorld()
    const { instance, resource } = await make()
    instance.lastStartTimestamp = '2040-01-01T00:00:00.000-08:00'
    expect((await provider.read(resource, config, context())).found.backstopAt).toBe(Date.parse('2040-01-01T08:10:00Z'))
  })

  it('limits a direct one only after every rule of the guard, and a kept one never', async () => {
    const world = await testWorld()
    const direct = directBoxes(world)
    const instanceOf = async (changes) => world.gcp.instances.get((await direct.make(direct.request(changes))).immutableId)
    const busy = await instanceOf({ state: 'running', idleSeconds: 3600 })
    expect(busy).toMatchObject({ serviceAccounts: [{ email: guardAccount }], scheduling: { maxRunDuration: { seconds: '47400' } } })
    expect(decideDirect(busy.labels, bornMs + (47_400 - 599) * 1000).action).toBe('delete')
    expect((await instanceOf({ keep: true })).scheduling).toEqual({})
  })

  it.each(['remembers', 'has forgotten'])('repeats a create whose answer was lost, if Google %s the request', async (memory) => {
    const { gcp, provider, request } = await testWorld()
    const asked = request()
    const restore = gcp.inject((call) => isInsert(call) && 'lose-answer')
    expect((await provider.create(asked, context())).kind).toBe('uncertain')
    restore()
    if (memory !== 'remembers') gcp.forgetRequests()
    expect([created(await provider.create(asked, context())).immutableId]).toEqual([...gcp.instances.keys()])
    await provider.create(request(), context())
    const [first, again, other] = gcp.calls.filter(isInsert).map(({ query }) => query.get('requestId'))
    expect([again === first, other === first]).toEqual([true, false])
  })

  it.each([
    [503, 'ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS', 'capacity', /Try another type or region$/],
    [403, 'QUOTA_EXCEEDED', 'quota', /request an increase/],
  ])('waits for an operation that ends with %i %s', async (status, code, as, message) => {
    const { gcp, provider, request } = await testWorld()
    Object.assign(gcp, { delayMs: 30, failure: (type) => (type === 'insert' ? [status, code] : undefined) })
    const outcome = await provider.create(request(), context())
    expect(outcome).toEqual({ kind: 'rejected', code: as, tryElsewhere: true, message: expect.stringMatching(message) })
    expect([gcp.instances.size, gcp.disks.size]).toEqual([0, 0])
  })

  it.each([
    ['an unknown type', { type: 'e2-enormous' }, null, { code: 'type_unknown', tryElsewhere: true }],
    ['a path as a type', { type: '../x' }, null, { code: 'type_unknown' }],
    ['an unknown image', { image: 'ubuntu-12.04' }, null, { code: 'image_unknown', message: expect.stringContaining('images list') }],
    ['expired credentials', {}, refusal(401, 'authError', 'Invalid Credentials'), { code: 'credentials_invalid' }],
    ['throttling', {}, refusal(403, 'rateLimitExceeded', 'Rate Limit Exceeded'), { rate: { throttled: true } }],
    ['a server error', {}, refusal(503, 'backendError', 'Try again.'), { kind: 'uncertain' }],
    ["a proxy's page", {}, { status: 403, body: '<html>' }, { kind: 'uncertain' }],
  ])('after %s', async (name, machine, answer, outcome) => {
    const { gcp, provider, request } = await testWorld()
    gcp.inject((call) => isInsert(call) && answer)
    expect(await provider.create(request({ machine }), context())).toMatchObject({ kind: 'rejected', ...outcome })
    expect(gcp.calls.filter(isInsert).length).toBeLessThan(name === 'expired credentials' ? 3 : 2)
  })

  it('is uncertain if the operation cannot be read, even when that is a refusal', async () => {
    const { gcp, provider, request } = await testWorld({ networkTags: 'ssh' })
    gcp.inject(({ path }) => path.endsWith('/wait') && refusal(403, 'rateLimitExceeded', 'Rate Limit Exceeded'))
    expect([(await provider.create(request(), context())).kind, gcp.instances.size, gcp.firewalls.size]).toEqual(['uncertain', 1, 0])
  })
})

describe('the settings of a gcp backend', () => {
  it('tries zones, then types, then regions', async () => {
    const { provider, config } = await testWorld({
      regions: 'europe-west1,us-central1',
      zones: 'us-central1-c',
      types: 'e2-micro,e2-medium',
    })
    expect(provider.placements({}, config, []).map(({ choice }) => `${choice.type} ${choice.zone}`)).toEqual([
      'e2-micro europe-west1-b',
      'e2-micro europe-west1-c',
      'e2-medium europe-west1-b',
      'e2-medium europe-west1-c',
      'e2-micro us-central1-c',
      'e2-medium us-central1-c',
    ])
  })

  it.each([
    [{ region: 'europe-middle9' }, 'region europe-middle9 does not exist. Use one of europe-west1, us-central1'],
    [{ zones: 'us-central1-z' }, 'zone us-central1-z does not exist'],
    [{ region: 'us-central1', zones: 'europe-west1-b' }, 'add its region'],
    [{ project: 'other-project' }, "Check the backend's project"],
    [{ project: '123456789012' }, 'not its name or number'],
    [{ networkProject: 'host-project' }, 'needs subnet and networkTags'],
    [{ accessToken: 'x' }, 'Credentials are never stored'],
    [{ credentialsFile: '/nonexistent.json' }, 'gcloud auth application-default login'],
  ])('refuses %j', async (settings, message) => {
    const { gcp, provider } = await testWorld()
    await expect(provider.completeConfig({ ...gcp.settings, ...settings }, context())).rejects.toThrow(message)
  })

  it('does not quote a credentials file that it cannot parse', async () => {
    const { gcp, provider } = await testWorld()
    vi.stubEnv('GOOGLE_APPLICATION_CREDENTIALS', gcp.env.GOOGLE_APPLICATION_CREDENTIALS.replace('credentials.json', 'subject'))
    const { error } = await provider.scope({ ...gcp.settings, project: 'test-project' }, context())
    expect([error.includes('no usable Google credentials'), error.includes('dummy-subj')]).toEqual([true, false])
  })

  it.each([
    ['ubuntu-24.04', 'c4a-standard-1', 'ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-arm64'],
    ['ubuntu-22.04', 'n2d-standard-2', 'ubuntu-os-cloud/global/images/family/ubuntu-2204-lts'],
    ['my-images/family/ci', 'e2-micro', 'my-images/global/images/family/ci'],
  ])('resolves %s on %s', (image, type, path) => expect(imagePath(image, type)).toBe(`projects/${path}`))

  it('refuses labels that Compute Engine would', async () => {
    const { provider } = await testWorld()
    expect([{ team: 'web-1' }, { Team: 'web' }, { team: 'a.b' }].map((one) => provider.labelProblem(one) === null)).toEqual([
      true,
      false,
      false,
    ])
  })
})

it('outlasts an outage of 20 s in the read of the firewall rule', async () => {
  const { gcp, provider, config } = await testWorld()
  const e = await cloudEngine(provider, 'gcp', config, { input: { sshPublicKey } })
  const endOutage = gcp.inject(
    ({ method, path }) => method === 'GET' && path.includes('/firewalls/') && refusal(503, 'backendError', 'down'),
  )
  const { id } = await e.start()
  const endsAt = (await e.store.now()) + 20_000
  await e.eventually('the outage ends', async () => (await e.store.now()) >= endsAt)
  endOutage()
  expect((await e.when(id, ({ state }) => state !== 'provisioning')).state).toBe('active')
})
