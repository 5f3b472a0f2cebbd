import { describe, expect, it } from 'vitest'
import { listBackends } from '../../../src/engine/admin/backends/backends.ts'
import { createDeclarations } from '../../../src/engine/admin/backends/declared.ts'
import { listProjects } from '../../../src/engine/admin/access/projects.ts'
import { runDoctor } from '../../../src/engine/admin/health/doctor.ts'
import { listFleets } from '../../../src/engine/admin/backends/fleets.ts'
import { parseBackends, parseFleets, parseProjects } from '../../../src/model/settings/declared.ts'
import { manualEngine, root } from '../../support/engine.ts'
import { scriptedProvider } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'

describe('the settings', () => {
  it.each([
    [parseBackends, { A: { provider: 'aws' } }, 'write NAME or PROJECT/NAME'],
    [parseBackends, { a: {} }, 'provider must be the name of a provider'],
    [parseBackends, { a: 'aws' }, 'it must be a mapping'],
    [parseBackends, { a: { provider: 'aws', region: 'x' } }, 'unknown key "region"'],
    [parseBackends, { a: { provider: 'aws' }, 'default/a': { provider: 'aws' } }, 'declared twice'],
    [parseBackends, { a: { provider: 'aws', default: true }, b: { provider: 'aws', default: true } }, 'several default backends'],
    [parseFleets, { a: { size: -1 } }, 'size must be an integer'],
    [parseFleets, { a: { size: 1, ttl: 'soon' } }, 'ttl must be a duration'],
    [parseProjects, { web: { monthlyCap: 5 } }, 'monthlyCap needs a currency'],
    [parseProjects, { web: { monthlycap: 5 } }, 'did you mean "monthlyCap"?'],
    [parseProjects, { 'a/b': {} }, 'a name has at most'],
    [parseFleets, [], 'must be a mapping'],
  ])('%# refuse a bad entry', (parse, given, message) => expect(() => parse(JSON.stringify(given))).toThrow(message))
})

eachStore('a declared backend whose stored settings differ in form', (open) => {
  const parseConfig = ({ ownerTag = true }) => {
    if (typeof ownerTag !== 'boolean') throw new Error('ownerTag must be true or false')
    return { ownerTag }
  }

  it.each([
    ['is not updated if they only omit a default', {}, {}, {}],
    ['is updated if the declaration changes that default', {}, { ownerTag: false }, { ownerTag: false }],
    ['is updated if they are invalid', { ownerTag: 'maybe' }, {}, { ownerTag: true }],
  ])('%s', async (_, stored, config, expected) => {
    const provider = { ...scriptedProvider(), parseConfig, timingOf: () => ({}) }
    const { context } = await manualEngine(await open(), provider)
    await context.store.write(({ db }) =>
      db
        .updateTable('backends')
        .set({ config: JSON.stringify(stored) })
        .execute(),
    )
    await createDeclarations(context, [{ project: 'default', name: 'local', provider: provider.name, config }], [])()
    const row = await context.store.read(({ db }) => db.selectFrom('backends').select('config').executeTakeFirstOrThrow())
    expect([JSON.parse(row.config), context.unapplied.size]).toEqual([expected, 0])
  })
})

eachStore('declared backends and fleets', (open) => {
  const setUp = async () => {
    const provider = scriptedProvider()
    const { context } = await manualEngine(await open(), provider)
    const declare = (backends, fleets = {}) =>
      createDeclarations(context, parseBackends(JSON.stringify(backends)), parseFleets(JSON.stringify(fleets)))
    const backend = async (name) => (await listBackends(context, root)).find((one) => one.name === name)
    const problems = async () =>
      (await runDoctor(context, root, null)).filter(({ name }) => name === 'configuration file').map(({ message }) => message)
    const events = () => context.store.read(({ db }) => db.selectFrom('events').select('code').execute())
    return { provider, context, declare, backend, problems, events }
  }
  const lab = { provider: 'scripted', config: { a: 1, b: { x: 1, y: 2 } } }

  it('are created with their project, once, also by replicas that start together', async () => {
    const { context, declare, backend, problems, events } = await setUp()
    const start = (config = lab.config) => declare({ 'web/lab': { ...lab, config } }, { 'web/warm': { size: 2, ttl: '2h' } })()
    await Promise.all([start(), start()])
    expect(await problems()).toEqual([])
    expect(await backend('lab')).toMatchObject({ project: 'web', isDefault: true, config: lab.config })
    expect(await listFleets(context, root)).toMatchObject([{ project: 'web', backend: 'lab', size: 2, ttlSeconds: 7200 }])
    const before = await events()
    await start({ b: { y: 2, x: 1 }, a: 1 })
    expect(await events()).toEqual(before)
  })

  it('include projects, whose limits follow the file', async () => {
    const { context, events } = await setUp()
    const declare = async (web) => {
      await createDeclarations(context, [], [], parseProjects(JSON.stringify({ web })))()
      return (await listProjects(context, root)).find(({ name }) => name === 'web')
    }
    const limits = { monthlyCap: 500, currency: 'USD', maxTtl: '8h', allowRetain: false }
    expect(await declare(limits)).toMatchObject({ maxTtlSeconds: 28_800, allowRetain: false, monthlyCap: { amount: 500, currency: 'USD' } })
    const before = await events()
    await declare(limits)
    expect(await events()).toEqual(before)
    expect(await declare(null)).not.toHaveProperty('monthlyCap')
  })

  it('follow the file, but are not deleted with their entry', async () => {
    const { context, declare, backend } = await setUp()
    await declare({ lab }, { warm: { size: 2, backend: 'lab' } })()
    expect((await backend('lab')).isDefault).toBe(false)
    await declare({ lab: { provider: 'scripted', default: true, config: { a: 2 } } }, { warm: { size: 1, backend: 'lab' } })()
    await declare({})()
    expect(await backend('lab')).toMatchObject({ isDefault: true, deletedAt: null })
    expect((await backend('lab')).config).toEqual({ a: 2 })
    expect(await listFleets(context, root)).toMatchObject([{ size: 1, state: 'running' }])
  })

  it('never move to another account or provider, and a fleet changes only its size, image and type', async () => {
    const { context, declare, backend, problems } = await setUp()
    await declare({ lab }, { warm: { size: 1 } })()
    await declare({ lab: { ...lab, config: { account: 'scripted:two' } }, local: { provider: 'aws' } }, { warm: { size: 3, ttl: '3h' } })()
    expect(await problems()).toEqual([
      expect.stringContaining('lead to account'),
      expect.stringContaining('uses provider scripted'),
      expect.stringContaining('only its size, image and type can change, not ttl'),
    ])
    expect((await backend('lab')).config).toEqual(lab.config)
    expect(await listFleets(context, root)).toMatchObject([{ size: 1 }])
  })

  it('are retried while their account cannot be read', async () => {
    const { provider, context, declare, problems } = await setUp()
    const scope = provider.scope.bind(provider)
    provider.scope = async () => ({ kind: 'unknown', error: 'timed out' })
    const apply = declare({ lab }, { warm: { size: 1, backend: 'lab' } })
    await apply()
    expect(await problems()).toEqual([
      expect.stringMatching(/backend default\/lab .*timed out/),
      expect.stringContaining('fleet default/warm'),
    ])
    provider.scope = scope
    await apply()
    expect(await problems()).toEqual([])
    expect(await listFleets(context, root)).toMatchObject([{ backend: 'lab' }])
  })
})
