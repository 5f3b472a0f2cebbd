/** A wait hides no newer commit, and no failed read ends it. */
import { describe, expect, it } from 'vitest'
import { readEvents } from '../../../src/store/events.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { compose, imagesOn, releaseFile, toldOf } from '../../support/prune-world.ts'
import { advance } from '../../support/stores.ts'

const stack = (services) => JSON.stringify({ services })
const starting = [{ state: 'starting' }]
const unplaced = [{ state: 'pending', error: 'no suitable node (1 node not available for new tasks)' }]
const crashing = [{ state: 'failed', desiredState: 'shutdown', error: 'exit 1' }, { state: 'ready' }]
const long = { timeout: 120_000 }

/** `base` is wave 0 and `front` wave 1. Both have worked. */
const waves = async ({ base = { app: { image: 'app:1' } }, policy = {}, tasks = {} } = {}) => {
  const clock = { ms: 1_000_000 }
  const w = await pruneWorld({
    apps: [],
    files: { 'a.releases.yaml': releaseFile({ base: {}, front: { wave: 1 } }), 'base.yml': stack(base), 'front.yml': compose() },
    controller: { clock },
  })
  for (const [name, given] of Object.entries(tasks)) w.fake.tasks.set(name, given)
  w.declare({ name: 'a', policy: { interval: '20s', timeout: '1m', ...policy } })
  await w.pass()
  const shown = () => w.prune().service.application('a')
  const apply = async () => {
    await w.prune().service.apply('a', { actor: root })
    await w.settle()
    return (await shown()).ended
  }
  if (policy.automated === false) await apply()
  await w.pass(2)
  const image = (name: string) => w.service(name).spec.TaskTemplate.ContainerSpec.Image
  return {
    ...w,
    shown,
    apply,
    image,
    /** Runs each step once, that many seconds after the service is next updated. */
    afterUpdate(name: string, steps: Record<number, () => unknown>) {
      let updatedAt = Infinity
      w.wire.after = (call) => {
        if (call === `POST /services/${w.service(name).id}/update`) updatedAt = Math.min(updatedAt, clock.ms)
      }
      w.wire.before = async () => {
        const due = Object.keys(steps).find((seconds) => clock.ms >= updatedAt + Number(seconds) * 1000)
        if (due === undefined) return
        const step = steps[due]
        delete steps[due]
        await step()
      }
    },
  }
}

describe('a wave whose new version hangs', long, () => {
  const hang = (w, meanwhile) => {
    w.repo.commit({ 'base.yml': compose('app:bad'), 'front.yml': compose('app:bad') })
    w.fake.tasks.set('base_app', starting)
    w.afterUpdate('base_app', { 2: meanwhile })
  }
  const revert = (w) => w.repo.commit({ 'base.yml': compose(), 'front.yml': compose() })
  const images = (w) => [w.image('base_app'), w.image('front_app')]

  it('is reverted at the next poll', async () => {
    const w = await waves()
    hang(w, () => revert(w))
    await w.pass()
    expect([images(w), await w.shown()]).toMatchObject([['app:1', 'app:1'], { sync: 'synced', error: null }])
  })

  it('keeps waiting after a commit that declares the same, and reports its own result', async () => {
    const w = await waves({ policy: { wait: true } })
    w.repo.commit({ 'front.yml': compose('app:bad') })
    w.fake.tasks.set('front_app', starting)
    w.afterUpdate('front_app', { 2: () => w.repo.commit({ 'README.md': 'A typo.' }) })
    await w.pass()
    expect(await toldOf(w.store, 'a')).toContain('application.sync-failed')
  })

  it('is reverted after a webhook, before any poll', async () => {
    const w = await waves({ policy: { interval: '3m' } })
    hang(w, async () => {
      revert(w)
      await w.prune().service.pushed()
      await w.prune().tick()
      await advance(w.store, 1000)
      await w.prune().tick()
    })
    await w.pass()
    expect([images(w), (await w.shown()).error]).toEqual([['app:1', 'app:1'], null])
  })

  it('supersedes a manual apply, which then does not cover the newer commit', async () => {
    const w = await waves()
    hang(w, () => w.repo.commit({ 'base.yml': compose('app:3'), 'front.yml': compose() }))
    expect(await w.apply()).toMatchObject({ outcome: 'failed', text: mentions('base deployed', 'superseded by commit') })
    const events = await readEvents(w.store, { project: null, after: 0, limit: 500, target: 'a' })
    const last = events.findLast(({ event }) => event.code === 'application.synced')
    expect([images(w), JSON.stringify(last).includes(`"${root.name}"`)]).toEqual([['app:3', 'app:1'], false])
  })

  it('shows in the status during the wait', async () => {
    const w = await waves()
    let shown
    hang(w, () => {})
    w.afterUpdate('base_app', {
      20: async () => {
        shown = await w.shown()
      },
    })
    await w.pass()
    expect(shown).toMatchObject({ sync: 'out-of-sync', health: 'progressing', rollout: { why: mentions('base_app: 0 of 1 running') } })
  })

  it('is not interrupted under manual sync', async () => {
    const w = await waves({ policy: { automated: false } })
    hang(w, () => revert(w))
    expect([await w.apply(), images(w)]).toMatchObject([{ text: mentions('after waiting 60 s') }, ['app:bad', 'app:1']])
  })

  it('keeps waiting beside a commit that cannot be rendered', async () => {
    const w = await waves()
    hang(w, () => w.repo.commit({ 'base.yml': 'services: [' }))
    await w.pass()
    expect([images(w), (await w.shown()).error]).toEqual([['app:bad', 'app:1'], mentions('after waiting 60 s')])
  })
})

describe.each([
  ['a job', { mode: 'replicated-job' }],
  ['a labelled task', { restart_policy: { condition: 'none' }, labels: { 'leasehold-role': 'task' } }],
])('a migration that is %s', long, (_, deploy) => {
  const migration = (image) => ({ migrate: { image, deploy } })

  it.each([
    ['changes it', { 'base.yml': stack(migration('migrate:3')) }, 'migrate:3'],
    ['drops it', { 'base.yml': compose() }, 'migrate:2'],
    ['leaves it alone', {}, 'migrate:2'],
  ])('holds the next wave until it ends, beside a commit that %s', async (__, files, image) => {
    const w = await waves({ base: migration('migrate:1'), policy: { timeout: '50s' }, tasks: { base_migrate: [{ state: 'complete' }] } })
    w.repo.commit({ 'base.yml': stack(migration('migrate:2')), 'front.yml': compose('app:2') })
    w.fake.tasks.set('base_migrate', [{}])
    let atItsEnd = []
    w.afterUpdate('base_migrate', {
      2: () => w.repo.commit({ ...files, 'front.yml': compose('app:3') }),
      45: () => {
        atItsEnd = [w.image('base_migrate'), w.image('front_app')]
        w.fake.tasks.set('base_migrate', [{ state: 'complete' }])
      },
    })
    await w.pass(2)
    expect([atItsEnd, w.image('base_migrate'), w.image('front_app')]).toEqual([['migrate:2', 'app:1'], image, 'app:3'])
  })
})

describe('an unchanged service of an earlier wave', long, () => {
  const db = { image: 'db:1' }

  describe.each([
    ['is unchanged', {}],
    ['has another change', { 'base.yml': stack({ db, app: { image: 'app:2' } }) }],
  ])('whose release %s', (_, files) => {
    it.each([
      ['no node', unplaced, 'app:2'],
      ['a crash', crashing, 'app:1'],
    ])('and that has %s leaves automated sync at the right image, and holds no manual apply', async (__, tasks, image) => {
      const w = await waves({ base: { db, app: { image: 'app:1' } } })
      w.fake.tasks.set('base_db', tasks)
      w.repo.commit({ ...files, 'front.yml': compose('app:2') })
      await w.pass()
      expect(w.image('front_app')).toBe(image)
      w.repo.commit({ 'front.yml': compose('app:3') })
      expect([(await w.apply()).outcome, w.image('front_app')]).toEqual(['applied', 'app:3'])
    })
  })

  it.each([
    ['image', { image: 'db:2' }],
    ['constraint', { ...db, deploy: { placement: { constraints: ['node.hostname == typo'] } } }],
  ])('is not one whose new %s finds no node', async (_, changed) => {
    const w = await waves({ base: { db } })
    w.fake.tasks.set('base_db', unplaced)
    w.repo.commit({ 'base.yml': stack({ db: changed }), 'front.yml': compose('app:2') })
    await w.pass(2)
    expect([(await w.apply()).outcome, w.image('front_app')]).toEqual(['failed', 'app:1'])
  })
})

it('names the label for a service that may be a migration, only if a wave follows it', long, async () => {
  const w = await waves()
  const once = (labels = {}) => stack({ app: { image: 'app:2', deploy: { restart_policy: { condition: 'none' }, labels } } })
  const planned = async (files) => {
    w.repo.commit(files)
    return (await w.prune().service.plan('a'))[0].plan.text
  }
  expect(await planned({ 'front.yml': once() })).not.toContain('warning')
  expect(await planned({ 'base.yml': once() })).toEqual(mentions('service base_app', 'leasehold-role: task'))
  expect(await planned({ 'base.yml': once({ 'leasehold-role': 'server' }) })).not.toContain('warning')
})

describe('a commit that waits for an image', long, () => {
  const digest = (digit: number) => `sha256:${String(digit).repeat(64)}`
  const names = ['a', 'b', 'c']
  const waiting = async () => {
    const login = { current: { kind: 'none' } }
    const w = await pruneWorld({ apps: [], controller: { logins: () => async () => login.current } })
    const push = (tag: number, pushed: string[]) => {
      for (const name of pushed) w.fake.registry.set(`corp.example/${name}:${tag}`, digest(tag))
      w.repo.commit({ 'shop.yml': stack(Object.fromEntries(names.map((name) => [name, { image: `corp.example/${name}:${tag}` }]))) })
    }
    push(1, names)
    w.declare({ name: 'shop' })
    await w.pass()
    push(2, ['a', 'b'])
    await w.pass()
    return { ...w, login, shown: () => w.prune().service.application('shop') }
  }
  const old = (w) => imagesOn(w.fake).filter((one) => one.endsWith(digest(1))).length

  it('asks only for that image, and then resolves all afresh', async () => {
    const w = await waiting()
    const from = w.fake.calls.length
    await w.pass(2)
    const lookups = w.fake.calls.slice(from).filter((call) => call.includes('/distribution/'))
    expect([new Set(lookups), old(w)]).toEqual([new Set(['GET /distribution/corp.example/c%3A2/json']), 3])
    w.fake.registry.set('corp.example/a:2', digest(3)).set('corp.example/c:2', digest(2))
    await w.pass()
    expect([old(w), imagesOn(w.fake)]).toEqual([0, expect.arrayContaining([`shop_a corp.example/a:2@${digest(3)}`])])
  })

  it('still waits when the tasks cannot be listed', async () => {
    const w = await waiting()
    w.wire.before = (call) => call === 'GET /tasks' && Promise.reject(new Error('no leader'))
    await w.pass()
    expect([old(w), (await w.shown()).error]).toEqual([3, mentions('tasks could not be listed', 'no leader')])
  })

  it('reports a failed login as one, also for --pull', async () => {
    const w = await waiting()
    w.login.current = { kind: 'failed', why: 'the helper exited' }
    const cause = 'cannot load the credentials for registry corp.example: the helper exited'
    await w.pass()
    expect([old(w), (await w.shown()).error]).toEqual([3, cause])
    w.repo.commit({ 'shop.yml': stack({ a: { image: 'corp.example/a:1' } }) })
    await w.pass()
    await w.prune().service.apply('shop', { actor: root, pull: true })
    await w.settle()
    expect((await w.shown()).ended).toMatchObject({ outcome: 'failed', text: mentions(cause) })
  })
})
