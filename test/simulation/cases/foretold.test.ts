/** `explain` answers from the current holds, time and state of the account. Where it gives a time, the test runs the engine on. */
import { afterEach, expect, it } from 'vitest'
import { explanationText } from '../../../src/cli/output/explain-text.ts'
import { createCli } from '../../../src/cli/support/cli.ts'
import { addHold, removeHold } from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { release } from '../removals/support.ts'
import { keyedTag, openCases, type Case } from './support.ts'

const cli = createCli({ colours: false } as never)
const ask = async (one: Case, key: string, verbose = false) =>
  explanationText(cli, await explainKey(one.engine.context, root, key, new AbortController().signal), verbose)
const keyOf = (id: string) => `simulated/sim-a/${id}`
const hold = (one: Case, targetType, targetID: string, durationSeconds?: number) =>
  addHold(one.engine.context, root, { targetType, targetID, reason: 'debugging', durationSeconds })
/** Checks that the machine runs until the last time in the result, and is deleted then. */
const expectDeletedAsSaid = async (one: Case, text: string, id: string) => {
  const at = Date.parse([.../^Result:.*/m.exec(text)[0].matchAll(/\d{4}-[\d-]+ [\d:]+ UTC/g)].at(-1)[0])
  await one.advance((at - (await one.store.now())) / 1000 - 1)
  expect(one.isRunning(id)).toBe(true)
  await one.advance(2)
  expect(one.isRunning(id)).toBe(false)
}

eachStore('explain', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const start = async (config = {}) => cases.open(await open(), { config })

  it('gives the time of the deletion once a hold has expired, which is when the removal resumes', async () => {
    const one = await start()
    const lease = await one.lease()
    await hold(one, 'lease', lease.id, 12)
    await release(one, lease)
    await one.advance(11)
    expect(one.isRunning(lease.cloudID)).toBe(true)
    await one.moveClock(2)
    expect(await ask(one, lease.slug)).toMatch(
      /^Result: +Will be deleted at .*12:00:13.*\n.*\nFiles: .*\nReason: .*hold hd_\w+, which has ended/m,
    )
    await one.advance(0)
    expect(one.isRunning(lease.cloudID)).toBe(false)
  })

  it('leads with the expiry of a lease whose hold ends earlier, and does not offer a stop that the hold would block', async () => {
    const one = await start()
    const lease = await one.lease()
    await hold(one, 'lease', lease.id, 12)
    const text = await ask(one, lease.slug)
    expect(text).toMatch(/^Result: +Will be deleted when the lease expires .* The hold expires earlier/ms)
    expect(text).not.toContain('leasehold stop')
  })

  it('warns a lease of an account whose listings or deletions fail', async () => {
    const one = await start()
    const [lease, other] = [await one.lease(), await one.lease()]
    expect(await ask(one, lease.id)).not.toContain('account problem')
    one.fault('delete', 'denied')
    await release(one, other)
    await one.advance(0)
    expect(await ask(one, lease.id)).toMatch(/will fail and be retried.*account problem: .*permission denied.*leasehold doctor/s)
    one.fault('list', 'error-before')
    for (let sweep = 0; sweep < 3; sweep++) await one.sweep()
    expect(await ask(one, lease.id)).toMatch(/account problem: \d listings in a row failed.*paused until/)
  })

  it('says that a machine which a sweep missed is probably gone', async () => {
    const one = await start()
    const lease = await one.lease()
    await one.lease()
    await one.advance(600)
    one.cloud.end(lease.cloudID)
    await one.sweep()
    expect(await ask(one, lease.id)).toMatch(/^Result: +Will be cleaned up after one more check, .* probably gone already/m)
  })

  it('gives the start and the deadline of an accepted deletion', async () => {
    const one = await start()
    const lease = await one.lease()
    one.fault('delete', 'ignore', { count: 1 })
    await release(one, lease)
    await one.advance(60)
    expect(await ask(one, lease.id)).toMatch(/accepted the call at .*12:00:00.* by .*12:05:00.*repeated at about .*12:10:00/s)
    await hold(one, 'lease', lease.id)
    expect(await ask(one, lease.id)).toMatch(/^Result: .*May be deleted despite/m)
  })

  it('describes a duplicate by the lease that it does not affect, and keeps their holds apart', async () => {
    const one = await start()
    const lease = await one.lease({ slug: 'deploy-test' })
    const attempt = {
      ...(await one.attemptOf(lease)),
      id: 'at_0',
      number: 0,
      token: 'f'.repeat(32),
      outcome: 'absent',
      native_id: null,
      immutable_id: null,
    }
    await one.store.write((tx) => tx.db.insertInto('attempts').values(attempt).execute())
    one.attemptOf = async () => attempt
    const duplicate = await one.launch(lease, 'machine', {
      tags: { ...one.cloud.get(lease.cloudID).tags, leasehold_attempt: attempt.token, ...(await keyedTag(one.store, attempt)) },
    })
    await one.sweep()
    const reason = `Duplicate left by a failed create. Lease deploy-test (owner ann) uses ${lease.cloudID}, which is not affected.`
    expect(await ask(one, keyOf(duplicate.id))).toContain(reason)
    expect((await one.events('finding.opened'))[0].event.message).toContain(reason)
    await hold(one, 'resource', keyOf(duplicate.id))
    expect(await ask(one, keyOf(duplicate.id))).toMatch(/^Blocked by: +hold hd_\w+ .*debugging \(by root\)/m)
    expect(await ask(one, lease.id)).toMatch(/^Result: +Will be deleted when/m)
  })

  it('names the hold of an orphan, and notices the end of the hold before a sweep does', async () => {
    const one = await start()
    const key = keyOf((await one.orphan()).cloudID)
    expect((await hold(one, 'resource', keyOf((await one.lease()).cloudID))).warning).toBeUndefined()
    await one.sweep()
    const { id, warning } = await hold(one, 'resource', key)
    expect(warning).toBeUndefined()
    await one.sweep()
    expect(await ask(one, key)).toMatch(
      new RegExp(`^Result: +Will not be deleted until .*debugging \\(by root\\).*hold remove ${id}`, 'ms'),
    )
    await removeHold(one.engine.context, root, id)
    expect(await ask(one, key)).toMatch(/after a waiting period \(quarantine\).*lasts 15m.*has ended since/is)
  })

  it('gives the time of the sweep that deletes an orphan', async () => {
    const one = await start()
    const { cloudID } = await one.orphan()
    await one.sweep()
    await expectDeletedAsSaid(one, await ask(one, keyOf(cloudID)), cloudID)
  })

  it('foresees a plan that needs approval', async () => {
    const one = await start()
    one.engine.context.orphanShareExempt = 1
    const [{ cloudID }] = [await one.orphan(), await one.orphan()]
    await one.sweep()
    expect(await ask(one, keyOf(cloudID))).toMatch(/will be deleted only with approval/i)
    await one.sweep(900)
    expect(await ask(one, keyOf(cloudID))).toMatch(/only after plan pl_\w+ is approved/)
  })

  it('gives the error of an account that cannot be listed', async () => {
    const one = await start()
    const [reported, lease] = [await one.orphan(), await one.lease()]
    const unreported = await one.launch(lease, 'machine', { token: null })
    await one.sweep()
    one.fault('list', 'denied')
    await one.sweep()
    const late = one.cloud.copy(unreported.id)
    for (const id of [reported.cloudID, late.id])
      expect(await ask(one, keyOf(id))).toMatch(/problem below is fixed.*account problem: .*permission.*leasehold doctor/s)
  })

  it('does not advise deleting a group that only looks incomplete because a listing failed', async () => {
    const one = await start({ group: 'full' })
    const { cloudID } = await one.orphan()
    one.fault('list', 'error-before', { kind: 'disk' })
    await one.sweep()
    expect(await ask(one, keyOf(cloudID))).toMatch(/a complete sweep decides.*could not list sim-a.*leasehold doctor/s)
  })

  it('says how to delete a group that sweeps only report', async () => {
    const one = await start({ group: 'full', cascade: 'delete' })
    const { cloudID } = await one.orphan()
    await one.sweep()
    expect(await ask(one, keyOf(cloudID), true)).toMatch(
      new RegExp(`sweeps only report.*delete it at the provider: leasehold admin simulate remove ${cloudID}`, 's'),
    )
  })
})
