/** A commit replaces the release `shop` with `next`. */
import { describe, expect, it } from 'vitest'
import { root } from '../../support/engine.ts'
import { pruneWorld, wholeShop } from '../../support/prune-sweeps.ts'
import { compose, releaseFile } from '../../support/prune-world.ts'

const crashed = { state: 'failed', desiredState: 'shutdown', error: 'exit 1' }

const replaced = async (tasks = [{}], next = compose()) => {
  const w = await pruneWorld({ apps: [{ name: 'shop', policy: { prune: true } }] })
  w.fake.tasks.set('next_app', tasks)
  w.repo.commit({ 'shop.releases.yaml': releaseFile({ next: {} }), 'next.yml': next })
  await w.pass()
  return {
    ...w,
    rollout: async () => (await w.prune().service.application('shop')).rollout,
    why: async () => (await w.prune().service.explain('shop_app'))[0]?.why,
    override: () => w.prune().service.letPass('shop', { actor: root, reason: 'it is optional' }),
  }
}

describe('a dropped release', () => {
  it('stays while its successor crashes between checks, and is deleted once that has ended', async () => {
    const w = await replaced()
    expect([await w.stages(), await w.why()]).toEqual([
      ['shop quarantine'],
      expect.stringContaining('service next_app: it must run for 3m'),
    ])
    for (let crash = 0; crash < 3; crash++) {
      w.fake.tasks.get('next_app')?.unshift(crashed)
      await w.pass()
    }
    expect([w.replicas('shop_app'), await w.why()]).toEqual([2, expect.stringContaining('service next_app: a task failed in the last 3m')])
    expect(await w.rollout()).toMatchObject({ state: 'failed', workedAt: null, services: [{ release: 'next', service: 'next_app' }] })
    await w.pass(2)
    expect([w.names(), (await w.rollout()).state]).toEqual([[], 'worked'])
  })

  it('stays while a clock jump pauses expiry', async () => {
    const w = await replaced()
    const pausedAt = await w.store.now()
    w.store.pausedAt = () => pausedAt
    await w.pass(4)
    expect(w.replicas('shop_app')).toBe(2)
    w.store.pausedAt = undefined
    await w.pass(4)
    expect(w.names()).toEqual([])
  })

  it('waits a whole grace period for a successor that starts late', async () => {
    const w = await replaced([{ state: 'pending' }])
    await w.pass(2)
    w.fake.tasks.clear()
    await w.pass(3, 60_000)
    expect(w.replicas('shop_app')).toBe(2)
    await w.pass(1, 60_000)
    expect(w.replicas('shop_app')).toBe(0)
  })

  it('is deleted after a restart although its successor has since drifted', async () => {
    const w = await replaced()
    await w.pass()
    w.fake.change('service', 'next_app', (spec) => Object.assign(spec.TaskTemplate.ContainerSpec, { Env: ['DEBUG=1'] }))
    await w.restart()
    await w.pass(2)
    expect(w.names()).toEqual([])
  })

  it('loses nothing more once its successor fails between two deletions', async () => {
    const w = await replaced()
    w.wire.after = (call) => {
      if (call.startsWith('DELETE /services')) w.fake.tasks.set('next_app', [crashed])
    }
    await w.pass(3)
    expect(w.wire.deleted).toEqual(['shop_app'])
    w.fake.tasks.clear()
    await w.pass(2)
    expect(w.names()).toEqual([])
  })

  it('is deleted after an override, which covers only one commit', async () => {
    const w = await replaced([crashed])
    expect(await w.why()).toContain('leasehold swarm override shop')
    await w.override()
    w.repo.commit({ 'next.yml': compose('app:2') })
    await w.pass(3)
    expect(w.names()).toEqual(wholeShop)
    await w.override()
    await w.pass(2)
    expect(w.names()).toEqual([])
    await expect(w.override()).rejects.toMatchObject({ code: 'bad_request' })
  })

  it.each([
    ['refused', compose('NOT AN IMAGE')],
    ['unreadable', '{'],
  ])('is replaced at the next poll after the fix of a commit that stayed %s', async (_, bad) => {
    const w = await replaced([{}], bad)
    await w.pass(4)
    w.repo.commit({ 'next.yml': compose() })
    const { dueAt, failures } = await w.prune().service.application('shop')
    expect([dueAt - (await w.store.now()), failures]).toEqual([180_000, 5])
    await w.pass()
    expect(w.replicas('next_app')).toBe(1)
  })
})
