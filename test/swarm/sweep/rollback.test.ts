/** Prune keeps what a rollback needs, and a manual apply repairs a rollback that failed. */
import { describe, expect, it } from 'vitest'
import { root } from '../../support/engine.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { imagesOn } from '../../support/prune-world.ts'

const version = (name: string) => ({
  'shop.yml': JSON.stringify({
    services: { app: { image: `app:${name}`, configs: [`${name}c`], secrets: [`${name}s`], networks: [`${name}n`] } },
    configs: { [`${name}c`]: { file: 'conf.txt' } },
    secrets: { [`${name}s`]: { file: 'key.txt' } },
    networks: { [`${name}n`]: {} },
  }),
})
const objects = (name: string): string[] => ['c', 'n', 's'].map((kind) => `shop_${name}${kind}`)
const apps = [{ name: 'shop', policy: { pruneResources: true }, more: { driftDetection: 'live' } }]

describe('a service’s previous spec', { timeout: 120_000 }, () => {
  it('keeps its objects, without drift, until the next update or the end of the release', async () => {
    const w = await pruneWorld({ apps, files: version('v1') })
    const { service } = w.prune()
    w.repo.commit(version('v2'))
    await w.pass(4)
    expect(w.names('shop_v')).toEqual([...objects('v1'), ...objects('v2')])
    expect((await w.sweep()).items[0]?.why).toContain('config shop_v1c is kept: it is in use by the previous spec of service shop_app')
    expect(await service.application('shop')).toMatchObject({ drift: 'none', releases: [{ actions: { kept: 3 }, orphaned: [] }] })
    w.repo.commit(version('v3'))
    await w.pass(4)
    expect(w.names('shop_v')).toEqual([...objects('v2'), ...objects('v3')])
    w.declare()
    await w.pass(4)
    expect(w.names()).toEqual([])
  })

  it('is checked again just before each deletion', async () => {
    const w = await pruneWorld({ apps, files: version('v1') })
    const spec = { ...structuredClone(w.service('shop_app')?.spec), Name: 'guest', Labels: {} }
    w.declare()
    w.wire.before = async (call) => {
      if (!call.startsWith('DELETE /services')) return
      await w.byHand('service', spec)
      const { id, version: index } = w.service('guest') ?? {}
      const update = { path: `/services/${id}/update`, query: { version: index }, body: { Name: 'guest' } }
      await w.fake.engine.call({ method: 'POST', ...update, signal: new AbortController().signal })
    }
    await w.pass(4)
    expect([w.names(), await w.stages()]).toEqual([objects('v1'), ['shop residual']])
    w.fake.take('service', 'guest')
    await w.pass(3)
    expect(w.names()).toEqual([])
  })

  it('is replaced after a failed rollback by a manual apply only, with the application’s credentials', async () => {
    const asked: string[] = []
    const logins = (secret: string | undefined) => async (registry: string) => {
      asked.push(`${secret} ${registry}`)
      return { kind: 'none' } as const
    }
    const shop = { name: 'shop', more: { driftDetection: 'live', registryAuth: 'team' } }
    const w = await pruneWorld({ apps: [shop], files: version('v1'), controller: { logins } })
    w.repo.commit(version('v2'))
    await w.pass()
    w.fake.rollBack('shop_app', 'rollback_paused')
    asked.length = 0
    await w.pass(2)
    expect([imagesOn(w.fake), asked]).toEqual([['keep_app app:1', 'shop_app app:v1'], []])
    await w.prune().service.apply('shop', { actor: root, approve: (await w.prune().service.application('shop')).planHash })
    await w.settle()
    expect([imagesOn(w.fake), asked]).toEqual([['keep_app app:1', 'shop_app app:v2'], ['team docker.io']])
  })
})
