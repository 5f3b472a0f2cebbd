/** Each backend has its own timing. The providers are written like packages from before `timingOf`. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { addBackend } from '../../src/engine/admin/index.ts'
import { updateBackend } from '../../src/engine/admin/backends/update.ts'
import { unenrolledWork } from '../../src/engine/sweep/load.ts'
import { cloudBackends, cloudProvider } from '../../src/plugin/index.ts'
import { findBackend } from '../../src/store/backends.ts'
import { insertProject } from '../../src/store/projects.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { leaseOn, manualEngine, root } from '../support/engine.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'

const defaults = {
  visibilitySeconds: 0,
  createDeadlineSeconds: 60,
  callDeadlineSeconds: 30,
  bootDeadlineSeconds: 600,
  backstopSeconds: 300,
  marginSeconds: 600,
}
const slow = { createDeadlineSeconds: 7200, backstopSeconds: 9000, marginSeconds: 86_400 }

const packages = {
  /** Its stored settings do not show the timing. */
  cloudBackends(methods) {
    const parse = (given) => ({ ...defaults, ...given.delays })
    const { timing, configOf } = cloudBackends(defaults, parse, () => null)
    return {
      provider: cloudProvider(timing, { ...methods, parseConfig: (given) => configOf(given) && given }),
      set: (delays) => ({ delays }),
    }
  },
  getters(methods) {
    const slowest = { ...defaults }
    const parseConfig = (given) => {
      for (const key of Object.keys(defaults)) slowest[key] = Math.max(slowest[key], given[key] ?? 0)
      return { ...defaults, ...given }
    }
    const provider = { ...methods, parseConfig }
    for (const key of Object.keys(defaults)) Object.defineProperty(provider, key, { get: () => slowest[key] })
    return { provider, set: (delays) => delays }
  },
}

describe.each(Object.keys(packages))('a provider package with %s', (kind) => {
  const start = async () => {
    const database = sqliteDatabase()
    const store = await database.open()
    onTestFinished(() => store.close().then(() => database.drop()))
    const scripted = scriptedProvider()
    const scope = async (config) => (config.account === 'typo' ? { kind: 'unknown', error: 'no such account' } : scripted.scope(config))
    const methods = Object.fromEntries(Object.entries({ ...scripted, scope }).filter(([key]) => !(key in defaults)))
    const { provider, set } = packages[kind](methods)
    const engine = await manualEngine(store, provider)
    const { context } = engine
    await store.write((tx) => insertProject(tx, 'other'))
    const add = (name, delays, { project = 'default', account = 'scripted:one' } = {}) =>
      addBackend(context, root, { name, project, provider: 'scripted', config: { account, ...set(delays) } })
    await add('plain', {})
    /** In seconds. */
    const timingOf = async (backend) => {
      await leaseOn(engine, { backend, ttlSeconds: 1000 })
      const { attemptToken, maximumLifetimeSeconds } = scripted.requests.at(-1)
      const attempt = await store.read(({ db }) =>
        db.selectFrom('attempts').selectAll().where('token', '=', attemptToken).executeTakeFirst(),
      )
      const work = await unenrolledWork(context, await store.read((session) => findBackend(session, 'default', backend)))
      return {
        createDeadlineSeconds: Math.round((attempt.deadline_at - attempt.called_at) / 60_000) * 60,
        backstopSeconds: Math.round((maximumLifetimeSeconds - 1000) / 100) * 100,
        marginSeconds: work.marginMs / 1000,
      }
    }
    return { add, timingOf, update: (name, delays) => updateBackend(context, root, name, { config: set(delays) }) }
  }
  const plain = { createDeadlineSeconds: 60, backstopSeconds: 300, marginSeconds: 600 }

  it('is not slowed by a refused backend, or by one in another account or project', async () => {
    const { add, timingOf } = await start()
    await expect(add('refused', slow, { account: 'typo' })).rejects.toThrow('was not added')
    await add('elsewhere', slow, { account: 'scripted:two' })
    await add('theirs', slow, { project: 'other' })
    expect([await timingOf('plain'), await timingOf('elsewhere')]).toEqual([plain, slow])
  })

  it("sweeps a project's shared account with its longest margin, until that is lowered", async () => {
    const { add, update, timingOf } = await start()
    await add('slow', slow)
    expect(await timingOf('plain')).toEqual({ ...plain, marginSeconds: slow.marginSeconds })
    await update('slow', plain)
    expect(await timingOf('plain')).toEqual(plain)
  })
})
