import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { DoctorCheck } from '../../src/model/wire/index.ts'
import { type Operator, openOperator } from '../support/operator.ts'

const check = (name: string, level: DoctorCheck['level'], text: string): unknown =>
  expect.objectContaining({ name, level, message: expect.stringContaining(text) })

describe.skipIf(process.platform !== 'linux')('doctor without a coordinator', () => {
  let operator: Operator
  beforeEach(() => {
    operator = openOperator()
  })
  afterEach(() => operator.dispose())
  const doctor = async (...words: string[]) => {
    const { status, out } = await operator.cli('doctor', '--json', ...words)
    const checks = JSON.parse(out) as DoctorCheck[]
    const troubles = checks.filter(({ level }) => level !== 'ok')
    expect(troubles.filter(({ remedy }) => remedy === null)).toEqual([])
    return { status, checks, troubles }
  }
  const machine = (slug: string) => operator.warmup(slug, '--provider', 'simulated')
  const deny = (operation: string) => operator.json('admin', 'simulate', 'fault', 'add', '--op', operation, '--effect', 'denied')

  it('names claims without a box, boxes without a claim and overdue boxes, and changes none', async () => {
    const [gone, unclaimed, overdue] = [await machine('gone'), await machine('unclaimed'), await machine('overdue')]
    const healthy = await doctor('--provider', 'simulated')
    expect(healthy).toMatchObject({ status: 0, troubles: [] })
    expect(healthy.checks).toContainEqual(check('simulated: credentials', 'ok', operator.cloud.account()))

    operator.cloud.end(gone.cloudID)
    rmSync(join(operator.data, 'claims', `${unclaimed.leaseID}.json`))
    operator.cloud.addTags(overdue.cloudID, { expires_at: '1' })
    const before = [operator.claims(), operator.cloud.all()]
    expect(await doctor('--provider', 'simulated')).toMatchObject({
      status: 0,
      troubles: [
        check('claims without a box', 'warning', gone.leaseID),
        check('boxes without a claim', 'warning', `claims adopt ${unclaimed.leaseID}`),
        check('overdue boxes', 'warning', overdue.leaseID),
      ],
    })
    expect([operator.claims(), operator.cloud.all()]).toEqual(before)
  })

  it('names a guard that is not armed', async () => {
    const { leaseID, cloudID } = await operator.warmup('box')
    expect((await doctor()).checks).toContainEqual(check('guards', 'ok', 'no unarmed guard'))
    writeFileSync(join(operator.data, 'direct', 'boxes', cloudID, 'labels'), 'half')
    expect((await doctor()).checks).toContainEqual(check('guards', 'warning', `${leaseID} (box): not armed`))
  })

  it.each([
    ['list', 'inventory'],
    ['get', 'unverified boxes'],
  ])('names a missing permission to %s, and calls nothing ok that it could not see', async (operation, name) => {
    await machine('box')
    await deny(operation)
    const { status, checks } = await doctor()
    expect(status).toBe(1)
    expect(checks).toContainEqual(check(name, 'error', `simulated:${operation}`))
    expect(checks.filter((one) => /without a|guards/.test(one.name))).toEqual([])
  })

  it('names a deletion that was denied', async () => {
    await machine('box')
    await deny('delete')
    await operator.cli('stop', 'box')
    expect((await doctor()).checks).toContainEqual(check('removals', 'warning', 'simulated:delete'))
  })

  it('names credentials that lead nowhere', async () => {
    const path = join(operator.data, 'other.db')
    await operator.json('backend', 'add', 'other', '--provider', 'simulated', '--set', `path=${path}`)
    rmSync(path)
    mkdirSync(path)
    expect((await doctor()).checks).toContainEqual(check('simulated: credentials', 'error', 'default/other'))
  })

  it("reports a database that can't be opened", async () => {
    mkdirSync(join(operator.data, 'direct', 'leasehold.db'), { recursive: true })
    expect(await doctor()).toMatchObject({ status: 1, troubles: [check('direct leases', 'error', 'failed to open')] })
  })

  it('uses a configured coordinator unless --direct is given, and refuses an unknown provider', async () => {
    const url = ['--url', 'http://127.0.0.1:1']
    expect((await doctor(...url)).troubles).toMatchObject([{ name: 'coordinator' }])
    expect((await doctor(...url, '--direct')).checks).toContainEqual(check('coordinator', 'ok', 'direct'))
    expect(await operator.cli('doctor', ...url, '--provider', 'process')).toMatchObject({
      status: 2,
      err: expect.stringContaining('--direct'),
    })
    expect(await operator.cli('doctor', '--provider', 'nonsense')).toMatchObject({ status: 2 })
  })
})
