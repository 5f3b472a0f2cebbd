/** Every view of an orphan names its backstop, and `explain` answers for the state after an action without changing anything. */
import { expect, it, vi } from 'vitest'
import { addHold, createFleet, getSweep, removeHold } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { drain } from '../support/drain.ts'
import { ann, root } from '../support/engine.ts'
import { everyRow } from '../support/sweep-world.ts'
import { cliOn } from './cli.ts'
import { simulated } from './clouds.ts'
import { forgetCreate, holdLease, never, priced, reportOnly, retain, short, whileDraining } from './support.ts'

const reported = async (settings = {}, makeOrphan = (e, { lease }) => e.abandon(lease)) => {
  const e = await simulated(settings)
  reportOnly(e)
  const box = await e.box({ ttlSeconds: 7200, idleTimeoutSeconds: 7200 })
  await makeOrphan(e, box)
  const report = await e.sweep(2)
  return { e, box, report, target: `simulated/sim-a/${box.machine}`, cli: await cliOn(e) }
}
const forecast = async (e, key, options = {}, actor = root) => (await explainKey(e.engine.context, actor, key, never, options)).forecast

it('names the backstop wherever an orphan is reported or waits', async () => {
  const { e, target, cli, report } = await reported()
  const { earliest } = (await forecast(e, target)).ends.find(({ by }) => by === 'backstop')
  for (const line of ['sweep', 'sweep --dry-run', 'sweep --plan', 'findings', 'status']) {
    const { out } = await whileDraining(e, cli.run(line))
    expect(out.replace(/\s+/g, ' '), line).toContain(`its backstop destroys it at ${earliest}`)
  }
  expect(await getSweep(e.engine.context, root, report.id)).toMatchObject({
    status: { text: 'completed, 1 orphan', tone: 'warn' },
    found: [{ target, forecast: { backstop: `its backstop destroys it at ${earliest}` } }],
  })
})

it.each([
  ['a recorded', undefined],
  ['an unrecorded', forgetCreate],
])('says that %s orphan is gone without a call, and keeps what it left as a finding', async (_name, makeOrphan) => {
  const { e, box, target, cli } = await reported({ cascade: 'keep' }, makeOrphan)
  expect((await forecast(e, target)).summary[0]).toContain(`destroyed, leaving disk ${box.member} in sim-a, at`)
  expect((await forecast(e, target, { recordsOnly: true })).summary[0]).toMatch(/^Will be destroyed at /)
  expect((await cli.run(`receipt ${target}`)).out).not.toContain('is gone')
  await e.pass(120, 20)
  expect(e.exists(box.machine)).toBe(false)
  expect((await cli.run(`explain ${target}`)).out).toMatch(/is gone/)
  await e.sweep(2)
  for (const command of ['receipt', 'explain'])
    expect((await cli.run(`${command} ${target}`)).out).toMatch(/is gone: .* made no delete call/)
  expect((await e.findings()).map((row) => row.target.id)).toEqual([expect.not.stringContaining(box.machine)])
  const { out } = await cli.run(`events --target ${box.machine} --json`)
  expect(JSON.parse(out).map(({ code }) => code)).toEqual(expect.arrayContaining(['finding.opened', 'finding.resolved']))
})

it('gives the backstop of a held orphan for after the lift, and changes nothing by asking', async () => {
  const { e, target } = await reported()
  const { context } = e.engine
  const { backstop } = await forecast(e, target)
  const hold = await addHold(context, root, { targetType: 'resource', targetID: target, reason: 'mine' })
  await e.sweep(1)
  expect((await forecast(e, target)).summary.join(' ')).toContain(`If the hold or freeze is lifted now, ${backstop}.`)
  const before = await everyRow(e.store)
  const preview = await forecast(e, target, { afterLift: hold.id })
  expect([preview.backstop, await everyRow(e.store)]).toEqual([backstop, before])
  await removeHold(context, root, hold.id)
  expect((await forecast(e, target)).ends).toEqual(preview.ends)
  await expect(forecast(e, target, { afterLift: 'hd_none' })).rejects.toMatchObject({ code: 'not_found' })
})

it.each([
  ['a recorded', (e, { lease }) => e.abandon(lease)],
  ['an unrecorded', forgetCreate],
])('gives %s orphan an hour after a lift near its backstop, as forecast', async (_name, makeOrphan) => {
  const e = await simulated()
  reportOnly(e)
  const box = await e.box({ ttlSeconds: 960, idleTimeoutSeconds: 960 })
  await makeOrphan(e, box)
  await e.sweep(1)
  const { context } = e.engine
  const target = `simulated/sim-a/${box.machine}`
  const hold = await addHold(context, root, { targetType: 'resource', targetID: target, reason: 'mine' })
  const { deletion } = await forecast(e, target, { afterLift: hold.id })
  expect(Date.parse(deletion.at) - (await e.store.now())).toBe(3_600_000)
  await removeHold(context, root, hold.id)
  await drain(e.engine)
  expect((await forecast(e, target)).deletion).toEqual(deletion)
  await e.pass(55, 5)
  expect(e.exists(box.machine)).toBe(true)
  await e.pass(15, 1)
  expect((await (await cliOn(e)).run(`receipt ${target}`)).out).toMatch(/is gone: .* made no delete call/)
})

it('says that a retained machine keeps running after its hold, and that an ended one goes at once', async () => {
  const e = await simulated()
  const [kept, ended] = [await e.box(short), await e.box(short)]
  const holds = [await holdLease(e, kept.lease), await holdLease(e, ended.lease)]
  await retain(e, kept.lease)
  await releaseLease(e.engine.context, root, ended.lease.id, {})
  await drain(e.engine)
  expect(await forecast(e, kept.lease.id, { afterLift: holds[0].id })).toMatchObject({ standing: 'retained', deletion: null })
  // The preview's transaction begins later than the request.
  const requestedAt = (await e.store.now()) - 5
  vi.spyOn(e.engine.context.store, 'now').mockResolvedValue(requestedAt)
  expect((await forecast(e, ended.lease.id, { afterLift: holds[1].id })).summary[0]).toBe('Will be deleted at once.')
})

it('refuses to answer for the lift of a hold that does not protect the subject', async () => {
  const e = await simulated()
  const [held, other] = [await e.box(short), await e.box(short)]
  const afterLift = (await holdLease(e, held.lease)).id
  for (const key of [held.lease.slug, held.machine]) expect((await forecast(e, key, { afterLift })).blocked).toBeNull()
  await expect(forecast(e, other.lease.id, { afterLift })).rejects.toMatchObject({ code: 'bad_request' })
})

it('answers for a stop, also to a reader, with a hold and a keep label, and stops nothing', async () => {
  const e = await simulated()
  const box = await e.box(short)
  const cli = await cliOn(e)
  const before = await everyRow(e.store)
  expect((await cli.run(`explain ${box.lease.id} --after-stop`)).out).toMatch(
    /nothing was changed[^]*Will be deleted at once\.[^]*Next: .*leasehold stop /,
  )
  await forecast(e, box.lease.id, { afterStop: 'delete' }, { ...ann, role: 'reader' })
  await expect(forecast(e, box.lease.id, { afterStop: 'delete' }, { ...ann, project: 'other' })).rejects.toMatchObject({
    code: 'not_found',
  })
  expect(await everyRow(e.store)).toEqual(before)
  const unlabel = box.labelMachine('DoNotDelete', 'true')
  expect((await forecast(e, box.lease.id, { afterStop: 'delete' })).blocked).toContain('keep label')
  unlabel()
  await holdLease(e, box.lease)
  expect((await forecast(e, box.lease.id, { afterStop: 'delete' })).blocked).toBe('blocked by: hold')
  await drain(e.engine)
  expect(e.exists(box.machine)).toBe(true)
})

it('does not count an expired, held lease as active', async () => {
  const e = await simulated()
  await e.box({ ttlSeconds: 7200, idleTimeoutSeconds: 7200 })
  await holdLease(e, (await e.box(short)).lease)
  await e.pass(15, 5)
  expect((await (await cliOn(e)).status()).counts.leases).toEqual({ active: 1, expired: 1 })
})

it("shows a fleet's held lease as released and held, with its cost", async () => {
  const e = await simulated(priced)
  await createFleet(e.engine.context, root, { name: 'warm', backend: 'cloud', size: 1 })
  await e.pass(3)
  const { lease } = await createLease(e.engine.context, root, { fleet: 'warm' })
  await holdLease(e, lease)
  await releaseLease(e.engine.context, root, lease.id, {})
  await e.pass(1)
  const cli = await cliOn(e)
  expect((await cli.run('machines')).out).toMatch(new RegExp(`${lease.slug} +released, held .* 0\\.5000 USD`))
})

it("calls a fleet's box set aside, and not deleting, while a hold blocks its deletion", async () => {
  const e = await simulated()
  await createFleet(e.engine.context, root, { name: 'warm', backend: 'cloud', size: 1 })
  await e.pass(3)
  const { lease } = await createLease(e.engine.context, root, { fleet: 'warm' })
  const hold = await holdLease(e, lease)
  await releaseLease(e.engine.context, root, lease.id, { delete: true })
  await e.pass(1)
  const cli = await cliOn(e)
  expect((await cli.run('fleet boxes warm')).out).toMatch(new RegExp(`set-aside +${lease.cloudID} .* deletion blocked by hold ${hold.id}`))
  expect(JSON.parse((await cli.run('fleet list --json')).out)).toMatchObject([{ ending: 0, setAside: 1 }])
})
