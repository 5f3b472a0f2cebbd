/** `cleanup --overdue`. `deleters.test.ts` crosses it with every reason for a box to stay. */
import { existsSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { detachedRecord } from '../../src/store/detached.ts'
import { unsavedRecord } from '../../src/store/unsaved.ts'
import { openComputer } from './world.ts'

const day = 24 * 60
const silent = { status: 0, out: '', err: '' }

const onCloud = async () => {
  const computer = await openComputer('direct', { provider: 'simulated' })
  const atCloud = (work) => {
    const cloud = openCloud(`${computer.root}/simulated.db`)
    try {
      return work(cloud)
    } finally {
      cloud.close()
    }
  }
  const withOutput = async () => {
    const lease = await computer.json('warmup')
    detachedRecord(computer.claims.privateFiles(lease.id).folder).write({ id: 'one', state: 'unread' })
    return lease
  }
  const left = async () => (await computer.json('list')).filter(({ cleanup }) => cleanup.state !== 'gone').length
  return { ...computer, atCloud, withOutput, left }
}

it('prints nothing until it deletes a machine', async () => {
  const { cli, ok, pass } = await onCloud()
  await ok('warmup')
  expect(await cli('cleanup --overdue')).toMatchObject(silent)
  await pass(40)
  expect((await ok('cleanup --overdue --dry-run')).err).toContain('1 to delete')
  expect((await ok('cleanup --overdue')).err).toContain('1 of 1 deletions verified')
  expect(await cli('cleanup --overdue')).toMatchObject(silent)
})

it('gives results a day from its first report, however late that is, and a dry run does not start the day', async () => {
  const { ok, json, pass, withOutput, left } = await onCloud()
  await ok('backend update boxes --set prices={"default":0.5} --set currency=EUR')
  await withOutput()
  await pass(3 * day)
  await ok('cleanup --overdue --dry-run')
  await pass(2 * day)
  const [{ waitsUntil }] = (await json('cleanup --overdue')).decisions
  await pass(day - 5)
  expect((await ok('cleanup --overdue')).out).toMatch(
    new RegExp(`waits until ${waitsUntil}.* 0.50* EUR/h; "leasehold stop lh_\\w+ --retain"`),
  )
  await pass(10)
  await ok('cleanup --overdue')
  expect(await left()).toBe(0)
})

it.each(['running', 'stopped'])('keeps a %s machine whose owner follows its advice', async (state) => {
  const { ok, cli, pass, follow, withOutput, atCloud, left } = await onCloud()
  const { id, cloudID } = await withOutput()
  if (state === 'stopped') atCloud((cloud) => cloud.stop(cloudID))
  await pass(40)
  expect(await follow(await ok('cleanup --overdue', 'b'), 'b')).toBe('stop')
  await pass(2 * day)
  expect(await cli('cleanup --overdue')).toMatchObject(silent)
  expect(atCloud((cloud) => cloud.get(cloudID).tags.keep)).toBe('true')
  await ok(`stop ${id}`, 'b')
  expect(await left()).toBe(0)
})

it.each(['before', 'after'])('if the output is read %s the first report, leaves the machine for the day', async (when) => {
  const { ok, pass, claims, withOutput, left } = await onCloud()
  const { id } = await withOutput()
  await pass(40)
  if (when === 'after') await ok('cleanup --overdue')
  detachedRecord(claims.privateFiles(id).folder).write({ id: 'one', state: 'read' })
  await ok('cleanup --overdue')
  expect(await left()).toBe(1)
  await pass(day + 5)
  await ok('cleanup --overdue')
  expect(await left()).toBe(0)
})

it('tells a late caller how to keep a machine that waits for its results', async () => {
  const { cli, ok, pass, follow, withOutput, left } = await onCloud()
  const { id } = await withOutput()
  await pass(40)
  expect(await follow(await cli(`heartbeat ${id}`, 'b'), 'b')).toBe('stop')
  await ok('cleanup')
  expect(await left()).toBe(1)
})

it.each([
  ['an unsaved download', (folder) => unsavedRecord(folder).add({ kind: 'download', paths: ['results'] }), 1],
  ['unread output', (folder) => detachedRecord(folder).write({ id: 'one', state: 'unread' }), 1],
  ['no results', () => {}, 0],
])('a heartbeat after the TTL of a killed run with %s leaves the machine only for its results', async (_name, record, count) => {
  const { cli, json, pass, follow, claims, atCloud, left } = await onCloud()
  const { id, cloudID } = await json('warmup --ttl 1h')
  atCloud((cloud) => cloud.addTags(cloudID, { state: 'running' }))
  record(claims.privateFiles(id).folder)
  await pass(70)
  const refused = await cli(`heartbeat ${id}`)
  expect([refused.status, await left()]).toEqual([1, count])
  if (count === 0) return
  expect(await follow(refused)).toBe('stop')
  await pass(2 * day)
  expect([await cli('cleanup --overdue'), await left()]).toMatchObject([silent, 1])
})

it('does not wait for the results of a machine that has ended', async () => {
  const { cli, pass, withOutput, atCloud } = await onCloud()
  const { cloudID } = await withOutput()
  atCloud((cloud) => cloud.end(cloudID))
  await pass(100)
  expect(JSON.parse((await cli('cleanup --overdue --json')).out).decisions).toMatchObject([{ reason: 'gone' }])
})

it('leaves a box whose owner had set autoCleanup to off', async () => {
  const { ok, json, pass } = await openComputer('direct', { provider: 'process' })
  await ok('warmup --slug off', 'a', { LEASEHOLD_AUTO_CLEANUP: 'off' })
  await ok('warmup --slug plain')
  await pass(30 * day)
  expect((await json('cleanup --overdue --adopt-expired')).decisions).toMatchObject([{ slug: 'plain', outcome: 'gone' }])
})

it("refuses a data folder that was never used, and reads no repository's file", async () => {
  const { cli, root } = await onCloud()
  expect(await cli(`cleanup --overdue --data ${root}/typo`)).toMatchObject({ status: 2, err: expect.stringContaining('never used') })
  expect(existsSync(`${root}/typo`)).toBe(false)
  expect(await cli(`cleanup --overdue --data ${root}/fresh --adopt-expired --provider simulated`)).toMatchObject(silent)
  writeFileSync(`${root}/a/leasehold.yml`, 'autoCleanup: soon\n')
  expect(await cli('cleanup --overdue')).toMatchObject(silent)
})

it('exits 1 if it leaves an unclaimed machine for a label that needs review', async () => {
  const { cli, json, atCloud, root, ok } = await onCloud()
  const { cloudID } = await json('warmup')
  atCloud((cloud) => cloud.addTags(cloudID, { retention: '30d' }))
  atCloud((cloud) => cloud.addTags(cloudID, { expires_at: String(Math.floor(Date.now() / 1000) - 60) }))
  const elsewhere = `--data ${root}/ci`
  await ok(`backend add boxes --provider simulated --set path=${root}/simulated.db ${elsewhere}`)
  expect(await cli(`cleanup --overdue --adopt-expired ${elsewhere}`)).toMatchObject({
    status: 1,
    err: expect.stringContaining('retention=30d'),
  })
  await ok(`cleanup --overdue ${elsewhere}`)
  await ok(`cleanup --adopt-expired ${elsewhere}`)
})

it('says when a cleanup deletes a stopped machine that has lost its reuse name', async () => {
  const { ok, json, pass, atCloud } = await onCloud()
  const { id, cloudID, expiresAt } = await json('warmup --reuse dev')
  atCloud((cloud) => cloud.stop(cloudID))
  const [, at] = /it is deleted after ([\d:.TZ-]+Z)/.exec((await ok('warmup --reuse dev')).err)
  expect(Date.parse(at) - Date.parse(expiresAt)).toBe(1000)
  const reasonAfter = async (minutes) => {
    await pass(minutes)
    return (await json('cleanup --overdue')).decisions.find(({ leaseID }) => leaseID === id).reason
  }
  expect([await reasonAfter(25), await reasonAfter(6)]).toEqual(['not_expired', 'expired'])
})

it.each([
  ['cleanup', undefined, 1],
  ['cleanup', 'n', 1],
  ['cleanup', 'y', 0],
  ['cleanup --yes', undefined, 0],
])('%s with the answer %s deletes an empty machine, and leaves %i with results', async (line, answer, count) => {
  const { ok, pass, withOutput, left } = await onCloud()
  await withOutput()
  await ok('warmup')
  await pass(40)
  const { out } = await ok(line, 'a', {}, answer && (async () => answer))
  expect([await left(), /waits until \S+Z/.test(out)]).toEqual([count, count === 1])
})

it('shows the deadline of results, and advises a stop for that lease alone', async () => {
  const { ok, json, pass, withOutput } = await onCloud()
  const { id } = await withOutput()
  await pass(40)
  const { review, direct } = await json('status')
  expect(review.items).toMatchObject([{ command: `leasehold stop ${id} --retain` }])
  expect((await ok('status')).out).toContain(direct.machines[0].resultsUntil)
  expect((await ok(`explain ${id}`)).out).toContain('has results that were not collected, and waits until')
})

it('tells other computers to wait while a machine has results', async () => {
  const { ok, claims, withOutput, atCloud } = await onCloud()
  const { id, cloudID } = await withOutput()
  const label = () => atCloud((cloud) => cloud.get(cloudID).tags.leasehold_wait_secs)
  expect(label()).toBeUndefined()
  await ok(`heartbeat ${id}`)
  expect(label()).toBe('86400')
  detachedRecord(claims.privateFiles(id).folder).replace('one', null)
  await ok(`heartbeat ${id}`)
  expect(label()).toBe('0')
})

it.each([
  ['', 1],
  ['off', 2],
])('with autoCleanup "%s", the next lease leaves %i machines', async (setting, count) => {
  const { ok, pass, settle, left } = await onCloud()
  await ok('warmup', 'a', { CI: 'true', LEASEHOLD_AUTO_CLEANUP: setting })
  await pass(40)
  await ok('warmup', 'a', { CI: 'true' })
  await settle()
  expect(await left()).toBe(count)
})

it('reports a protected machine at once, and leaves its claim free', async () => {
  const { ok, json, pass, atCloud } = await onCloud()
  const { id, cloudID } = await json('warmup')
  atCloud((cloud) => cloud.setProtection(cloudID, 'on'))
  await pass(40)
  expect((await ok('cleanup --overdue --wait-timeout 1h')).out).toContain('reason=held')
  await ok(`stop ${id} --retain`)
})

it.each([
  ['a foreign disk that would be deleted with it', 'review'],
  ['a keep label', 'kept'],
])('a machine whose deletion is blocked by %s is counted as %s', async (sign, disposition) => {
  const { cli, json, atCloud } = await onCloud()
  const { id, cloudID } = await json('warmup')
  atCloud((cloud) => {
    if (sign === 'a keep label') return cloud.addTags(cloudID, { DoNotDelete: 'true' })
    const [disk] = cloud.launch([{ kind: 'disk', location: cloud.get(cloudID).location, name: 'scratch', tags: {} }]).resources
    return cloud.attach({ member: disk.id, target: cloudID, onEnd: 'delete' })
  })
  expect((await cli(`stop ${id}`)).status).toBe(7)
  expect((await json('status')).direct.machines).toMatchObject([{ leaseID: id, disposition }])
})
