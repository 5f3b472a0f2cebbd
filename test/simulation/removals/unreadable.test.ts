/** A removal whose record cannot be parsed is left untouched, is reported, and blocks no other. */
import { sql } from 'kysely'
import { afterEach, expect, it } from 'vitest'
import { listRemovals } from '../../../src/engine/admin/index.ts'
import { eventually } from '../../support/drain.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from '../cases/support.ts'
import { removals } from './support.ts'

eachStore('the record of a removal', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  /** Creates an orphan removal that has failed once and is waiting. */
  const tried = async (): Promise<{ one: Case; id: string }> => {
    const one = await cases.open(await open())
    const { cloudID } = await one.orphan()
    await one.sweep()
    one.hooks.remove = async () => ({ kind: 'unknown', error: 'busy' })
    await one.sweep(graceSeconds + 60)
    await eventually(one.engine, 'it is tried', async () => {
      const [row] = await removals(one)
      return row?.failures === 1 && row.lock_owner === null
    })
    one.hooks.remove = undefined
    return { one, id: cloudID }
  }
  const spoil = (one: Case, set: ReturnType<typeof sql>): Promise<unknown> =>
    one.store.write((tx) => sql`update removals set ${set}`.execute(tx.db))

  it.each([
    ['a newer version, of another shape', sql`version = 3, state = 'gave-up', due_at = null, progress = '{"done":[]}'`],
    ['a newer version, of the same shape', sql`version = 3, state = 'gave-up', due_at = null`],
    ['a progress that was cut off', sql`progress = '["i-0'`],
    ['an identity that was cut off', sql`identity = '[{"na'`],
    ['a stop that was cut off', sql`stopped = '{"code":"une'`],
    ['members without an identity', sql`state = 'gave-up', due_at = null, identity = '[{"nativeId":"x"}]'`],
  ])('with %s blocks no other, and stays unchanged', async (_, set) => {
    const { one, id } = await tried()
    await spoil(one, set)
    const [before] = await removals(one)
    const other = await one.orphan()
    const calls = one.count('remove', id)
    await one.sweep(graceSeconds + 60)
    await one.sweep(graceSeconds + 60)
    await one.gone(other.cloudID)
    const after = (await removals(one)).find((row) => row.id === before?.id)
    const kept = ['state', 'version', 'identity', 'planned', 'progress', 'baseline', 'stopped', 'evidence', 'cause'] as const
    for (const key of kept) expect(after?.[key], key).toEqual(before?.[key])
    expect([one.isRunning(id), one.count('remove', id)]).toEqual([true, calls])
    // It is reported whether open or exhausted, and is still listed.
    const about = (await one.open()).filter((row) => ['removal-needs-person', 'protected'].includes(row.code))
    expect(about.length).toBeGreaterThan(0)
    expect(about.map((row) => row.message).join()).toMatch(/removal record/)
    expect((await listRemovals(one.engine.context, root, { limit: 50 })).map((row) => row.id)).toContain(before?.id)
  })

  it('is resumed once it can be parsed again', async () => {
    const { one, id } = await tried()
    await spoil(one, sql`version = 3`)
    await one.advance(3_700)
    expect(
      (await one.open()).some((row) => row.code === 'removal-needs-person'),
      'it is refused',
    ).toBe(true)
    await spoil(one, sql`version = 2`)
    await one.advance(120)
    await one.gone(id)
    expect((await removals(one)).map((row) => row.state)).toEqual(['gone'])
  })
})
