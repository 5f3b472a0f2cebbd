/** Machines that are newer than a restored backup. */
import { describe, expect, it } from 'vitest'
import { reviewList } from '../../src/cli/output/review-text.ts'
import {
  addBackend,
  addHold,
  adoptInstallation,
  createFleet,
  createProject,
  forkInstallation,
  getKeeping,
  listFleets,
  listHolds,
  readStatus,
  removeHold,
  rotateKey,
} from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { listMachines } from '../../src/engine/explain/machines.ts'
import { withAws } from '../support/aws/suite.ts'
import { adopt, backUp, previewOf } from '../support/backup.ts'
import { drain, runSweep } from '../support/drain.ts'
import { root } from '../support/engine.ts'
import { advance } from '../support/stores.ts'
import { aws, azure, gcp, hetzner, simulated } from './clouds.ts'
import { answer, discardNow, never, priced, reportOnly, retain, short, wrapProvider } from './support.ts'
import { cliOn } from './cli.ts'

const hour = { ttlSeconds: 3600, idleTimeoutSeconds: 1800 }
const newer = 'protected.newer-than-backup'

const status = (e) => readStatus(e.engine.context, root, { version: 'test', expiryPaused: null })
const rows = (e, table) => e.store.read(({ db }) => db.selectFrom(table).selectAll().execute())
const reasons = async (e) =>
  (await rows(e, 'findings'))
    .flatMap((row) => (row.state === 'open' ? (JSON.parse(row.evidence).verdict?.reason ?? row.code) : []))
    .toSorted()
const hold = (e, targetID, actor = root, targetType = 'resource') =>
  addHold(e.engine.context, actor, { targetType, targetID, reason: 'in use' })
const deadlineOf = (e, { machine }) => new Date(e.cloud.look(machine).deadlineAt).toISOString()
const machines = (e) => listMachines(e.engine.context, root, { sort: 'name', order: 'asc', limit: 100, offset: 0 })

/** Makes one box after the backup, and restores that. */
const restored = async (e, input = {}, meanwhile = async (_box) => {}) => {
  const restore = await backUp(e.store)
  const box = await e.box(input)
  await meanwhile(box)
  await e.pass(1)
  await restore()
  await e.pass(1)
  return box
}

/** Runs the discard that each finding prints, and lets the sweeps work. */
const discardAll = async (e) => {
  for (const { message } of await e.findings())
    for (const key of /"leasehold discard (.+) --reason/.exec(message)[1].split(' ')) await discardNow(e, key)
  await e.sweep(3)
  await e.pass(10)
  await e.sweep()
}

const recordsAndDiscards = async (e) => {
  const box = await restored(e)
  const made = await e.leftovers()
  await adopt(e.engine)
  expect(await reasons(e)).toEqual([newer])
  await e.sweep(3)
  expect([await e.leftovers(), await rows(e, 'leases'), await rows(e, 'removals')]).toEqual([made, [], []])
  expect(await machines(e)).toMatchObject([{ kind: 'orphan', cloudID: box.machine, owner: 'root' }])
  await discardNow(e, box.machine)
  await e.sweep(3)
  await e.pass(10)
  await e.sweep()
  expect([await e.leftovers(), await reasons(e), await machines(e)]).toEqual([[], [], []])
}

withAws('a newer machine on aws', () => {
  it('is recorded, and one discard deletes it with its key pair', async () => recordsAndDiscards(await aws()))
})

describe('a machine that is newer than the backup', () => {
  it.each(Object.entries({ simulated, gcp, hetzner, azure }))(
    'on %s is recorded without a lease, and deleted only by a discard',
    async (_, open) => recordsAndDiscards(await open()),
  )

  it('is counted and needs review, and its backstop still ends it', async () => {
    const e = await simulated(priced)
    const box = await restored(e, hour)
    const deadline = deadlineOf(e, box)
    expect(await previewOf(e.engine)).toContain(`${box.machine} (owner root, backstop at ${deadline})`)
    expect((await status(e)).notCounted).toContain('not listed or counted')
    await adopt(e.engine)
    await e.pass(1)
    const { notCounted, running, review } = await status(e)
    expect([notCounted, running.count, running.perHour]).toEqual([null, 1, [expect.objectContaining({ amount: 0.5 })]])
    expect(review.items).toMatchObject([{ message: expect.stringContaining(`may still be in use (owner root, backstop at ${deadline})`) }])
    expect((await machines(e))[0].endedBy).toContain('its backstop at')
    expect((await answer(e, box.machine)).join()).toContain('be destroyed with its disk at')
    expect((await getKeeping(e.engine.context, root, box.machine, never)).signs[0].text).toContain(
      `in use (owner root, backstop at ${deadline})`,
    )
    await e.pass(75, 5)
    expect([e.leftovers(), await reasons(e), await machines(e)]).toEqual([[], [], []])
  })

  it.each(['before', 'after'])('outlives its backstop under a hold from %s the adoption', async (when) => {
    const e = await simulated()
    const box = await restored(e, hour)
    if (when === 'after') await adopt(e.engine)
    const deadline = deadlineOf(e, box)
    const { id, warning } = await hold(e, box.machine)
    expect(warning).toEqual(when === 'after' ? undefined : expect.stringContaining(`will be destroyed at ${deadline}`))
    expect((await answer(e, box.machine)).join().includes(`destroyed at ${deadline}`)).toBe(when === 'before')
    if (when === 'before') await adopt(e.engine)
    await e.pass(48 * 60, 240)
    expect(e.exists(box.machine)).toBe(true)
    await expect(discardNow(e, box.machine)).rejects.toThrow('First lift the hold')
    await removeHold(e.engine.context, root, id)
    await e.pass(32 * 60, 240)
    expect(e.exists(box.machine)).toBe(false)
  })

  it('is explained without its old backstop while it is held, and ends by a discard', async () => {
    const e = await simulated()
    const box = await restored(e, hour)
    await adopt(e.engine)
    const old = `backstop at ${deadlineOf(e, box)}`
    const explained = async () => JSON.stringify(await explainKey(e.engine.context, root, box.machine, never))
    expect(await explained()).toContain(old)
    await hold(e, box.machine)
    expect(await explained()).not.toContain(old)
    expect((await machines(e))[0].endedBy).toBe('"leasehold discard" (blocked by: hold)')
    reportOnly(e)
    expect((await machines(e))[0].endedBy).toBe('manual deletion (blocked by: hold)')
  })

  it('has its real backstop in the finding and in explain, once a hold has postponed it and was lifted', async () => {
    const e = await simulated()
    const box = await restored(e, hour)
    await adopt(e.engine)
    const old = deadlineOf(e, box)
    const { id } = await hold(e, box.machine)
    await e.pass(10)
    await removeHold(e.engine.context, root, id)
    await e.pass(1)
    const real = deadlineOf(e, box)
    expect(real > old).toBe(true)
    for (const text of [(await e.findings())[0].message, JSON.stringify(await explainKey(e.engine.context, root, box.machine, never))]) {
      expect(text).toContain(`backstop at ${real}`)
      expect(text).not.toContain(old)
    }
  })

  it.each([true, false])("gets adoption's hold only if its backstop was postponed (%s)", async (isRetained) => {
    const e = await simulated()
    const box = await restored(e, hour, async ({ lease }) => isRetained && (await retain(e, lease)))
    expect((await previewOf(e.engine)).includes(`holds the newer machines simulated/sim-a/${box.machine} indefinitely`)).toBe(isRetained)
    await adopt(e.engine)
    await e.pass(27 * 60, 180)
    expect([e.exists(box.machine), (await listHolds(e.engine.context, root)).length]).toEqual([isRetained, Number(isRetained)])
  })

  it('stays if it was retained on a provider whose deadline does not show that', async () => {
    const e = await hetzner()
    const box = await restored(e, short, ({ lease }) => retain(e, lease))
    await adopt(e.engine)
    await e.pass(48 * 60, 240)
    expect([e.exists(box.machine), await reasons(e)]).toEqual([true, [newer]])
  })

  it('is not confused with a replacement that has its name and tags', async () => {
    const e = await hetzner()
    const box = await restored(e)
    await adopt(e.engine)
    await discardNow(e, box.machine)
    const { servers } = e.world.fake
    const old = e.world.serverOf({ nativeId: box.machine })
    box.deleteMachine()
    servers.set(old.id + 500, { ...old, id: old.id + 500, public_net: { ...old.public_net, ipv4: null, ipv6: null } })
    await e.sweep(4)
    expect([servers.size, await reasons(e)]).toEqual([1, expect.arrayContaining(['contradiction.another-identity'])])
  })

  it('has the name that "machines" shows in a discard and in its refusal', async () => {
    const e = await simulated()
    const box = await restored(e)
    await adopt(e.engine)
    const [{ name }] = await machines(e)
    const { id } = await hold(e, box.machine)
    const refusal = await discardNow(e, box.machine).catch(({ message }) => message)
    expect(refusal).toContain(`${name} is kept`)
    expect(refusal).not.toContain('in_')
    await removeHold(e.engine.context, root, id)
    expect((await discardNow(e, box.member)).name).toBe(`simulated/sim-a/${box.member}`)
    expect((await discardNow(e, box.machine)).name).toBe(name)
  })

  it('needs a discard of its machine, and one of a part is not enough', async () => {
    const e = await simulated()
    const box = await restored(e)
    await adopt(e.engine)
    await discardNow(e, box.member)
    await e.sweep(3)
    expect([e.exists(box.machine), e.exists(box.member), await reasons(e)]).toEqual([true, true, [newer]])
  })

  it.each([false, true])('is deleted by a discard despite "warmup --keep", unless a part has its own label (%s)', async (isLabelled) => {
    const e = await simulated()
    const box = await restored(e, { keep: true }, ({ member }) => isLabelled && e.cloud.addTags(member, { team_keep: 'yes' }))
    await adopt(e.engine)
    await discardNow(e, box.machine)
    await e.sweep(3)
    await e.pass(10)
    expect([e.exists(box.machine), e.exists(box.member)]).toEqual([isLabelled, isLabelled])
  })

  it('keeps a disk that was saved from it, and a discard that has expired deletes nothing', async () => {
    const e = await simulated()
    const box = await restored(e, {}, (one) => one.turnFlagOff())
    await adopt(e.engine)
    await hold(e, box.machine).then(({ id }) => removeHold(e.engine.context, root, id))
    await discardNow(e, box.machine)
    await e.store.write(({ db }) =>
      db
        .updateTable('attempts')
        .set((eb) => ({ discard: eb.fn('json_set', ['discard', eb.val('$.until'), eb.val(0)]) }))
        .execute(),
    )
    await e.sweep(3)
    expect(e.exists(box.machine)).toBe(true)
    await discardNow(e, box.machine)
    await e.sweep(3)
    await e.pass(10)
    expect(e.leftovers()).toEqual([box.member])
  })

  it('can be discarded after a restart, and then needs its plan approved', async () => {
    const e = await simulated()
    const box = await restored(e)
    box.stop()
    await adopt(e.engine)
    box.start()
    await e.sweep()
    await discardNow(e, box.machine)
    await e.sweep(3)
    expect([e.exists(box.machine), await reasons(e)]).toEqual([true, expect.arrayContaining(['plan-waiting'])])
  })

  it('leaves parts that are recorded, and wait for a discard too', async () => {
    const e = await simulated({ cascade: 'keep' })
    const box = await restored(e, {}, (one) => one.deleteMachine())
    await adopt(e.engine)
    await e.sweep(3)
    expect([e.exists(box.machine), e.exists(box.member), await reasons(e)]).toEqual([false, true, [newer]])
    await discardAll(e)
    expect([e.leftovers(), await reasons(e)]).toEqual([[], []])
  })

  it('is recorded by a later sweep, if the first cannot list it', async () => {
    const e = await simulated()
    await restored(e)
    const undo = wrapProvider(e, () => ({ scope: async () => ({ kind: 'unknown', error: 'no answer' }) }))
    expect((await adopt(e.engine)).warning).toContain('could not be listed: default/cloud (no answer)')
    expect((await status(e)).notCounted).toContain('not listed or counted')
    undo()
    await e.sweep()
    expect([await reasons(e), (await status(e)).notCounted]).toEqual([[newer], null])
  })

  it.each([
    ['machine', 'fail-page', expect.stringContaining('not listed or counted')],
    ['machine', 'denied', expect.stringContaining('not listed or counted')],
    ['ip', 'denied', null],
  ])('is counted only once every region is listed (%s: %s in another region)', async (kind, effect, notCounted) => {
    const e = await simulated({ locations: ['sim-a', 'sim-b'] })
    await restored(e)
    e.cloud.addFault({ operation: 'list', effect, kind, location: 'sim-b', count: null, lengthMs: null, page: null })
    await adopt(e.engine)
    expect([await reasons(e), (await status(e)).notCounted]).toEqual([expect.arrayContaining([newer]), notCounted])
    e.cloud.clearFaults()
    await e.sweep()
    expect((await status(e)).notCounted).toBeNull()
  })

  it('is recorded once its backend is added again', async () => {
    const e = await simulated()
    await restored(e)
    const [{ config }] = await rows(e, 'backends')
    for (const table of ['cleanups', 'backends']) await e.store.write(({ db }) => db.deleteFrom(table).execute())
    await adopt(e.engine)
    await addBackend(e.engine.context, root, { name: 'again', provider: 'simulated', config: JSON.parse(config) })
    await e.sweep()
    expect(await reasons(e)).toEqual([newer])
  })

  it.each(['lost', 'in the backup'])('is recorded for each attempt of a ref that is %s', async (ref) => {
    const e = await simulated({ group: 'machine' })
    let restore = await backUp(e.store)
    let calls = 0
    // The first machine appears only after its attempt was given up.
    const late = []
    wrapProvider(e, (real) => ({
      async create(request, call) {
        if (++calls > 1) return real.create(request, call)
        late.push(() => real.create(request, call))
        if (ref === 'in the backup') restore = await backUp(e.store)
        return { kind: 'uncertain', message: 'no answer', resource: null }
      },
    }))
    await e.box()
    await late[0]()
    await e.pass(1)
    await restore()
    await e.pass(30, 2)
    await adopt(e.engine)
    await e.sweep()
    expect((await machines(e)).map(({ cloudID }) => cloudID).toSorted()).toEqual(e.leftovers().toSorted())
    expect((await reasons(e)).filter((reason) => reason === newer)).toHaveLength(ref === 'lost' ? 2 : 1)
  })
})

describe('a group is not recorded', () => {
  it('and status advises its manual deletion only after the adoption', async () => {
    const e = await simulated()
    const restore = await backUp(e.store)
    await rotateKey(e.engine.context, root, { reason: 'scheduled' })
    await e.box(hour)
    await e.pass(1)
    await restore()
    await e.sweep()
    const before = reviewList((await status(e)).review)
    expect(before).toMatch(/leasehold discard.*\n +\$ leasehold admin installation adopt --reason TEXT/)
    expect(before).not.toContain('delete it at the provider')
    await adopt(e.engine)
    expect(reviewList((await status(e)).review)).toContain('delete it at the provider')
  })

  it('if its key was made after the backup, and nothing is promised for it', async () => {
    const e = await simulated()
    const restore = await backUp(e.store)
    await rotateKey(e.engine.context, root, { reason: 'scheduled' })
    const box = await e.box(hour)
    await e.pass(1)
    await restore()
    expect((await adopt(e.engine)).warning).toContain('cannot be recorded')
    const deadline = deadlineOf(e, box)
    expect([await rows(e, 'ledger'), (await status(e)).notCounted]).toEqual([[], expect.stringContaining('1 machine that')])
    expect((await hold(e, box.machine)).warning).toContain(`destroyed at ${deadline}`)
    expect((await hold(e, 'default', root, 'project')).warning).toContain(`destroyed at ${deadline}`)
    expect((await answer(e, box.machine)).join()).toContain(`destroyed at ${deadline}`)
    await expect(discardNow(e, box.machine)).rejects.toThrow('this installation created')
    await e.pass(70, 10)
    await e.sweep()
    expect([e.leftovers(), (await status(e)).notCounted]).toEqual([[], null])
  })

  it.each([false, true])('if it has a newer epoch than the adoption saw (listed by its preview: %s)', async (isListed) => {
    const e = await simulated()
    const setEpoch = (epoch) => e.store.write(({ db }) => db.updateTable('installation').set({ epoch }).execute())
    await setEpoch(9)
    await restored(e)
    await setEpoch(1)
    const undo = wrapProvider(e, () => (isListed ? {} : { scope: async () => ({ kind: 'unknown', error: 'no answer' }) }))
    await adopt(e.engine)
    undo()
    await e.sweep()
    expect(await reasons(e)).toEqual(isListed ? [newer] : ['contradiction.unknown-ref-of-ours', 'rewound'])
  })

  it('if it is a clone that has only the tags', async () => {
    const e = await simulated({ group: 'machine' })
    await restored(e, {}, (box) => {
      e.cloud.copy(box.machine)
      box.deleteMachine()
    })
    await adopt(e.engine)
    expect([await rows(e, 'ledger'), await reasons(e)]).toEqual([[], ['contradiction.unknown-ref-of-ours']])
  })

  it.each(['before an adoption', 'by a fork'])('%s', async (when) => {
    const e = await simulated()
    await restored(e)
    if (when === 'by a fork') {
      await adopt(e.engine)
      await e.store.write(({ db }) => db.deleteFrom('attempts').execute())
      await e.store.write(({ db }) => db.deleteFrom('ledger').execute())
      const { installation } = await forkInstallation(e.engine.context, root, { reason: 'a test copy', when: 'always' })
      e.engine.context.installation.installation_id = installation
    }
    await e.sweep()
    expect(await rows(e, 'ledger')).toEqual([])
  })
})

describe('in an account that two projects share', () => {
  const bea = { name: 'bea', role: 'admin', project: 'other', onlyLease: null }
  const twoProjects = async () => {
    const e = await simulated()
    await createProject(e.engine.context, root, 'other')
    const [{ config }] = await rows(e, 'backends')
    await addBackend(e.engine.context, root, { project: 'other', name: 'cloud', provider: 'simulated', config: JSON.parse(config) })
    return e
  }
  const shared = async () => {
    const e = await twoProjects()
    const box = await restored(e, hour)
    await adopt(e.engine)
    const [{ project }, ...more] = await rows(e, 'attempts')
    expect([more, await reasons(e)]).toEqual([[], [newer]])
    const sweep = async () => {
      await e.pass(1)
      await runSweep(e.engine, root, { project })
    }
    return { e, box, sweep, owner: { ...bea, project }, other: { ...bea, project: project === 'other' ? 'default' : 'other' } }
  }

  it('each project gets its own newer machines, whichever sweeps first', async () => {
    const e = await twoProjects()
    const restore = await backUp(e.store)
    const ours = await e.box({ ...hour, slug: 'ours' })
    const theirs = await e.box({ ...hour, slug: 'theirs', project: 'other' })
    await e.pass(1)
    await restore()
    const cli = await cliOn(e)
    const preview = await cli.run('admin installation adopt --reason restored')
    expect(preview).toMatchObject({ status: 2, err: expect.not.stringContaining(ours.machine) })
    expect(preview.out).toMatch(new RegExp(`^theirs +other +\\S+${theirs.machine} +owner root, backstop at ${deadlineOf(e, theirs)}$`, 'm'))
    await adopt(e.engine)
    const recorded = (await rows(e, 'attempts')).map((row) => [row.native_id, row.project])
    expect(Object.fromEntries(recorded)).toEqual({ [ours.machine]: 'default', [theirs.machine]: 'other' })
    const seen = await readStatus(e.engine.context, bea, { version: 'test', expiryPaused: null })
    expect([seen.notCounted, seen.running.count, seen.review.items.length]).toEqual([null, 1, 1])
    expect(await cli.run('discard theirs --reason unused --yes')).toMatchObject({ status: 0 })
    await e.sweep(3)
    await e.pass(5)
    expect([e.exists(ours.machine), e.exists(theirs.machine)]).toEqual([true, false])
  })

  it('discard refuses a slug that two newer machines have', async () => {
    const e = await twoProjects()
    const restore = await backUp(e.store)
    for (const project of ['default', 'other']) await e.box({ ...hour, slug: 'web', project })
    await e.pass(1)
    await restore()
    await adopt(e.engine)
    const { status: exit, err } = await (await cliOn(e)).run('discard web --reason unused --yes')
    expect([exit, err]).toEqual([4, expect.stringContaining('ambiguous')])
  })

  it.each([null, 'gone'])('with the project label %s, the project that did not record the machine gives no all-clear', async (label) => {
    const e = await twoProjects()
    const box = await restored(e, hour, async ({ labelMachine }) => labelMachine('leasehold_project', label))
    await adopt(e.engine)
    const [{ project }] = await rows(e, 'attempts')
    const statusFor = (name) => readStatus(e.engine.context, { ...bea, project: name }, { version: 'test', expiryPaused: null })
    const other = project === 'other' ? 'default' : 'other'
    expect((await statusFor(project)).notCounted).toBeNull()
    expect((await statusFor(other)).notCounted).toContain('another project')
    const explained = await explainKey(e.engine.context, { ...bea, project: other }, box.machine, never).then(
      JSON.stringify,
      ({ message }) => message,
    )
    expect(explained).toContain('leasehold hold add')
    expect(explained).not.toContain('No action is needed')
  })

  it('a machine that is not recorded counts once', async () => {
    const e = await twoProjects()
    const restore = await backUp(e.store)
    await rotateKey(e.engine.context, root, { reason: 'scheduled' })
    await e.box(hour)
    await e.pass(1)
    await restore()
    await adopt(e.engine)
    expect(await reasons(e)).toHaveLength(2)
    expect((await status(e)).notCounted).toContain('1 machine that')
    expect((await hold(e, 'default', root, 'project')).warning).not.toContain('other such machine')
  })

  it('either can hold a newer machine, and neither can discard it alone', async () => {
    const { e, box, owner, other } = await shared()
    await expect(discardNow(e, box.machine, owner)).rejects.toMatchObject({ code: 'forbidden' })
    expect(await hold(e, box.machine, other)).not.toHaveProperty('warning')
    await e.pass(180, 30)
    expect(e.exists(box.machine)).toBe(true)
  })

  it('a hold on the other project blocks the deletion, and warns that it postpones nothing', async () => {
    const { e, box, sweep, other } = await shared()
    const deadline = deadlineOf(e, box)
    const { id, warning } = await hold(e, other.project, root, 'project')
    expect(warning).toContain('postpones no backstop')
    await discardNow(e, box.machine)
    for (let round = 0; round < 20; round++) await sweep()
    expect([e.exists(box.machine), deadlineOf(e, box), (await rows(e, 'removals'))[0].held_by]).toEqual([true, deadline, `hold ${id}`])
    expect((await answer(e, box.machine)).join()).toContain('be destroyed with its disk at')
    await removeHold(e.engine.context, root, id)
    await e.pass(5)
    expect(e.leftovers()).toEqual([])
  })
})

describe('adoption', () => {
  it('is not undone by a sweep that classified its listing before it', async () => {
    const e = await simulated()
    await restored(e)
    const { store } = e.engine.context
    const write = store.write.bind(store)
    // The write that follows the listing records the sweep's results.
    const undo = wrapProvider(e, (real) => ({
      async *list(...given) {
        yield* real.list(...given)
        undo()
        store.write = async (body) => {
          if (!String(body).includes('insertSweep')) return write(body)
          store.write = write
          await advance(store, 1000)
          await adoptInstallation(e.engine.context, root, { reason: 'restored', original: 'stopped' })
          return store.write(body)
        }
      },
    }))
    await runSweep(e.engine, root)
    await drain(e.engine)
    expect([(await status(e)).stops, await reasons(e)]).toEqual([[], [newer]])
  })

  it('holds the ready boxes of a pool, names them, and counts those from after the backup', async () => {
    const e = await simulated()
    await createFleet(e.engine.context, root, { name: 'ci', size: 1, ttlSeconds: 3600 })
    await e.pass(3)
    const [{ id, name }] = await rows(e, 'instances')
    const box = await restored(e, { ...hour, fleet: 'ci' }, async ({ machine }) => e.cloud.leave(machine, 'work'))
    expect(box.lease.instanceID).toBe(id)
    expect(await previewOf(e.engine)).toContain(`holds the pool boxes ${name} for 24 hours`)
    expect(await listHolds(e.engine.context, root)).toEqual([])
    await adopt(e.engine)
    await e.pass(5)
    const explained = (await (await cliOn(e)).run(`explain ${name}`)).out
    expect(explained).toContain('once its hold ends')
    expect(explained).not.toMatch(/being (deleted|wiped)/)
    await e.pass(23 * 60 - 60, 60)
    await e.pass(55, 55)
    expect([e.cloud.contents(box.machine), (await listFleets(e.engine.context, root))[0]]).toMatchObject([
      ['work'],
      { ready: 1, setAside: 1 },
    ])
    expect((await machines(e)).filter(({ kind }) => kind === 'orphan')).toMatchObject([{ owner: 'fleet:ci' }])
    await e.pass(70, 5)
    expect(e.exists(box.machine) ? e.cloud.contents(box.machine) : []).toEqual([])
  })

  it('says which newer pool box is probably leased', async () => {
    const e = await simulated()
    const restore = await backUp(e.store)
    await createFleet(e.engine.context, root, { name: 'ci', size: 1, ttlSeconds: 3600 })
    await e.pass(3)
    const leased = await e.box({ ...hour, fleet: 'ci' })
    await e.pass(3)
    await restore()
    await adopt(e.engine)
    const messages = (await e.findings()).map(({ message }) => [message.includes(leased.machine), /user unknown, [^,]*/.exec(message)?.[0]])
    expect(Object.fromEntries(messages)).toEqual({
      true: expect.stringContaining('probably leased'),
      false: 'user unknown, may be leased',
    })
    expect((await (await cliOn(e)).run(`discard ${leased.machine} --reason unused`)).err).toContain('probably leased')
  })

  it('holds a pool box that was still being created in the backup, and never leases it', async () => {
    const e = await simulated()
    let restore
    const undo = wrapProvider(e, (real) => ({
      async create(...given) {
        restore ??= await backUp(e.store)
        return real.create(...given)
      },
    }))
    await createFleet(e.engine.context, root, { name: 'ci', size: 1, ttlSeconds: 3600 })
    await e.pass(3)
    undo()
    const { lease, machine } = await e.box({ ...hour, fleet: 'ci' })
    e.cloud.leave(machine, 'work')
    await restore()
    await adopt(e.engine)
    await e.pass(23 * 60, 60)
    expect(e.cloud.contents(machine)).toEqual(['work'])
    await e.pass(70, 5)
    expect((await e.box({ ...hour, fleet: 'ci' })).lease.instanceID).not.toBe(lease.instanceID)
    expect(e.exists(machine)).toBe(false)
  })

  it.each([true, false])('names a discarded machine as either held or deleted (held after the backup: %s)', async (isHeld) => {
    const e = await simulated()
    const box = await restored(e, hour)
    await adopt(e.engine)
    await discardNow(e, box.machine)
    const restore = await backUp(e.store)
    if (isHeld) await hold(e, box.machine)
    await restore()
    const preview = await previewOf(e.engine)
    expect([preview.includes(`Adoption holds ${box.machine}`), preview.includes('Sweeps then delete')]).toEqual([isHeld, !isHeld])
  })

  it('names the orphans and the remains that it lets be deleted', async () => {
    const e = await simulated({ cascade: 'keep' })
    const [orphan, half] = [await e.box(), await e.box()]
    await e.abandon(orphan.lease)
    const refuse = { kind: 'retryLater', why: 'not now', afterSeconds: null }
    wrapProvider(e, (real) => ({ remove: async (one, ...more) => (one.kind === 'machine' ? real.remove(one, ...more) : refuse) }))
    await e.end(half.lease.id)
    await e.pass(2)
    await (
      await backUp(e.store)
    )()
    const preview = await previewOf(e.engine)
    expect(preview).toMatch(new RegExp(`Adoption deletes what remains of [^.]*${half.member}`))
    expect(preview).toContain(`Sweeps then delete the orphans simulated/sim-a/${orphan.machine}`)
  })
})
