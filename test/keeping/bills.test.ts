/** Whatever survives is in use, scheduled, kept explicitly or in the review queue, and each item's advice ends it. */
import { describe, expect, it } from 'vitest'
import { readReviewGroups } from '../../src/engine/admin/health/review-groups.ts'
import { addBackend, createFleet, listBackends } from '../../src/engine/admin/index.ts'
import { reportFinding } from '../../src/engine/record.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { readSweepSettings } from '../../src/cli/settings/sweep-config.ts'
import { withAws } from '../support/aws/suite.ts'
import { drain } from '../support/drain.ts'
import { root } from '../support/engine.ts'
import { firingAlerts } from '../support/promtool.ts'
import { cliOn } from './cli.ts'
import { aws, simulated } from './clouds.ts'
import { holdLease, wrapProvider } from './support.ts'

const setPolicy = (e, policyLabels) => {
  const declared = { value: JSON.stringify({ mode: 'delete', grace: '1s', policyLabels }), origin: 'test' }
  const settings = readSweepSettings({}, false, declared)
  e.engine.context.sweepSettings = (provider) => settings.get(provider)
}

const orphan = async (e, change = async () => {}, input = {}) => {
  const box = await e.box(input)
  await change(box)
  await e.abandon(box.lease)
  return box
}

const open = async (change, input) => {
  const e = await simulated()
  const box = await orphan(e, change, input)
  const report = await e.sweep(2)
  return { e, box, report, cli: await cliOn(e) }
}

/** Follows the queue's command, and returns what it prints. */
const explained = async (cli) => {
  const [{ command }] = await cli.queue()
  return (await cli.run(command.replace('leasehold ', ''))).out
}
const stepIn = (text, verb) => new RegExp(`leasehold (${verb} .*)$`, 'm').exec(text)[1]
const inDays = (days) => new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 10)

describe('an orphan in delete mode', () => {
  it.each([
    ['a guessed keep label', (box) => box.labelMachine('autoShutdown', 'false')],
    ['a guessed label on its disk', (box) => box.labelMember('Retention', '7')],
    ['an unreadable expiry', (box) => box.labelMachine('expiresAfter', '0000-00-00')],
    ['an expiry in 40 days', (box) => box.labelMachine('expiresAfter', inDays(40))],
    ['an explicit label that Leasehold set', undefined, { labels: { DoNotDelete: 'true' } }],
    ['the label of --keep', undefined, { keep: true }],
  ])('with %s needs review everywhere, until the discard that explain names', async (_name, change, input) => {
    const { e, cli } = await open(change, input)
    expect(await cli.queue()).toMatchObject([{ code: 'protected' }])
    expect((await cli.run('sweep --dry-run')).out).toMatch(/completed, 1 group needs review\n.*NEEDS REVIEW/s)
    expect((await cli.run('doctor')).out).toContain('manual review needed for 1 protected')
    expect(await cli.scrape()).toMatch(/^leasehold_review_resources 1$/m)
    expect(await cli.run(`${stepIn(await explained(cli), 'discard')} --yes`)).toMatchObject({ status: 0 })
    await e.sweep(3)
    expect([e.leftovers(), await cli.queue()]).toEqual([[], []])
  })

  it.each([
    ["a person's explicit label", (box) => box.labelMachine('DoNotDelete', 'true')],
    ['a guessed label beside an explicit one', (box) => [box.labelMachine('Retention', '7'), box.labelMember('do-not-delete', '')]],
    ['an expiry in 20 days', (box) => box.labelMachine('expiresAfter', inDays(20))],
  ])('with %s stays, and needs no review', async (_name, change) => {
    const { e, box, cli } = await open(change)
    expect([e.exists(box.machine), await cli.queue()]).toEqual([true, []])
    expect((await cli.run('sweep --dry-run')).out).not.toMatch(/needs? review/i)
  })

  it('is listed by a sweep beside 500 later findings that need no review', async () => {
    const { e, cli } = await open((box) => box.labelMachine('autoShutdown', 'false'))
    await e.engine.context.store.write(async ({ db }) => {
      const row = await db.selectFrom('findings').selectAll().executeTakeFirstOrThrow()
      const later = { ...row, code: 'not-seen', last_seen_at: row.last_seen_at + 1 }
      for (let at = 0; at < 500; at += 1) {
        const copy = { ...later, id: `${row.id}${at}`, target_id: `${row.target_id}${at}` }
        await db.insertInto('findings').values(copy).execute()
      }
    })
    expect((await cli.run('sweep --dry-run')).out).toMatch(/NEEDS REVIEW.*\nprotected .*\n1 finding needs manual review/)
  })

  it('leaves the queue under the hold that explain names', async () => {
    const { e, box, cli } = await open((one) => one.labelMachine('autoShutdown', 'false'))
    expect(await cli.run(stepIn(await explained(cli), 'hold add'))).toMatchObject({ status: 0 })
    await e.sweep()
    expect([e.exists(box.machine), await cli.queue()]).toEqual([true, []])
  })

  it('is not promised to a sweep while its expiry is unreadable', async () => {
    const { cli } = await open((box) => box.labelMachine('expiresAfter', '0000-00-00'))
    expect(JSON.parse((await cli.run('machines --json')).out)[0].endedBy).not.toContain('sweep')
  })

  it.each([
    ['created_by', 'protected'],
    ['leasehold_ref', 'orphan'],
  ])('needs review once it has lost its label %s', async (key, code) => {
    const e = await simulated()
    const box = await orphan(e)
    await e.sweep()
    for (const id of e.leftovers()) e.cloud.addTags(id, { [key]: null })
    await e.sweep(2)
    expect(e.exists(box.machine)).toBe(true)
    expect(await (await cliOn(e)).queue()).toContainEqual(expect.objectContaining({ code }))
  })

  it('needs review if a guessed label arrives just before its deletion', async () => {
    const e = await simulated()
    const box = await orphan(e)
    await e.sweep()
    const undo = wrapProvider(e, (real) => ({
      inspect(...given) {
        box.labelMachine('autoShutdown', 'false')
        return real.inspect(...given)
      },
    }))
    await e.sweep()
    undo()
    await e.sweep()
    const cli = await cliOn(e)
    expect([e.exists(box.machine), await cli.queue()]).toMatchObject([true, [{ code: 'protected' }]])
    expect(await cli.run(`${stepIn(await explained(cli), 'discard')} --yes`)).toMatchObject({ status: 0 })
    await e.sweep(3)
    expect([e.leftovers(), await cli.queue()]).toEqual([[], []])
  })
})

it("names a --keep lease's duplicate in its discard, and leaves the live box", async () => {
  const e = await simulated({ visibilitySeconds: 0 })
  const fault = { count: 1, lengthMs: null, page: null, location: null, kind: null }
  e.cloud.addFault({ ...fault, operation: 'create', effect: 'error-after' })
  e.cloud.addFault({ ...fault, operation: 'create', effect: 'lag', lengthMs: 600_000 })
  const live = await e.box({ keep: true })
  await e.sweep(3)
  const cli = await cliOn(e)
  const [{ target }] = await cli.queue()
  const { out } = await cli.run(`${stepIn(await explained(cli), 'discard')} --yes`)
  expect([out.includes(target), out.includes(live.lease.id)]).toEqual([true, false])
  await e.sweep(3)
  expect([e.exists(target.split('/')[2]), e.exists(live.machine), await cli.queue()]).toEqual([false, true, []])
})

it('queues a removal that has been failing for an hour, until it succeeds', async () => {
  const e = await simulated()
  const { lease } = await e.box()
  const undo = wrapProvider(e, () => ({ remove: () => Promise.reject(new Error('internal error')) }))
  await e.end(lease.id)
  const cli = await cliOn(e)
  await e.pass(30, 5)
  expect(await cli.queue()).toEqual([])
  await e.pass(35, 5)
  expect(await cli.queue()).toMatchObject([{ code: 'removal-stuck', command: expect.stringContaining('explain') }])
  undo()
  await e.pass(20, 5)
  expect(await cli.queue()).toEqual([])
})

describe('the machines of a lost database', () => {
  const lost = async (tags) => {
    const e = await simulated()
    const now = String(Math.floor(Date.now() / 1000) - 3 * 86_400)
    const labels = { leasehold: 'true', created_by: 'leasehold', created_at: now, ttl_secs: '60', expires_at: now, ...tags }
    e.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'lost', tags: labels }])
    await e.sweep()
    return { ...(await cliOn(e)), e }
  }

  it('stay counted after a failed listing, until a complete one lacks them', async () => {
    const { e, status } = await lost({ keep: 'true' })
    const undo = wrapProvider(e, (real) => ({
      async *list(...request) {
        for await (const item of real.list(...request)) if (item.kind === 'never') yield item
        throw new Error('unavailable')
      },
    }))
    expect([(await e.sweep()).outcome, (await status()).untracked]).toEqual(['failed', 1])
    undo()
    e.cloud.end(e.leftovers()[0])
    await e.sweep()
    expect((await status()).untracked).toBe(0)
  })

  it.each([
    ['direct', 'it is a direct box, which "leasehold list --direct" shows'],
    ['brokered', 'it has no ref tag'],
  ])('with the label of %s mode are described as: %s', async (mode, text) => {
    const { run } = await lost({ leasehold_door: mode })
    expect((await run('sweep --dry-run')).out).toContain(text)
  })

  it('are named as not counted', async () => {
    const cli = await lost({ keep: 'true' })
    expect((await cli.run('status')).out).toMatch(/^not counted +1 untracked resource that the last sweep saw/m)
    const { out, err } = await cli.run('machines')
    expect(out + err).toContain('not listed: 1 untracked resource')
    expect(out + err).toContain('this list has no running machines')
  })

  it.each([
    [{ autoShutdown: 'false' }, 1],
    [{ expiresAfter: '3000-01-01' }, 1],
    [{ expires_at: 'never' }, 1],
    [{ DoNotDelete: 'true', leasehold_requested: '1' }, 1],
    [{ DoNotDelete: 'true' }, 0],
    [{ keep: 'true' }, 0],
    [{ expiresAfter: inDays(20) }, 0],
  ])('with %j put %i in the queue', async (tags, count) => {
    expect(await (await lost(tags)).queue()).toHaveLength(count)
  })
})

it('does not claim that no machine runs in an account that no sweep has listed', async () => {
  const { run } = await cliOn(await simulated())
  expect((await run('machines')).err).toContain('this list has no running machines')
})

it('queues a deletion that has waited an hour for its provider, unless it is held, until a coordinator has the provider', async () => {
  const e = await simulated()
  const cli = await cliOn(e)
  const [waiting, held] = [await e.box(), await e.box()]
  await holdLease(e, held.lease)
  expect((await cli.run('list')).out.match(/ active(, held)? /g).toSorted()).toEqual([' active ', ' active, held '])
  const { providers } = e.engine.context
  const provider = providers.get('simulated')
  providers.delete('simulated')
  for (const { lease } of [waiting, held]) await e.end(lease.id)
  await e.pass(59, 59)
  expect(await cli.queue()).toEqual([])
  await e.pass(2, 2)
  const message = expect.stringMatching(new RegExp(`${waiting.lease.slug} .*"simulated" is not loaded`))
  expect(await cli.queue()).toMatchObject([{ code: 'removal-stuck', message }])
  providers.set('simulated', provider)
  await e.when(waiting.lease.id, ({ cleanup }) => cleanup.state === 'gone')
  expect(await cli.queue()).toEqual([])
})

it('needs no review in a healthy account, with a new hold and a pool', async () => {
  const e = await simulated()
  await createFleet(e.engine.context, root, { name: 'warm', backend: 'cloud', size: 1 })
  const [held] = [await e.box(), await e.box()]
  await holdLease(e, held.lease)
  await e.end(held.lease.id)
  await drain(e.engine)
  await e.sweep(2)
  expect((await (await cliOn(e)).run('status')).out).toMatch(/^needs review +nothing$/m)
})

withAws("a company's tag on AWS", () => {
  it('fires an alert, and the setting that explain names deletes that orphan and the next, but not one with another value', async () => {
    const e = await aws({ tags: { autoShutdown: 'false' } })
    const [first, changed] = [await orphan(e), await orphan(e, (box) => box.labelMachine('autoShutdown', 'never'))]
    await e.sweep(2)
    const cli = await cliOn(e)
    expect(firingAlerts(await cli.scrape())).not.toContain('LeaseholdReviewOverdue')
    await e.pass(25 * 60, 25 * 60)
    expect(firingAlerts(await cli.scrape())).toContain('LeaseholdReviewOverdue')

    const { out } = await cli.run(`explain ${first.machine}`)
    setPolicy(e, JSON.parse(`[${/add (".*") to the setting sweeps\.policyLabels/.exec(out)[1]}]`))
    const next = await orphan(e)
    await e.sweep(5)
    const left = await e.leftovers()
    expect([first, next, changed].map(({ machine }) => left.includes(machine))).toEqual([false, false, true])
    expect(await cli.queue()).toMatchObject([{ message: expect.stringContaining('autoShutdown=never') }])
  })
})

it.each([
  ['an attached disk that would be deleted with it', ['kept'], 'attachForeign'],
  ['a keep label', [], 'labelMachine'],
])('a released box with %s stays, with these findings for review: %j', async (_name, queue, action) => {
  const e = await simulated()
  const box = await e.box()
  box[action]('DoNotDelete', 'true')
  await releaseLease(e.engine.context, root, box.lease.id, { delete: true })
  await drain(e.engine)
  expect(e.exists(box.machine)).toBe(true)
  expect((await (await cliOn(e)).queue()).map(({ code }) => code)).toEqual(queue)
})

it("names an orphan whose deletion the provider refuses, and fails no other project's sweep", async () => {
  const e = await simulated()
  const cli = await cliOn(e)
  await cli.run('admin project create other')
  await cli.run('backend add theirs --provider simulated --project other --set locations=["sim-a"]')
  await orphan(e)
  wrapProvider(e, () => ({ remove: async () => ({ kind: 'blocked', by: 'termination protection' }) }))
  await e.sweep(3)
  expect(await cli.queue()).toMatchObject([{ code: 'removal-needs-person', command: expect.stringContaining('leasehold explain') }])
  expect(await explained(cli)).toContain('termination protection')
  const own = await cli.run('sweep --dry-run')
  expect(own).toMatchObject({ status: 7, out: expect.stringMatching(/1 deletion failed \(\S+\)/) })
  expect(await cli.run('sweep --dry-run --project other')).toMatchObject({ status: 0 })
})

it("says that a clean sweep covers only Leasehold's own resources", async () => {
  const e = await simulated()
  e.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'theirs', tags: {} }])
  const { run } = await cliOn(e)
  expect((await run('sweep --dry-run')).out).toMatch(/: clean\n.*Only Leasehold's own resources were listed/s)
  expect((await run('status')).out).toMatch(/^running +0 machines that Leasehold created/m)
})

it.each([
  ['retention=*', true],
  ['retention=30d', false],
])('doctor warns of the policy label %s: %s', async (pair, warns) => {
  const e = await simulated()
  setPolicy(e, [pair])
  expect((await (await cliOn(e)).run('doctor')).out.includes('is not a wildcard')).toBe(warns)
})

it('shows one plan once, although two backends of its account sweep', async () => {
  const e = await simulated()
  const { context } = e.engine
  for (let count = 0; count < 12; count += 1) await orphan(e)
  const [{ config }] = await listBackends(context, root)
  await addBackend(context, root, { name: 'second', provider: 'simulated', config })
  await e.sweep(3)
  expect(await readReviewGroups(context, root)).toMatchObject([{ code: 'plan-waiting', findings: 1, moreSubjects: 9 }])
  const cli = await cliOn(e)
  expect(await cli.run(stepIn(await explained(cli), 'plans approve').replace(/ +\(.*/, ''))).toMatchObject({ status: 0 })
  expect(await cli.queue()).toEqual([])
})

it.each([
  ['another account', 'simulated:other', false],
  ['its own account', null, true],
])("a finding about a lease's resource id in %s has that lease's name only there", async (_name, otherScope, isNamed) => {
  const e = await simulated()
  const { lease, machine } = await e.box()
  const { scope } = await e.store.read(({ db }) => db.selectFrom('attempts').select('scope').executeTakeFirstOrThrow())
  const target = { type: 'resource', id: `simulated/sim-a/${machine}`, name: '' }
  const finding = { code: 'contradiction', project: 'default', scope: otherScope ?? scope, target, message: 'a clone', evidence: {} }
  await e.store.write((tx) => reportFinding(tx, finding))
  const [{ subjects }] = await readReviewGroups(e.engine.context, root)
  expect(subjects[0].name).toBe(isNamed ? lease.slug : machine)
})
