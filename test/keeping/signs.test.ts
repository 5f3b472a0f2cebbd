/** Each sign on each path to a deletion. Every case is its own twin: once the sign is lifted, the box is deleted without an operator. */
import { describe, expect, it } from 'vitest'
import { addFreeze, addHold, approvePlan, createFleet, listPlans, removeFreeze, removeHold } from '../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { withAws } from '../support/aws/suite.ts'
import { drain } from '../support/drain.ts'
import { root } from '../support/engine.ts'
import { tier } from '../support/tiers.ts'
import { aws, azure, gcp, hetzner, simulated } from './clouds.ts'

const hold = async ({ engine, provider }, box, id) => {
  const target = `${provider}/${box.location}/${id}`
  const added = await addHold(engine.context, root, { targetType: 'resource', targetID: target, reason: 'wanted' })
  return () => removeHold(engine.context, root, added.id)
}

/** Each sets a sign, and returns the function that lifts it. */
const groupSigns = {
  'a hold on the machine': (e, box) => hold(e, box, box.machine),
  'a hold on a member': (e, box) => hold(e, box, box.member),
  async 'a freeze'({ engine }) {
    await addFreeze(engine.context, root, { reason: 'incident' })
    return () => removeFreeze(engine.context, root, '*')
  },
  'DoNotDelete on the machine': (_e, box) => box.labelMachine('DoNotDelete', 'true'),
  'keep-from-leasehold on a member': (_e, box) => box.labelMember('keep-from-leasehold', 'true'),
  "the provider's protection": (_e, box) => box.protect(),
  'a foreign resource in the cascade': async (_e, box) => (await box.attachForeign()).undo,
}

const sweeps = async (e) => {
  await e.sweep(2)
  await e.pass(10)
}

/** `make` returns a box, `end` starts the path, and `wait` gives the engine ample time. */
const paths = {
  release: { make: (e) => e.box(), end: (e, box) => e.end(box.lease.id), wait: (e) => e.pass(20, 2) },
  expiry: { make: (e) => e.box({ idleTimeoutSeconds: 300 }), end: (e) => e.pass(5, 5), wait: (e) => e.pass(20, 2) },
  sweep: { make: (e) => e.box(), end: (e, box) => e.abandon(box.lease), wait: sweeps },
  'a rollback': {
    make: (e) => e.box(),
    async end(e, box) {
      await e.end(box.lease.id)
      await e.store.write(({ db }) => db.updateTable('removals').set({ cause: 'create-interrupted' }).execute())
    },
    wait: (e) => e.pass(20, 2),
  },
  'a return to the pool': {
    async make(e) {
      await createFleet(e.engine.context, root, { name: 'ci', size: 1 })
      await e.pass(3)
      const { lease } = await createLease(e.engine.context, root, { fleet: 'ci' })
      await drain(e.engine)
      e.cloud.leave(lease.cloudID, 'data')
      return e.boxOf(lease)
    },
    end: (e, box) => releaseLease(e.engine.context, root, box.lease.id, {}),
    wait: (e) => e.pass(20, 2),
    /** A wipe loses the data as a deletion does. */
    has: (e, id) => e.exists(id) && (e.cloud.get(id).kind !== 'machine' || e.cloud.contents(id).includes('data')),
  },
}

const table = (provider, open, { on, signs = Object.keys(groupSigns), hasFlag = true }) => {
  const begin = async (name) => {
    const e = Object.assign(await open(), { provider })
    const { make, end, wait, has = () => false } = paths[name]
    const box = await make(e)
    const isThere = async (id) => ('has' in paths[name] ? has(e, id) : e.exists(id))
    return {
      e,
      box,
      wait: () => wait(e),
      run: async () => {
        await end(e, box)
        await wait(e)
      },
      there: async () => ({ machine: await isThere(box.machine), member: await e.exists(box.member) }),
    }
  }

  describe.each(on)('%s', (path) => {
    it.each(signs)('keeps the group with %s, until that is lifted', async (sign) => {
      const { e, box, run, wait, there } = await begin(path)
      const lift = await groupSigns[sign](e, box)
      await run()
      expect(await there()).toEqual({ machine: true, member: true })
      await lift()
      await wait()
      expect(await there()).toMatchObject(path === 'a return to the pool' ? { machine: false } : { machine: false, member: false })
    })

    it.runIf(hasFlag)('deletes the machine, and labels and keeps a member whose flag was turned off', async () => {
      const { e, box, run, wait, there } = await begin(path)
      await box.turnFlagOff()
      await run()
      await sweeps(e)
      expect(await there()).toEqual({ machine: false, member: true })
      expect(await box.memberLabels()).toMatchObject({ 'keep-from-leasehold': 'saved' })
      expect((await e.findings()).map(({ message }) => message).join()).toContain(box.member)
      await box.unlabelMember('keep-from-leasehold')
      await wait()
      expect(await there()).toEqual({ machine: false, member: false })
    })

    it(`${path === 'sweep' ? 'keeps' : 'ends'} a box with a policy's tag`, async () => {
      const { box, run, there } = await begin(path)
      await box.labelMachine('backup-retention', '30d')
      await run()
      expect(await there()).toMatchObject({ machine: path === 'sweep' })
    })

    it.runIf(path !== 'sweep')('ends a box, and leaves a foreign resource that is only attached', async () => {
      const { e, box, run } = await begin(path)
      const { id } = await box.attachForeignWithoutCascade()
      await run()
      expect(await e.exists(box.machine)).toBe(false)
      expect(id === undefined || (await e.exists(id))).toBe(true)
    })
  })

  it('deletes a stopped orphan', async () => {
    const { box, run, there } = await begin('sweep')
    await box.stop()
    await run()
    expect(await there()).toEqual({ machine: false, member: false })
  })

  it('deletes an orphan that was seen stopped and then running only after an approval', async () => {
    const { e, box, wait, there } = await begin('sweep')
    await box.stop()
    await e.abandon(box.lease)
    await e.sweep()
    await box.start()
    await wait()
    expect(await there()).toEqual({ machine: true, member: true })
    const [plan] = await listPlans(e.engine.context, root, { state: 'waiting', limit: 10 })
    await approvePlan(e.engine.context, root, plan.id, 'not needed')
    await wait()
    expect(await there()).toEqual({ machine: false, member: false })
  })
}

const onClouds = tier === 'release' ? ['expiry', 'sweep'] : ['expiry']
/** Holds and freezes are rows of the database, so the clouds are tried with one of them. */
const ofProviders = Object.keys(groupSigns).filter((sign) => sign !== 'a freeze' && sign !== 'a hold on the machine')

describe('simulated', () => {
  table('simulated', simulated, { on: Object.keys(paths) })
})
describe('gcp', () => {
  table('gcp', gcp, { on: onClouds, signs: ofProviders })
})
describe('hetzner', () => {
  table('hetzner', hetzner, { on: onClouds, signs: ofProviders })
})
describe('azure', () => {
  table('azure', azure, { on: onClouds, signs: ofProviders.filter((sign) => sign !== "the provider's protection"), hasFlag: false })
})
/** moto is slow. */
const onAws = tier === 'release' ? ofProviders : ['DoNotDelete on the machine']
withAws('aws', () => table('aws', aws, { on: onClouds, signs: onAws }))
