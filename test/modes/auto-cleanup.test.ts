/** Automatic cleanup, on `process` boxes. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startCleaning } from '../../src/leasing/direct/auto-cleanup.ts'
import { launchOf } from '../../src/leasing/direct/unattended.ts'
import { checkoutsIn } from '../../src/store/unsaved.ts'
import { directWorld } from '../cli/direct-world.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { until } from '../support/until.ts'
import { slow } from './world.ts'

it('deletes only a stopped, unprotected box of this version, an hour after its expiry', slow, async () => {
  const { json, run, sql, claims, cleanup, data, environment, elsewhere } = directWorld()
  const ids = {}
  for (const slug of ['old', 'named', 'held', 'earlier', 'copied', 'retained', 'running']) {
    ids[slug] = (await json(`warmup --slug ${slug} --reuse ${slug}`)).id
    if (slug !== 'running') await json(`heartbeat ${slug} --idle 1s`)
  }
  await until(async () => (await cleanup('--dry-run')).decisions.filter(({ guard }) => guard.kind === 'ended').length === 6, 'the guards')
  await run('hold add held --reason evidence')
  await json('stop retained --retain')
  const { claim } = claims.read(ids.earlier)
  await claims.write(claim, { ...claim, labels: { state: 'ready' } })
  const unlock = await claims.locked(ids.copied, (file) => file.lockRun())
  const goneAt = async (minutes, line = 'warmup --reuse mine --keep', variables = {}) => {
    sql(`update clock set offset_ms = ${minutes * 60_000}`)
    const { status, err } = await run(line, { environment: { ...environment, ...variables } })
    expect(status).toBe(0)
    await cleaningEnds(data)
    return [Object.keys(ids).filter((slug) => !claims.ids().includes(ids[slug])), err.match(/automatic cleanup/g)?.length ?? 0]
  }

  writeFileSync(join(elsewhere, 'result'), 'saved')
  await json(`cp old:${elsewhere}/result ${elsewhere}/copy`)
  expect(readFileSync(join(elsewhere, 'copy'), 'utf8')).toBe('saved')
  expect(await goneAt(50)).toEqual([[], 0])
  expect(await goneAt(100, undefined, { LEASEHOLD_AUTO_CLEANUP: 'off' })).toEqual([[], 0])
  expect(await goneAt(100, 'warmup --provider simulated --keep')).toEqual([[], 0])
  expect(await goneAt(100, 'warmup --reuse named --keep')).toEqual([['old'], 1])
  expect(await goneAt(150)).toEqual([['old'], 0])
  unlock()
  await run('hold remove held')
  expect(await goneAt(170)).toEqual([['old', 'named', 'copied'], 1])
  expect((await json('list')).filter(({ reuse }) => reuse === 'mine')).toHaveLength(1)
  expect((await run(`receipt ${ids.old}`)).out).toContain('expired')
})

it('finishes an abandoned create and an abandoned removal', slow, async () => {
  const { json, run, claims, data } = directWorld()
  const [{ id }] = [await json('warmup'), await json('warmup --slug blocked')]
  for (const line of ['hold add blocked --reason evidence', 'stop blocked --no-wait', 'hold remove blocked']) await run(line)
  const { claim } = claims.read(id)
  await claims.write(claim, { ...claim, labels: { ...claim.labels, state: 'provisioning' } })
  const { out } = await run('warmup --json')
  await cleaningEnds(data)
  expect(claims.ids()).toEqual([JSON.parse(out).id])
})

it('lets the command exit within two seconds, while the cleanup continues', slow, async () => {
  const { data, environment } = directWorld()
  const launch = launchOf({ environment, home: data, cwd: data }, data, undefined)
  const finish = startCleaning({ leaseIDs: ['lh_0123456789ab'], graceMs: 1000, launch })
  vi.useFakeTimers({ toFake: ['setTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const line = finish()
  vi.advanceTimersByTime(2000)
  vi.useRealTimers()
  expect(await line).toContain('continues in the background')
  await cleaningEnds(data)
})

it('leaves and reports a box whose sync records cannot be read, and deletes the others', slow, async () => {
  const { json, run, sql, claims, cleanup, data } = directWorld()
  const [unreadable, other] = [await json('warmup'), await json('warmup')]
  const [loop, readable] = [unreadable, other].map(({ id }) => checkoutsIn(claims.privateFiles(id).folder))
  for (const folder of [dirname(loop), readable]) mkdirSync(folder, { recursive: true })
  // Permissions would not stop root.
  symlinkSync(loop, loop)
  writeFileSync(join(readable, '.DS_Store'), '')
  for (const { id } of [unreadable, other]) await json(`heartbeat ${id} --idle 1s`)
  await until(async () => (await cleanup('--dry-run')).decisions.some(({ guard }) => guard?.kind === 'ended'), 'the guard')
  sql(`update clock set offset_ms = ${100 * 60_000}`)

  const { err } = await run('warmup --reuse mine --keep')
  await cleaningEnds(data)
  expect(err).toMatch(new RegExp(`could not check ${unreadable.id} .*ELOOP`))
  expect(claims.ids()).not.toContain(other.id)
  expect(await run('list')).toMatchObject({ status: 0, err: expect.stringContaining('have expired') })
  expect((await cleanup()).decisions).toContainEqual(expect.objectContaining({ leaseID: unreadable.id, reason: 'unreadable' }))
  expect(await run(`stop ${unreadable.id}`)).toMatchObject({ status: 0, err: expect.stringContaining('ELOOP') })
})

it('shows that the hold or freeze on a released box has ended', slow, async () => {
  const { json, run, sql } = directWorld()
  const { id } = await json('warmup')
  const heldBy = async () => (await json(`status ${id}`)).cleanup.heldBy
  await run(`hold add ${id} --reason evidence --for 5m`)
  await run(`stop ${id}`)
  expect(await heldBy()).toMatch(/^hold hd_\w+$/)
  sql(`update clock set offset_ms = ${6 * 60_000}`)
  expect((await run('list')).out).toMatch(/hold hd_\w+, which has ended/)

  await run('freeze --reason incident')
  expect(await heldBy()).toBe('freeze')
  await run(`stop ${id}`)
  expect(await heldBy()).toBe('freeze')
  expect((await run(`explain ${id}`)).out).toContain('After that, it will be deleted by automatic cleanup')
  await run('freeze --lift')
  expect(await heldBy()).toBe('freeze, which has ended')
})

it('shows the hold on a disk that remains after a freeze has ended', slow, async () => {
  const { cloud, json, run, warmup } = directWorld()
  const { id, location } = await warmup()
  const disk = cloud.all().find(({ kind }) => kind === 'disk')
  const { out } = await run(`hold add simulated/${location}/${disk.id} --reason evidence --json`)
  const hold = `hold ${JSON.parse(out).id}`
  const heldBy = async () => (await json(`status ${id}`)).cleanup.heldBy
  await run(`stop ${id}`)
  expect(await heldBy()).toBe(hold)
  for (const line of ['freeze --reason incident', `stop ${id}`, 'freeze --lift']) await run(line)
  expect(await heldBy()).toBe(hold)
})
