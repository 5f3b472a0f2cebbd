import { describe, expect, it } from 'vitest'
import { changesBetween } from '../../../src/swarm/model/diff/changes.ts'
import type { Observed, Listing, LiveNetwork, LiveObject } from '../../../src/swarm/model/diff/observed.ts'
import { planText } from '../../../src/swarm/model/diff/plan-text.ts'
import { planRelease, type ReleasePlan } from '../../../src/swarm/model/diff/plan.ts'
import type { JsonMap } from '../../../src/lib/yaml/document.ts'
import type { FileObjectSpec, ReleaseObjects } from '../../../src/swarm/model/objects/types.ts'
import { rendered } from '../../support/releases.ts'

const compose = `services:
  web: {image: "web:1", environment: {DB_PASSWORD: hunter22, LEVEL: info}, networks: [back], configs: [site], secrets: [token], ports: ["80:80"]}
networks: {back: {driver_opts: {a: b}}, pub: {external: true, name: public}}
configs: {site: {file: c}}
secrets: {token: {file: s}}
`
const files = { c: 'content', s: 'secret-content' }
const wants = async (text = compose, more = files): Promise<ReleaseObjects> =>
  (await rendered([text], { files: more, stamp: { uid: 'u1' } })).objects

const seen = <T>(list: readonly T[]): Listing<T> => ({ ok: true, list })
const fileObject = (one: FileObjectSpec, withData: boolean): LiveObject => ({
  ID: `id-${one.Name}`,
  Spec: {
    Name: one.Name,
    Labels: { ...one.Labels },
    ...(withData && { Data: Buffer.from(one.Data.reveal()).toString('base64') }),
  },
})

/** What an Engine would report once all objects are created. */
const made = (objects: ReleaseObjects): Observed => ({
  services: seen(
    objects.services.map((one) => {
      const spec = JSON.parse(JSON.stringify(one)) as JsonMap & { TaskTemplate: { Networks: { Target: string }[] } }
      for (const network of spec.TaskTemplate.Networks) network.Target = `id-${network.Target}`
      return { ID: `id-${one.Name}`, Spec: spec }
    }),
  ),
  networks: seen(
    objects.networks.map((one): LiveNetwork => ({
      ...(JSON.parse(JSON.stringify(one)) as JsonMap),
      Id: `id-${one.Name}`,
      Name: one.Name,
      Options: { ...one.Options, 'com.docker.network.driver.overlay.vxlanid_list': '4097' },
      IPAM: { Driver: 'default', Config: [{ Subnet: '10.0.1.0/24', Gateway: '10.0.1.1' }] },
    })),
  ),
  configs: seen(objects.configs.map((one) => fileObject(one, true))),
  secrets: seen(objects.secrets.map((one) => fileObject(one, false))),
})
const nothing: Observed = { services: seen([]), networks: seen([]), configs: seen([]), secrets: seen([]) }

const actions = (plan: ReleasePlan): string[] => plan.entries.map((one) => `${one.action} ${one.kind} ${one.name}`)
const changed = (plan: ReleasePlan, name: string) => plan.entries.find((one) => one.name === name)?.changes

describe('the plan of a release', () => {
  it('creates missing objects', async () => {
    expect(actions(planRelease(await wants(), nothing, 'u1'))).toEqual([
      'create network app_back',
      'create config app_site',
      'create secret app_token',
      'create service app_web',
    ])
  })

  it('leaves matching objects unchanged, whatever defaults the Engine adds', async () => {
    const plan = planRelease(await wants(), made(await wants()), 'u1')
    expect(new Set(plan.entries.map((one) => one.action))).toEqual(new Set(['unchanged']))
  })

  it('distinguishes zero replicas from an unspecified count', async () => {
    const none = await wants(compose.replace('image: "web:1"', 'image: "web:1", deploy: {replicas: 0}'))
    expect(changed(planRelease(none, made(await wants()), 'u1'), 'app_web')).toEqual([{ field: 'Mode.Replicas', from: '1', to: '0' }])
    expect(changed(planRelease(none, made(none), 'u1'), 'app_web')).toEqual([])
  })

  it('names each field that differs, and no value that looks like a secret', async () => {
    const next = compose.replace('web:1', 'web:2').replace('hunter22', 'hunter33').replace('info', 'debug').replace('"80:80"', '"81:80"')
    const plan = planRelease(await wants(next), made(await wants()), 'u1')
    expect(changed(plan, 'app_web')).toEqual([
      { field: 'EndpointSpec.Ports.80:80/tcp', from: 'ingress', to: null },
      { field: 'EndpointSpec.Ports.81:80/tcp', from: null, to: 'ingress' },
      { field: 'Labels.com.docker.stack.image', from: 'web:1', to: 'web:2' },
      { field: 'Env.DB_PASSWORD', from: '***', to: '***' },
      { field: 'Env.LEVEL', from: 'info', to: 'debug' },
      { field: 'Image', from: 'web:1', to: 'web:2' },
    ])
    expect(actions(plan)).toContain('update service app_web')
    expect(JSON.stringify(plan) + planText(plan)).not.toMatch(/hunter|secret-content/)
  })

  it('treats an image with a digest as the declared image, but no other image', async () => {
    const observed = made(await wants())
    const container = (of: Observed): JsonMap =>
      ((of.services.ok ? (of.services.list[0]?.Spec['TaskTemplate'] ?? {}) : {}) as JsonMap)['ContainerSpec'] as JsonMap
    container(observed)['Image'] = `web:1@sha256:${'a'.repeat(64)}`
    expect(actions(planRelease(await wants(), observed, 'u1'))).toContain('unchanged service app_web')
    container(observed)['Image'] = `web:10@sha256:${'a'.repeat(64)}`
    expect(actions(planRelease(await wants(), observed, 'u1'))).toContain('update service app_web')
  })

  it('reports that a network and the content of a config are immutable', async () => {
    const next = compose.replace('{a: b}', '{a: c}')
    const plan = planRelease(await wants(next, { ...files, c: 'other' }), made(await wants()), 'u1')
    expect(actions(plan)).toEqual([
      'blocked network app_back',
      'blocked config app_site',
      'unchanged secret app_token',
      'unchanged service app_web',
    ])
    expect(changed(plan, 'app_site')).toEqual([{ field: 'content', from: '7 bytes', to: '5 bytes of different content' }])
    const labelled = compose.replace('{file: c}', '{file: c, labels: {a: b}}')
    expect(actions(planRelease(await wants(labelled), made(await wants()), 'u1'))).toContain('update config app_site')
  })

  it('does not modify an object with the same name that belongs to something else', async () => {
    for (const uid of ['u2', null]) {
      const plan = planRelease(await wants(), made(await wants()), uid)
      expect(new Set(plan.entries.map((one) => one.action))).toEqual(new Set(['taken']))
    }
    const upper = made(await wants())
    if (upper.services.ok) for (const one of upper.services.list) Object.assign(one.Spec, { Name: 'APP_WEB', Labels: {} })
    expect(actions(planRelease(await wants(), upper, 'u1'))).toContain('taken service app_web')
  })

  it('lists its own undeclared objects as candidates, and only reports those that merely have its stack label', async () => {
    const observed = made(await wants(`${compose.replace('services:\n', 'services:\n  old: {image: x, networks: [back]}\n')}`))
    const stranger: LiveObject = { ID: 's', Spec: { Name: 'app_byhand', Labels: { 'com.docker.stack.namespace': 'app' } } }
    const other: LiveObject = { ID: 'o', Spec: { Name: 'else', Labels: {} } }
    const services = seen([...(observed.services.ok ? observed.services.list : []), stranger, other])
    expect(actions(planRelease(await wants(), { ...observed, services }, 'u1')).slice(3)).toEqual([
      'unmanaged service app_byhand',
      'delete service app_old',
      'unchanged service app_web',
    ])
  })

  it('concludes nothing about a kind that could not be listed (I5)', async () => {
    const failed = { ok: false, why: 'the Engine did not answer' } as const
    const plan = planRelease(await wants(), { ...made(await wants()), services: failed, networks: failed }, 'u1')
    expect(actions(plan)).toEqual([
      'unknown network app_back',
      'unchanged config app_site',
      'unchanged secret app_token',
      'unknown service app_web',
    ])
    expect(plan.unknown.map((one) => one.kind)).toEqual(['network', 'service'])
    expect(plan.missing).toEqual([])
  })

  it('names external objects that the Swarm lacks', async () => {
    const text = compose.replace('networks: [back]', 'networks: [back, pub]')
    expect(planRelease(await wants(text), nothing, 'u1').missing).toEqual([{ kind: 'network', name: 'public' }])
    const there = { ...nothing, networks: seen<LiveNetwork>([{ Id: 'p', Name: 'public' }]) }
    expect(planRelease(await wants(text), there, 'u1').missing).toEqual([])
  })

  it('is shown with changes first, and unchanged objects only counted', async () => {
    const plan = planRelease(await wants(compose.replace('web:1', 'web:2')), { ...made(await wants()), secrets: seen([]) }, 'u1')
    expect(planText(plan)).toBe(
      [
        'release app: 1 create, 1 update, 2 unchanged',
        '+ create    secret app_token',
        '~ update    service app_web (restarts)',
        '              Labels.com.docker.stack.image: web:1 -> web:2',
        '              Image: web:1 -> web:2',
        '',
      ].join('\n'),
    )
  })

  it('shows an undeclared object as left for prune', async () => {
    const plan = planRelease({ ...(await wants()), services: [] }, made(await wants()), 'u1')
    expect(actions(plan)).toContain('delete service app_web')
    expect(planText(plan)).toMatch(
      /1 undeclared[^]*undeclared service app_web: no longer declared; it stays, and only prune .*pruneResources/,
    )
  })

  it('hides the label of encrypted variables, which still counts as a change', async () => {
    const objects = await wants()
    const services = objects.services.map((one) => ({ ...one, Labels: { ...one.Labels, 'leasehold.encrypted': 'LEVEL' } }))
    const plan = planRelease({ ...objects, services }, made(objects), 'u1')
    expect(planText(plan)).toContain('~ update    service app_web')
    expect(planText(plan)).not.toContain('leasehold.encrypted')
  })

  it.each(['API_KEY', 'TOKEN', 'db_passwd', 'SENTRY_DSN', 'AWS_SECRET_ACCESS_KEY'])('masks the variable %s', (name) => {
    expect(changesBetween({ Env: { [name]: '=a' } }, { Env: { [name]: '=b' } })).toEqual([{ field: `Env.${name}`, from: '***', to: '***' }])
  })
})
