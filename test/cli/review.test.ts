/** The review queue in `status`, and `findings resolve|dismiss`, against the real engine through its API. */
import { expect, it, onTestFinished } from 'vitest'
import { reviewList } from '../../src/cli/output/review-text.ts'
import type { FindingView } from '../../src/model/wire/index.ts'
import type { ListedResource } from '../../src/providers/contract.ts'
import { makeBench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { advance, setClock } from '../support/stores.ts'
import { sandbox } from './run-cli.ts'

/** A sweep has found a clone with copied tags. */
const withClone = async () => {
  const database = sqliteDatabase()
  const store = await database.open()
  await setClock(store, Date.UTC(2029, 11, 31, 23))
  const bench = await makeBench(store)
  const box = sandbox(await bench.api.listen({ host: '127.0.0.1', port: 0 }))
  box.environment['LEASEHOLD_TOKEN'] = bench.admin
  onTestFinished(async () => {
    box.remove()
    await bench.close()
    await store.close()
    await database.drop()
  })
  const run = (line: string) => box.run(line.split(' '))
  const sweep = async () => {
    await advance(store, 60_000)
    await run('sweep')
  }
  const findings = async (state = 'open') => JSON.parse((await run(`findings --state ${state} --json`)).out) as FindingView[]
  const { lease } = await bench.lease({ ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
  const { boxes } = bench.provider
  const original = boxes.get(lease.cloudID ?? '') as ListedResource
  boxes.set('clone', { ...original, fixedAttemptToken: null, resource: { ...original.resource, nativeId: 'clone', immutableId: 'clone' } })
  await sweep()
  return { store, boxes, run, sweep, findings, id: (await findings())[0]?.id ?? '' }
}

it('shows what needs review in status, with a command that dismisses it for later sweeps too', async () => {
  const { store, boxes, run, sweep, findings, id } = await withClone()
  await advance(store, 300_000)
  const { out } = await run('status')
  expect(out).toMatch(/^needs review +1 finding, .* 5m$/m)
  expect(out).toMatch(/^ +contradiction: process\/here\/clone, .* 5m$/m)
  expect(out).toContain('Check who owns')
  expect((await run(`explain ${id} --verbose`)).out).toContain(`findings dismiss ${id} --reason`)
  const command = /^ +\$ leasehold (.*)$/m.exec(out)?.[1] ?? ''
  expect(await run(command)).toMatchObject({ status: 0, out: expect.stringContaining(`Dismissed finding ${id}`) })
  await sweep()
  expect((await run('status')).out).toMatch(/^needs review +nothing$/m)
  await advance(store, 60_000)
  expect((await run('sweep')).out).toMatch(/^backend .*: \w+, 1 dismissed finding$/m)
  const explained = (await run('explain process/here/clone')).out
  expect(explained).toContain(`dismissed finding ${id}`)
  expect(explained).not.toMatch(/manual review/)
  expect(await findings()).toEqual([])
  expect(await findings('all')).toMatchObject([{ id, review: { action: 'dismiss', reason: 'TEXT' } }])
  expect((await run('findings --state all')).out).toContain('dismissed')
  expect(boxes.has('clone')).toBe(true)
})

it.each(['elsewhere', 'rewound'])('offers a fork beside the adoption of a database that is %s', (code) => {
  const item = { findingID: 'fd_1', code, target: 'abc', message: 'm', resources: 1, since: '', ageSeconds: 0, command: 'adopt' }
  expect(reviewList({ findings: 1, resources: 1, oldestAgeSeconds: 0, items: [item] })).toMatch(/adopt\n.*stopped.*installation fork/s)
})

it('opens a resolved finding again when a sweep still sees its condition', async () => {
  const { boxes, run, sweep, findings, id } = await withClone()
  const resolved = await run(`findings resolve ${id} --reason fixed --json`)
  expect(JSON.parse(resolved.out)).toMatchObject({ id, state: 'resolved', review: { action: 'resolve', reason: 'fixed' } })
  expect(await findings()).toEqual([])
  await sweep()
  expect(await findings()).toMatchObject([{ code: 'contradiction', review: null }])
  expect(boxes.has('clone')).toBe(true)
})

it('refuses a review without a reason, or of an unknown finding', async () => {
  const { run, findings, id } = await withClone()
  for (const action of ['resolve', 'dismiss']) {
    expect(await run(`findings ${action} ${id}`)).toMatchObject({ status: 2, err: expect.stringContaining('--reason') })
    expect((await run(`findings ${action} fd_none --reason r`)).status).toBe(4)
  }
  expect(await findings()).toHaveLength(1)
})

it('counts a dismissed group as dismissed in sweep list, sweep show and a dry run, and a new one as needing review', async () => {
  const { store, boxes, run, id } = await withClone()
  await advance(store, 60_000)
  const [last] = JSON.parse((await run('sweep list --json')).out)
  const commands = ['sweep list', `sweep show ${last.id}`, 'sweep --dry-run']
  for (const command of commands) expect((await run(command)).out, command).toContain('1 group needs review')
  await run(`findings dismiss ${id} --reason known`)
  for (const command of commands) expect((await run(command)).out, command).toMatch(/(?<!review), 1 dismissed finding/)
  const clone = boxes.get('clone')
  boxes.set('another', { ...clone, name: 'another', resource: { ...clone.resource, nativeId: 'another', immutableId: 'another' } })
  expect((await run('sweep --dry-run')).out).toContain('1 group needs review, 1 dismissed finding')
})
