import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Claim } from '../../src/model/direct/claim-file.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { boxFolders } from '../support/boxes.ts'
import { cleanEnvironment, executable, freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { patience, until } from '../support/until.ts'
import { directWorld } from './direct-world.ts'
import { skipPauses } from './skip-pauses.ts'

const slow = { timeout: 60_000 * patience }
const inBox = { door: () => import('../../src/providers/process/enter.ts') }
const says = (status: number, text: string) => ({ status, err: expect.stringContaining(text) })

describe('a direct lease', slow, () => {
  it('runs a command in a real box, leaves nothing, and has a receipt without a server', async () => {
    const world = directWorld()
    expect((await world.run(['run', '--slug', 'once', '--', 'sh', '-c', 'exit 7'], inBox)).status).toBe(7)
    expect([boxFolders(join(world.data, 'direct')), world.claims.ids()]).toEqual([[], []])
    expect(await world.json('receipt once')).toMatchObject({ removals: [{ cause: 'released', calls: [{}], proofs: [{}], open: [] }] })
    expect((await world.run('admin audit verify')).status).toBe(0)
  })

  it('is stopped by its run at its maximum lifetime, and deleted by cleanup', async () => {
    const world = directWorld()
    const started = join(world.elsewhere, 'started')
    // The heartbeat interval of this idle timeout.
    skipPauses(33_000)
    const running = world.run(['run', '--ttl', '1h', '--idle', '99s', '--', 'sh', '-c', `touch ${started}; sleep 600`], inBox)
    await until(() => existsSync(started), 'the command')
    const { createdAt } = (await world.json('list'))[0]
    const { summary, ends } = (await world.json(`explain ${world.claims.ids()[0]}`)).forecast
    const ttlEndsAt = new Date(Date.parse(createdAt) + 3_600_000).toISOString()
    expect(ends[0]).toMatchObject({ condition: 'still-attached', action: 'stop', earliest: ttlEndsAt, latest: ttlEndsAt })
    expect(summary[0]).toContain('its TTL ends the attached command')
    // Both clocks move: if the guard ends the box before the expiry is stored, `run` explains it by the wall clock.
    const realNow = Date.now
    const later = vi.spyOn(Date, 'now').mockImplementation(() => realNow() + 3_600_000)
    onTestFinished(() => later.mockRestore())
    world.sql('update clock set offset_ms = 3600000')
    expect((await running).err).toMatch(/^leasehold: .*direct mode.*TTL/s)
    expect((await world.cleanup()).decisions).toMatchObject([{ guard: { kind: 'ended' }, outcome: 'gone' }])
    expect([boxFolders(join(world.data, 'direct')), world.claims.ids()]).toEqual([[], []])
  })

  it('is refused to another repository until reclaimed, and then outlives the run that made it', async () => {
    const world = directWorld()
    const there = { ...inBox, folder: world.elsewhere }
    const flag = join(world.elsewhere, 'flag')
    const first = world.run(['run', '--slug', 'dev', '--', 'sh', '-c', `touch ${flag}; while [ -e ${flag} ]; do sleep 0.05; done`], inBox)
    await until(() => existsSync(flag), 'the command')
    expect((await world.cleanup()).reasons).toEqual(['in_use'])
    expect(await world.run('run --id dev -- true', there)).toMatchObject(says(2, '--reclaim'))
    expect(await world.run('stop dev', there)).toMatchObject(says(2, '--reclaim'))
    expect((await world.run(`run --id dev --reclaim -- rm ${flag}`, there)).status).toBe(0)
    expect(await first).toMatchObject(says(0, `claimed by ${world.elsewhere}`))
    expect((await world.json<Claim>('admin claims show dev')).repoRoot).toBe(world.elsewhere)
    expect((await world.cleanup()).reasons).toEqual(['not_expired'])
    await world.json('release dev --reclaim')
    expect((await world.run('admin claims show dev')).status).toBe(4)
  })

  it('updates its labels with each heartbeat, never past its TTL, and is not revived', async () => {
    const world = directWorld()
    const { id, cloudID } = await world.warmup('--ttl 1h --idle 10m')
    const tags = () => world.cloud.get(cloudID)!.tags!
    const born = Number(tags()['created_at'])
    expect(tags()).toMatchObject({ leasehold: 'true', state: 'ready', lease: id })
    world.sql(`update clock set frozen_ms = ${(born + 500) * 1000}`)
    await world.json(`heartbeat ${id}`)
    expect(tags()).toMatchObject({ last_touched_at: `${born + 500}`, expires_at: `${born + 1100}` })
    expect(await world.run(`heartbeat ${id} --idle 2h`)).toMatchObject(says(0, 'the TTL ends the lease before'))
    expect(tags()).toMatchObject({ idle_timeout_secs: '7200', expires_at: `${born + 3600}` })
    world.cloud.addTags(cloudID, { expires_at: `${born + 499}` })
    expect(await world.run(`heartbeat ${id}`)).toMatchObject(says(1, 'lease_expired'))
    world.cloud.addTags(cloudID, { keep: 'TRUE' })
    await world.json(`heartbeat ${id}`)
    expect(tags()['keep']).toBe('true')
  })

  it('reports a failed label update: a heartbeat fails, and a create is rolled back', async () => {
    const world = directWorld()
    const lease = await world.warmup()
    world.fault('tag', 'denied')
    expect(await world.run(`heartbeat ${lease.id}`)).toMatchObject(says(1, 'simulated:tag:machine'))
    expect((await world.json<LeaseView>(`status ${lease.id}`)).expiresAt).toBe(lease.expiresAt)
    expect(await world.run('warmup --provider simulated')).toMatchObject(says(1, 'no resources remain'))
    expect([world.machines(), world.claims.ids()]).toEqual([[lease.cloudID], [lease.id]])
  })

  it('is created once after a lost response or a repeated request, and not at all if refused', async () => {
    const world = directWorld()
    world.fault('create', 'error-after', { count: 1 })
    const [one, two] = [await world.warmup('--id lh_0123456789ab'), await world.warmup('--id lh_0123456789ab')]
    world.fault('create', 'denied')
    expect(await world.run('warmup --provider simulated')).toMatchObject(says(1, 'no resources remain'))
    expect([world.machines(), world.claims.ids()]).toEqual([[one.cloudID], [two.id]])
  })

  it('is rolled back when Ctrl-C interrupts its create', async () => {
    const world = directWorld()
    await world.json('backend add sim --provider simulated --set startSeconds=600')
    const env = cleanEnvironment({ LEASEHOLD_DATA: world.data })
    const child = spawn(executable, ['warmup', '--backend', 'sim'], { env, cwd: world.elsewhere, stdio: 'ignore' })
    onTestFinished(() => void child.kill('SIGKILL'))
    const ended = once(child, 'exit')
    await until(() => world.machines().length > 0, 'the machine')
    child.kill('SIGINT')
    expect([(await ended)[0], world.cloud.all(), world.claims.ids()]).toEqual([130, [], []])
  })

  it('is not made when its claim can not be written', async () => {
    const world = directWorld()
    writeFileSync(world.claims.folder, '')
    expect(await world.run('warmup --provider simulated')).toMatchObject(says(2, "can't be opened"))
    expect(world.cloud.all()).toEqual([])
  })

  it('keeps its claim when the delete fails, and waits for a slow one', async () => {
    const world = directWorld()
    await world.json('backend add sim --provider simulated --set group=machine --set deleteSeconds=0.5')
    const lease = await world.warmup()
    world.fault('delete', 'denied', { count: 1 })
    expect(await world.run(`stop ${lease.slug}`)).toMatchObject(says(7, 'claim is kept'))
    expect(world.claims.ids()).toEqual([lease.id])
    await world.json(`stop ${lease.slug}`)
    expect([world.machines(), world.claims.ids()]).toEqual([[], []])
  })

  it('stays when a release retains it, until it is stopped', async () => {
    const world = directWorld()
    const lease = await world.expired()
    await world.json(`stop ${lease.id} --retain`)
    expect((await world.cleanup()).reasons).toEqual(['keep'])
    await world.json(`stop ${lease.slug}`)
    expect(world.cloud.all()).toEqual([])
  })

  it('is not ready, and can only be deleted, while its claim is provisioning', async () => {
    const world = directWorld()
    const lease = await world.warmup()
    writeFileSync(world.fileOf(lease), readFileSync(world.fileOf(lease), 'utf8').replace('"ready"', '"provisioning"'))
    expect(await world.json('list')).toMatchObject([{ state: 'provisioning' }])
    expect(await world.json(`status ${lease.id}`)).toMatchObject({ state: 'provisioning' })
    expect(await world.run(`heartbeat ${lease.id}`)).toMatchObject(says(1, 'lease_not_ready'))
    expect([(await world.cleanup()).reasons, world.cloud.all()]).toEqual([['create_interrupted'], []])
  })

  it('cedes its slug once it has expired, and a repeated stop does not reach it', async () => {
    const world = directWorld()
    const environment = { ...world.environment, LEASEHOLD_AUTO_CLEANUP: 'off' }
    const first = JSON.parse((await world.run('warmup --provider simulated --slug same --ttl 10m --json', { environment })).out)
    world.sql('update clock set offset_ms = 3600000')
    expect(JSON.parse((await world.run('warmup --provider simulated --slug same --json')).out).slug).toBe('same')
    expect(await world.run('stop same')).toMatchObject(says(0, first.id))
    expect(await world.run('stop same')).toMatchObject(says(4, first.id))
    expect(world.machines()).toContain(first.cloudID)
  })

  it('can be retained after a hold has blocked its deletion', async () => {
    const world = directWorld()
    const { id, cloudID } = await world.warmup()
    await world.run(`hold add ${id} --reason evidence`)
    const [, advice] = /see "leasehold (.*?)"/.exec((await world.run(`stop ${id}`)).err)
    expect((await world.run(advice)).out).toContain('hold hd_')
    expect(await world.json(`stop ${id} --retain`)).toMatchObject({ releaseDeletesServer: false })
    expect(world.cloud.get(cloudID).tags.keep).toBe('true')
  })

  it('is not resolved by a slug that two claims share', async () => {
    const world = directWorld()
    const first = await world.warmup('--slug same --keep')
    await world.json(`stop ${first.id} --retain`)
    await world.warmup('--slug same')
    for (const command of ['stop', 'admin claims show']) expect(await world.run(`${command} same`)).toMatchObject(says(2, 'by id'))
    expect(world.machines()).toHaveLength(2)
  })

  it("and a coordinator on the same folder leave each other's boxes alone", async () => {
    const world = directWorld()
    // A generated slug could equal that of the coordinator's lease.
    const direct = await world.expired('--slug local-only')
    onTestFinished(killCoordinators)
    const coordinator = await startCoordinator({
      data: world.data,
      port: await freePort(),
      env: { LEASEHOLD_ORPHAN_CLEANUP_MODE: 'delete' },
    })
    await until(() => coordinator.log().includes(direct.id), 'the warning of direct leases')
    await world.json('backend add sim --provider simulated')
    const brokered = await world.expired()
    expect((await world.run('sweep --backend sim')).out).toContain('foreign')
    expect(await world.json('list')).toMatchObject([{ id: brokered.id }])
    expect(await world.json('--direct list')).toMatchObject([{ id: direct.id }])
    expect(await world.run(`stop ${direct.slug}`)).toMatchObject(says(4, 'add --direct'))
    for (const name of [brokered.id, brokered.slug])
      expect(await world.run(`stop ${name} --direct`)).toMatchObject(says(4, `--url ${coordinator.url}`))
    expect(await world.run('sweep --direct')).toMatchObject(says(2, 'needs a coordinator'))
    expect(await world.run(`admin claims adopt ${brokered.id} --yes`)).toMatchObject(says(2, 'belongs to the coordinator'))
    rmSync(world.fileOf(brokered))
    expect((await world.run(`admin claims adopt ${brokered.id} --yes`)).status).toBe(4)
    expect((await world.cleanup('--url none')).decisions).toMatchObject([{ leaseID: direct.id, reason: 'expired', outcome: 'gone' }])
    expect(world.machines()).toEqual([brokered.cloudID])
  })
})

describe('claims adopt', slow, () => {
  const loseDatabase = (data: string) => rmSync(join(data, 'direct/leasehold.db'))

  it('shows the evidence, and writes a claim only if it is confirmed and still valid', async () => {
    const world = directWorld()
    const lease = await world.expired()
    const adopt = `admin claims adopt ${lease.id}`
    expect(await world.run(`${adopt} --yes`)).toMatchObject(says(2, 'already claimed'))
    rmSync(world.fileOf(lease))
    expect(await world.run(adopt)).toMatchObject(says(2, '--yes'))
    expect(await world.run(adopt, { ask: () => Promise.resolve('') })).toMatchObject(says(1, 'delete it: it has expired'))
    const touchedMeanwhile = () => {
      world.cloud.addTags(lease.cloudID, { expires_at: '2' })
      return Promise.resolve('y')
    }
    expect(await world.run(adopt, { ask: touchedMeanwhile })).toMatchObject(says(2, 'changed after it was shown'))
    expect((await world.cleanup()).reasons).toEqual(['unclaimed'])
    expect(await world.run(adopt, { ask: () => Promise.resolve('y') })).toMatchObject(says(0, lease.cloudID))
    expect([(await world.cleanup()).reasons, world.cloud.all()]).toEqual([['expired'], []])
  })

  it.each(['simulated', 'process'])('takes over a box of %s after the claim and the database were lost', async (provider) => {
    const world = directWorld()
    const lease = await world.json<LeaseView>(`warmup --provider ${provider}`)
    loseDatabase(world.data)
    expect((await world.cleanup(`--provider ${provider}`)).reasons).toEqual(['claim_disagrees'])
    rmSync(world.fileOf(lease))
    expect((await world.cleanup(`--provider ${provider}`)).reasons).toEqual(['unclaimed'])
    await world.json(`admin claims adopt ${lease.id} --provider ${provider} --yes`)
    expect((await world.run('admin audit list --json')).out).toContain('claim.adopt')
    expect(await world.json(`heartbeat ${lease.slug}`)).toMatchObject({ ref: lease.ref, cloudImmutableID: lease.cloudImmutableID })
    await world.json(`stop ${lease.slug}`)
    expect([world.cloud.all(), boxFolders(join(world.data, 'direct')), world.claims.ids()]).toEqual([[], [], []])
  })

  it('refuses a machine with copied tags (I6)', async () => {
    const world = directWorld()
    await world.json('backend add sim --provider simulated --set group=machine')
    const lease = await world.warmup()
    world.cloud.copy(lease.cloudID)
    loseDatabase(world.data)
    expect(await world.run(`admin claims adopt ${lease.id} --yes`)).toMatchObject(says(2, '2 boxes'))
    world.cloud.end(lease.cloudID)
    expect(await world.run(`admin claims adopt ${lease.id} --yes`)).toMatchObject(says(2, 'may have been copied'))
  })
})
