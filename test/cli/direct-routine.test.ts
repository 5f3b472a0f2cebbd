/** Routine failures in direct mode, through the real commands on the simulated cloud. */
import { expect, it } from 'vitest'
import type { BackendView } from '../../src/model/wire/index.ts'
import { directWorld } from './direct-world.ts'

const afterLostAnswer = async () => {
  const world = directWorld()
  const lease = await world.expired()
  world.fault('delete', 'error-after', { kind: 'nic', count: 1 })
  expect((await world.cleanup()).decisions).toMatchObject([{ outcome: 'failed' }])
  const left = () => world.cloud.all().map(({ kind }) => kind)
  expect(left()).toEqual(['disk', 'ip'])
  return { world, lease, left }
}

it('resumes a removal whose delete call had no answer', async () => {
  const { world, lease, left } = await afterLostAnswer()
  expect((await world.run('status')).out).toContain('unfinished deletions')
  expect((await world.cleanup()).decisions).toMatchObject([{ outcome: 'gone' }])
  expect((await world.run('status')).out).not.toContain('unfinished deletions')
  expect([left(), world.claims.list().claims]).toEqual([[], []])
  expect((await world.run(`receipt ${lease.id}`)).out).toContain('had no answer')
})

it('does not count the time between two commands against the retries of a rollback', async () => {
  const { world, lease } = await afterLostAnswer()
  world.sql("update removals set cause = 'create-interrupted'; update clock set offset_ms = 1200000")
  world.fault('delete', 'error-before', { count: 1 })
  const { status, out, err } = await world.run(`stop ${lease.id} --json`)
  expect([status, JSON.parse(out).cleanup.state, err]).toEqual([7, 'failed', expect.stringMatching(/Not deleted: ip .*disk /)])
})

it('keeps a survivor that was retagged meanwhile', async () => {
  const { world, left } = await afterLostAnswer()
  world.cloud.addTags(world.cloud.all()[0]?.id ?? '', { leasehold_ref: 'aaaaaaaaaaaa' })
  expect((await world.cleanup()).decisions).toMatchObject([{ outcome: 'failed' }])
  expect(left()).toContain('disk')
})

it('deletes the leftovers of a spot interruption at once', async () => {
  const world = directWorld()
  world.cloud.end((await world.warmup()).cloudID, { spot: true })
  expect((await world.cleanup()).decisions).toMatchObject([{ reason: 'gone', outcome: 'gone' }])
  expect(world.cloud.all().map(({ state }) => state)).toEqual(['terminated'])
})

it('keeps the disk of a machine that was deleted by hand for one grace period', async () => {
  const world = directWorld()
  world.cloud.end((await world.warmup()).cloudID)
  for (let round = 0; round < 2; round++)
    expect((await world.cleanup()).decisions).toMatchObject([{ outcome: 'pending', error: expect.stringContaining('leasehold hold add') }])
  expect(world.cloud.all().map(({ kind }) => kind)).toEqual(['disk'])
  world.sql('update clock set offset_ms = 901000')
  await world.cleanup()
  expect(world.cloud.all()).toEqual([])
})

it('suggests commands that stay in direct mode if only a flag selected it', async () => {
  const world = directWorld()
  await world.warmup('--reuse work')
  await world.run('freeze --reason incident')
  expect((await world.json('explain work')).forecast.next).toMatchObject([{ command: 'leasehold freeze --lift' }])
  const { forecast } = await world.json('explain work --url none')
  expect(forecast.next).toMatchObject([{ command: 'leasehold freeze --lift --direct' }])
})

it('explains a box by its reuse name, and cleanup deletes it as explain says', async () => {
  const world = directWorld()
  const lease = await world.warmup('--reuse work')
  const { forecast } = await world.json('explain work')
  expect(forecast.ends).toMatchObject([{ by: 'cleanup', action: 'delete' }, { condition: 'watcher-lives' }])
  expect(Date.parse(forecast.ends[0].earliest) - Date.parse(lease.expiresAt)).toBeLessThanOrEqual(2000)
  expect((await world.json(`status ${lease.id}`)).forecast).toEqual(forecast)
  expect(await world.json('machines')).toMatchObject([{ forecast, endedBy: forecast.brief }])
  expect((await world.run('explain work --url none')).out).toMatch(/No guard will end the box.*leasehold stop lh_\w+ --direct/s)
  expect((await world.cleanup()).decisions).toMatchObject([{ action: 'skip' }])
  world.cloud.addTags(lease.cloudID, { expires_at: '1' })
  expect((await world.run('explain work')).out).toMatch(/ill be deleted if you run "leasehold cleanup"\./m)
  await world.cleanup()
  expect((await world.json(`explain ${lease.id}`)).forecast.standing).toBe('deleted')
})

it.each([
  ['warmup --label keep=true', /--keep/],
  ['findings --state dismissed', /open, resolved or all/],
])('says what to use instead of "%s"', async (line, hint) => {
  expect((await directWorld().run(line)).err).toMatch(hint)
})

it.each(['process', 'simulated'])('stores and shows onMissingMember for provider %s, and refuses a bad value', async (provider) => {
  const world = directWorld()
  const add = `backend add strict --provider ${provider} --set onMissingMember=`
  expect(await world.run(`${add}halt`)).toMatchObject({ status: 2, err: expect.stringMatching(/continue or stop.*"halt"/) })
  expect((await world.run(`${add.replace('Missing', 'Mising')}stop`)).err).toMatch(/Valid keys.*onMissingMember/)
  await world.json(`${add}stop`)
  await world.json(`backend add usual --provider ${provider}`)
  const backends = await world.json<BackendView[]>('backend list')
  const policy = (name: string) => backends.find((one) => one.name === name)?.config?.['onMissingMember']
  expect([policy('strict'), policy('usual')]).toEqual(['stop', undefined])
})
