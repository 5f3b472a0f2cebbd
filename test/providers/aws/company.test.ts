/** What a company account adds: a proxy, policies, required tags and its own keys. */
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { addBackend, listBackends } from '../../../src/engine/admin/backends/backends.ts'
import { createDeclarations } from '../../../src/engine/admin/backends/declared.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { disksOf } from '../../../src/providers/aws/image.ts'
import { otherAccountKey } from '../../support/aws/proxy.ts'
import { errorReply, tagsAt } from '../../support/aws/query.ts'
import { withAws } from '../../support/aws/suite.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { root } from '../../support/engine.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'
import { awsWorld } from './support.ts'

const open = async (settings = {}) => {
  const world = await awsWorld(settings)
  onTestFinished(world.dispose)
  const sent = (action) =>
    world.proxy.calls.filter((call) => call.action === action && !call.params.has('DryRun')).map(({ params }) => params)
  const problems = async (changes = {}) =>
    (await world.provider.doctor({ ...world.config, ...changes }, context())).filter(({ level }) => level === 'error')
  const input = { sshPublicKey: sshKeyPair(randomBytes(32)).publicKey }
  const engine = (changes = {}) => cloudEngine(world.provider, 'ec2', { ...world.config, ...changes }, { input })
  return { ...world, sent, problems, engine }
}
const listen = async (answer) => {
  const server = createServer((request, response) => response.end(JSON.stringify(answer(request)))).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${server.address().port}`
}
const kmsKey = 'arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab'

withAws('AWS in a company account', () => {
  it('creates and deletes a box through a proxy', async () => {
    const w = await open()
    const { named, tunnels } = await useForwardProxy()
    const e = await w.engine({ endpoint: named(w.proxy.url) })
    await e.release((await e.lease()).id)
    expect([await w.leftovers(), w.proxy.instances.size, tunnels.length > 0]).toEqual([[], 1, true])
  })

  describe('on uncorrected moto', () => {
    const start = async () => {
      const w = await open()
      w.proxy.isPlain = true
      const e = await w.engine()
      return { w, e, lease: await e.lease() }
    }

    it('deletes a box whose primary interface has no tags', async () => {
      const { w, e, lease } = await start()
      await e.release(lease.id)
      expect([await w.leftovers(), await e.findings()]).toEqual([[], []])
    })

    it('stops at an interface that was attached later', async () => {
      const { w, e, lease } = await start()
      const [{ SubnetId }] = (await w.ec2.describeSubnets()).Subnets
      const { NetworkInterfaceId } = (await w.ec2.createNetworkInterface({ SubnetId })).NetworkInterface
      await w.ec2.attachNetworkInterface({ NetworkInterfaceId, InstanceId: lease.cloudID, DeviceIndex: 1 })
      // moto cannot set an attachment to be deleted on termination.
      w.proxy.inject(async ({ action }, forward) => {
        if (!/^Describe(Instances|NetworkInterfaces)$/.test(action)) return undefined
        return { status: 200, body: (await forward()).body.replaceAll(/(?<=<deleteOnTermination>)false/gi, 'true') }
      })
      await e.end(lease.id)
      expect((await e.when(lease.id, ({ cleanup }) => cleanup.heldBy)).cleanup.heldBy).toContain(NetworkInterfaceId)
      expect(w.sent('TerminateInstances')).toEqual([])
    })
  })

  describe('a launch that EC2 accepts and then ends', () => {
    const launch = async (state, code) => {
      const w = await open()
      w.proxy.inject(async ({ action }, forward) => {
        const [first] = w.proxy.instances.values()
        if (action !== 'DescribeInstances' || !first || first.terminated) return undefined
        const { body } = await forward()
        if (!body.includes(first.id)) return undefined
        const reason = `<stateReason><code>${code}</code><message>${code}: the details</message></stateReason>`
        return { status: 200, body: body.replace('<name>running', `<name>${state}`).replace(/<stateReason>.*?<\/stateReason>/s, reason) }
      })
      const lease = await (await w.engine()).lease()
      return { lease, types: w.sent('RunInstances').map((params) => params.get('InstanceType')) }
    }

    it.each(['shutting-down', 'terminated'])('fails at once with the reason of a key error, seen as %s', async (state) => {
      const { lease, types } = await launch(state, 'Client.InvalidKMSKey.InvalidState')
      expect([lease.failureError, types.length]).toEqual([expect.stringMatching(/InvalidState: the details.*kmsKey/), 1])
    })

    it('moves to the next type after a lack of capacity', async () => {
      const { lease, types } = await launch('terminated', 'Server.InsufficientInstanceCapacity')
      expect([lease.state, types]).toEqual(['active', ['c7i-flex.large', 'm7i-flex.large']])
    })
  })

  it('passes on an explicit denial, and meets a required tag on every resource and dry run', async () => {
    const w = await open({ elasticIp: true })
    const denial = (action) =>
      `You are not authorized to perform this operation. User: arn:aws:iam::1:user/ci is not authorized to perform: ec2:${action} on resource: arn:aws:ec2:::x with an explicit deny in a service control policy. Encoded authorization failure message: blob`
    w.proxy.inject(({ action, params }) => {
      const all = [1, 2, 3]
        .filter((n) => n === 1 || params.has(`TagSpecification.${n}.ResourceType`))
        .map((n) => tagsAt(params, `TagSpecification.${n}.Tag`))
      if (!/^(Run|Import|Allocate|CreateSec)/.test(action)) return undefined
      if (all.some((tags) => !tags['acme:cost'])) return errorReply(action, 403, 'UnauthorizedOperation', denial(action))
      return all.some((tags) => 'owner' in tags) ? errorReply(action, 400, 'TagPolicyViolation', "Not allowed: 'Owner'") : undefined
    })
    const { message } = await w.provider.create(w.request(), context())
    expect(message).toMatch(/explicit deny in a service control policy\. Attaching a policy will not help.*tags/)
    expect(message).toMatch(/stores the region us-east-1.*backend update NAME --set regions=/)
    expect(message).not.toContain('blob')
    expect((await w.problems()).map((one) => one.message).join()).toMatch(/ec2:RunInstances on .* service control policy/)
    const tags = { 'acme:cost': '42' }
    expect((await w.problems({ tags }))[0].remedy).toContain('ownerTag')
    expect(await w.problems({ tags, ownerTag: false })).toEqual([])
    expect((await (await w.engine({ tags, ownerTag: false })).lease()).state).toBe('active')
  })

  it('names the types of the Free Plan, and tries the next', async () => {
    const w = await open()
    w.proxy.refuse(/^RunInstances$/, 'InvalidParameterCombination', {
      message: 'The specified instance type is not eligible for Free Tier.',
    })
    expect(await w.provider.create(w.request(), context())).toMatchObject({
      tryElsewhere: true,
      message: expect.stringContaining('t3.small'),
    })
  })

  it('keeps the former default types on a declared backend, and allows them on a new one', async () => {
    const w = await open()
    const former = ['t3.medium', 't3a.medium']
    const { context: engine } = (await w.engine({ types: former })).engine
    const { types, ...config } = w.config
    const declared = ['ec2', 'new'].map((name) => ({ project: 'default', name, provider: 'aws', config }))
    await createDeclarations(engine, declared, [])()
    const stored = (await listBackends(engine, root)).map((one) => one.config)
    expect([stored.map((one) => one.types), engine.unapplied.size]).toEqual([[former, types], 0])
    expect(w.provider.machineChoices(config).types).toEqual(expect.arrayContaining(former))
  })

  it('warns of a keep label when a backend is added', async () => {
    const w = await open()
    const input = { name: 'kept', provider: 'aws', config: { ...w.config, tags: 'Retention=30d' } }
    expect((await addBackend((await w.engine()).engine.context, root, input)).warnings).toEqual([expect.stringContaining('"Retention"')])
  })

  it('launches with a key and an instance profile, connects by id, and has a statement for each', async () => {
    const w = await open({ kmsKey, instanceProfile: 'boxes', connectById: true, privateAddress: true })
    let launch
    // moto has neither the key nor the profile.
    w.proxy.inject(({ action, params }) => {
      if (action === 'RunInstances') launch = Object.fromEntries(params)
      for (const key of ['IamInstanceProfile.Name', 'BlockDeviceMapping.1.Ebs.KmsKeyId']) params.delete(key)
    })
    const { resource } = await w.make()
    expect(launch).toMatchObject({ 'IamInstanceProfile.Name': 'boxes', 'BlockDeviceMapping.1.Ebs.KmsKeyId': kmsKey })
    expect((await w.provider.read(resource, w.config, context())).found.address.host).toBe(resource.nativeId)
    const { Statement } = w.provider.policy(w.config)[1].document
    const on = (action) => Statement.filter(({ Action }) => Action.includes(action)).flatMap(({ Resource }) => Resource)
    expect([on('kms:CreateGrant'), on('iam:PassRole'), on('ssm:StartSession').length]).toEqual([
      [kmsKey],
      [`arn:aws:iam::${w.proxy.account}:role/boxes`],
      2,
    ])
    for (const { Condition } of Statement.filter(({ Action }) => Action.includes('ssm:StartSession')))
      expect(Condition).toMatchObject({ BoolIfExists: { 'ssm:SessionDocumentAccessCheck': 'true' } })
    expect(() => w.provider.parseConfig({ kmsKey, regions: 'eu-west-1' })).toThrow('no key in region eu-west-1')
    expect(JSON.stringify(w.provider.policy({ region: 'eusc-de-east-1' }))).toContain('arn:aws-eusc:ec2')
    const image = { RootDeviceName: 'a', BlockDeviceMappings: ['a', 'b'].map((DeviceName) => ({ DeviceName, Ebs: {} })) }
    expect(disksOf(image, 30).map(({ Ebs }) => Ebs.Encrypted)).toEqual([true, true])
  })

  it('retries a failed read, and the first rule of a group whose tag IAM does not see yet', async () => {
    const w = await open()
    w.proxy.refuse(/^DescribeImages$/, 'Unavailable', { status: 503, times: 1 })
    w.proxy.refuse(/^AuthorizeSecurityGroupIngress$/, 'UnauthorizedOperation', { status: 403, times: 1 })
    expect((await w.provider.create(w.request(), context())).kind).toBe('created')
  })

  it("reads by id while a zone's outage fails filtered reads", async () => {
    const w = await open()
    const { resource } = await w.make()
    w.proxy.refuse(/^DescribeInstances$/, 'Unavailable', { status: 503, when: ({ params }) => !params.has('InstanceId.1') })
    const read = async (id) => (await w.provider.read({ ...resource, nativeId: id, immutableId: id }, w.config, context())).kind
    expect([await read(resource.nativeId), await read('i-0123456789abcdef0')]).toEqual(['present', 'absent'])
  })

  it('doctor reads the vCPU quota', async () => {
    const w = await open()
    let Value = 1
    vi.stubEnv('AWS_ENDPOINT_URL_SERVICE_QUOTAS', await listen(() => ({ Quota: { Value } })))
    expect(await w.problems()).toMatchObject([{ message: expect.stringMatching(/L-1216C47A is 1 vCPU.*needs 2/) }])
    Value = 5
    expect(await w.problems()).toEqual([])
    vi.stubEnv('AWS_ENDPOINT_URL_SERVICE_QUOTAS', undefined)
  })

  describe('credentials', () => {
    const home = async () => {
      const w = await open()
      const folder = mkdtempSync(join(tmpdir(), 'leasehold-aws-'))
      onTestFinished(() => (vi.unstubAllEnvs(), rmSync(folder, { recursive: true })))
      const write = (name, text) => (writeFileSync(join(folder, name), text), join(folder, name))
      const keys = (key) => write('credentials', `[default]\naws_access_key_id=${key}\naws_secret_access_key=dummy\n`)
      const scope = async (config) => (({ scope: known, error }) => known ?? error)(await w.provider.scope(config, context()))
      return { ...w, folder, write, keys, scope, own: `aws:${w.proxy.account}` }
    }

    it("prefer exported keys to AWS_PROFILE, unless they reach another account than the backend's", async () => {
      const w = await home()
      vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', w.keys('profile-key'))
      vi.stubEnv('AWS_PROFILE', 'default')
      vi.stubEnv('AWS_ACCESS_KEY_ID', otherAccountKey)
      expect(await w.scope({})).toMatch(new RegExp(`^aws:(?!${w.proxy.account})`))
      expect(await w.scope({ account: w.proxy.account })).toBe(w.own)
    })

    it('explain how to use a profile with MFA', async () => {
      const w = await home()
      vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', w.keys('base'))
      vi.stubEnv(
        'AWS_CONFIG_FILE',
        w.write('config', '[profile mfa]\nrole_arn=arn:aws:iam::1:role/r\nsource_profile=default\nmfa_serial=arn:x\n'),
      )
      vi.stubEnv('AWS_PROFILE', 'mfa')
      expect(await w.scope({ pageSize: 9 })).toBe(w.own)
      vi.stubEnv('AWS_ACCESS_KEY_ID', undefined)
      expect(await w.scope({})).toContain('aws configure export-credentials --profile mfa')
    })

    it.each([{ profile: 'sso' }, {}])('are exchanged through the proxy for %j', async (config) => {
      const w = await home()
      const { tunnels } = await useForwardProxy()
      const url = 'https://start.test'
      mkdirSync(join(w.folder, '.aws/sso/cache'), { recursive: true })
      w.write(
        `.aws/sso/cache/${createHash('sha1').update(url).digest('hex')}.json`,
        '{"accessToken":"dummy","expiresAt":"2999-01-01T00:00:00Z"}',
      )
      const profile = `[profile sso]\nsso_start_url=${url}\nsso_region=eu-north-1\nsso_account_id=1\nsso_role_name=r\n`
      const roleCredentials = { accessKeyId: 'sso', secretAccessKey: 'dummy', sessionToken: 'dummy', expiration: 4e12 }
      const portal = (await listen(() => ({ roleCredentials }))).replace('127.0.0.1', 'portal.test')
      const variables = { HOME: w.folder, AWS_CONFIG_FILE: w.write('config', profile), AWS_PROFILE: 'sso', AWS_ENDPOINT_URL_SSO: portal }
      for (const [name, value] of Object.entries({ ...variables, AWS_ACCESS_KEY_ID: undefined })) vi.stubEnv(name, value)
      expect([await w.scope(config), tunnels]).toEqual([w.own, [new URL(portal).host]])
    })

    it.each([
      ['new', 'created'],
      [otherAccountKey, 'rejected'],
    ])('are read again when they have expired: with the key %s the box is %s', async (key, kind) => {
      const w = await home()
      const config = { ...w.config, envPrefix: null, credentialsFile: w.keys('old') }
      await w.scope(config)
      w.keys(key)
      w.proxy.refuse(/./, 'RequestExpired', { when: ({ accessKey }) => accessKey === 'old' })
      expect((await w.provider.create(w.request({ config }), context())).kind).toBe(kind)
      expect(w.proxy.calls.filter(({ accessKey, action }) => accessKey === otherAccountKey && action !== 'GetCallerIdentity')).toEqual([])
    })
  })
})
