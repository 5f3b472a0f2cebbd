/** The key `api_data` of release `web` and the key `data` of release `web_api` give the same name. */
import { describe, expect, it } from 'vitest'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { volumeWorld } from '../../support/prune-volumes.ts'
import { releaseFile } from '../../support/prune-world.ts'

const release = (name: string, section: string, key: string, def: object = {}, image = 'app:1') => ({
  [`${name}.releases.yaml`]: releaseFile({ [name]: {} }),
  [`${name}.yml`]: JSON.stringify({
    services: { app: { image, [section]: [section === 'volumes' ? `${key}:/data` : key] } },
    [section]: { [key]: def },
  }),
})
const owner = release('web_api', 'volumes', 'data')
const other = release('web', 'volumes', 'api_data')
const allowed = { name: 'web', more: { allow: { volumes: ['web_api_data'] } } }
const refusal = /volume web_api_data belongs to stack web_api: .*allow\.volumes/

const afterOwner = async (files: Record<string, string>, web: { name: string } = { name: 'web' }) => {
  const w = await pruneWorld({ files: { ...owner, ...files }, apps: [{ name: 'web_api' }] })
  w.declare({ name: 'web_api' }, web)
  await w.pass()
  return { ...w, error: async (name: string) => (await w.prune().service.application(name)).error }
}

describe("a volume with the name of another release's volume", { timeout: 120_000 }, () => {
  it.each([
    ['its key', other],
    ['an explicit name', release('web', 'volumes', 'stolen', { name: 'web_api_data' })],
  ])('is refused when it comes from %s, and its owner still deploys', async (_, files) => {
    const w = await afterOwner(files)
    expect(await w.error('web')).toMatch(refusal)
    expect(w.service('web_app')).toBeUndefined()
    w.repo.commit(release('web_api', 'volumes', 'data', {}, 'app:2'))
    await w.pass()
    expect(await w.prune().service.application('web_api')).toMatchObject({ error: null, releases: [{ revision: 2 }] })
  })

  it('is refused while its owner keeps the data without mounting it', async () => {
    const w = await pruneWorld({ files: { ...owner, ...other }, apps: [{ name: 'web_api' }] })
    w.repo.commit(release('web_api', 'volumes', 'newer'))
    await w.pass()
    w.declare({ name: 'web_api' }, { name: 'web' })
    await w.pass()
    expect((await w.prune().service.application('web')).error).toMatch(refusal)
  })

  it.each([
    ['as its own', { 'com.docker.stack.namespace': 'web_api' }, false],
    ['as external', undefined, true],
  ])('is refused only if an unmanaged stack mounts it as its own: %s', async (_, Labels, deployed) => {
    const w = await pruneWorld({ files: other, apps: [] })
    const Mounts = [{ Type: 'volume', Source: 'web_api_data', Target: '/data', VolumeOptions: { Labels } }]
    await w.byHand('service', {
      Name: 'web_api_app',
      Labels: { 'com.docker.stack.namespace': 'web_api' },
      TaskTemplate: { ContainerSpec: { Image: 'app:1', Mounts } },
    })
    w.declare({ name: 'web' })
    await w.pass()
    expect(w.service('web_app') !== undefined).toBe(deployed)
  })

  it('is not deployed by both releases when they first sync at the same time', async () => {
    const w = await pruneWorld({ files: { ...owner, ...other }, apps: [{ name: 'web_api' }, { name: 'web' }] })
    await w.pass()
    expect([w.service('web_app'), w.service('web_api_app')]).toContain(undefined)
  })

  it('is deployed with allow.volumes, and a release that already mounts it keeps syncing without', async () => {
    const w = await afterOwner(release('web', 'volumes', 'api_data', {}, 'web:1'), allowed)
    expect(w.service('web_app')).toBeDefined()
    w.repo.commit(release('web', 'volumes', 'api_data', {}, 'web:2'))
    w.declare({ name: 'web_api' }, { name: 'web' })
    await w.pass()
    expect(await w.prune().service.application('web')).toMatchObject({ error: null, releases: [{ revision: 2 }] })
  })

  it('is deployed if the other release has no such volume', async () => {
    const w = await afterOwner(release('web', 'volumes', 'api_cache'))
    expect([await w.error('web'), w.service('web_app')?.name]).toEqual([null, 'web_app'])
  })

  it('is not pruned with the release that only shared it', async () => {
    const pinned = JSON.parse(other['web.yml'])
    pinned.services.app.deploy = { placement: { constraints: ['node.id == node1'] } }
    const w = await volumeWorld({ files: { ...owner, ...other, 'web.yml': JSON.stringify(pinned) } })
    w.declare({ name: 'db' }, { name: 'web_api' })
    await w.pass()
    w.a.add('web_api_data', w.service('web_api_app')?.labels ?? {})
    w.repo.commit(release('web_api', 'volumes', 'newer'))
    await w.pass()
    w.fake.take('service', 'web_api_app')
    w.declare({ name: 'db' }, { name: 'web_api' }, allowed)
    await w.pass()
    expect(w.service('web_app')).toBeDefined()
    await w.depart({ name: 'db' }, { name: 'web_api' })
    const [item] = await w.prune().service.explain('web')
    expect([item?.stage, w.a.names()]).toEqual(['gone', ['db_data', 'web_api_data']])
    expect(item?.notes.join()).toContain('web_api_data was created by another release')
  })
})

it.each([
  ['network', {}],
  ['config', { file: 'conf.txt' }],
  ['secret', { file: 'key.txt' }],
])("a %s with the name of another release's is refused", { timeout: 120_000 }, async (kind, def) => {
  const w = await afterOwner({ ...release('web_api', `${kind}s`, 'data', def), ...release('web', `${kind}s`, 'api_data', def) })
  expect(await w.error('web')).toContain(`${kind} web_api_data: belongs to stack web_api`)
  expect(w.service('web_app')).toBeUndefined()
})
