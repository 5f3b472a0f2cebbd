import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { patience, until } from '../support/until.ts'
import { directWorld } from './direct-world.ts'

type World = ReturnType<typeof directWorld>
const slow = { timeout: 60_000 * patience }
const inBox = { door: () => import('../../src/providers/process/enter.ts') }
const twoDaysMs = 48 * 3_600_000

/** Starts a `run` whose command goes on until the returned function is called. */
const start = async (world: World, option: '--id' | '--slug') => {
  const flag = join(world.elsewhere, `flag${option}`)
  const done = world.run(['run', option, 'dev', '--', 'sh', '-c', `touch ${flag}; while [ -e ${flag} ]; do sleep 0.05; done`], inBox)
  await until(() => existsSync(flag), 'the command')
  return () => {
    rmSync(flag)
    return done
  }
}
const reasons = async (world: World) => (await world.cleanup()).reasons
const makeUnready = (file: string) => writeFileSync(file, readFileSync(file, 'utf8').replace('"ready"', '"provisioning"'))

describe('a direct box with a command in it', slow, () => {
  it('is running until the last of two runs ends', async () => {
    const world = directWorld()
    await world.json('warmup --slug dev')
    const end = await start(world, '--id')
    expect((await world.run('run --id dev -- true', inBox)).status).toBe(0)
    expect(await reasons(world)).toEqual(['in_use'])
    await end()
    expect(await reasons(world)).toEqual(['not_expired'])
  })

  it('outlives the run that made it', async () => {
    const world = directWorld()
    const [endMaker, endGuest] = [await start(world, '--slug'), await start(world, '--id')]
    expect(await endMaker()).toMatchObject({ status: 0, err: expect.stringContaining('another run is still using') })
    expect([(await endGuest()).status, await reasons(world)]).toEqual([0, ['not_expired']])
  })

  it('is left by a cleanup whose clock has jumped, and is still ended by stop', async () => {
    const world = directWorld()
    const end = await start(world, '--slug')
    world.sql(`update clock set offset_ms = ${twoDaysMs}`)
    expect(await reasons(world)).toEqual(['busy'])
    await world.json('stop dev')
    await end()
    expect(world.claims.ids()).toEqual([])
  })

  it('loses the extra hours of a command when that ends after the TTL under a hold', async () => {
    const world = directWorld()
    const lease = await world.json<LeaseView>('warmup --slug dev')
    const end = await start(world, '--id')
    await world.run(`hold add ${lease.id} --reason wanted`)
    world.pass(2 * 3_600_000)
    await end()
    expect(await reasons(world)).toEqual(['held'])
    await world.run(`hold remove ${lease.id}`)
    // It would be `in_use` for 12 hours otherwise.
    expect(await reasons(world)).toEqual(['waiting'])
  })

  it('is not protected by the file of a run that died', async () => {
    const world = directWorld()
    const locks = join(world.data, 'claim-locks')
    writeFileSync(join(locks, `${(await world.expired()).id}.0123.run`), '')
    expect([await reasons(world), readdirSync(locks)]).toEqual([['expired'], []])
  })

  it('is not mistaken for an interrupted create because of an outdated claim', async () => {
    const world = directWorld()
    const lease = await world.warmup()
    makeUnready(world.fileOf(lease))
    world.cloud.addTags(lease.cloudID, { state: 'running' })
    expect(await reasons(world)).toEqual(['in_use'])
    world.cloud.addTags(lease.cloudID, { expires_at: '1' })
    expect([await reasons(world), world.machines()]).toEqual([['stale'], []])
  })
})

describe('a direct lease', slow, () => {
  it('survives a clock that was ahead for one command, and cleanup reports it (I4)', async () => {
    const world = directWorld()
    const [live] = [await world.json<LeaseView>('warmup'), await world.expired()]
    world.sql(`update clock set newest = newest + ${twoDaysMs}`)
    expect(await world.cleanup()).toMatchObject({
      status: 1,
      reasons: ['expired', 'not_expired'],
      problems: [expect.stringContaining('clock')],
    })
    expect((await world.run(`run --id ${live.id} -- true`, inBox)).status).toBe(0)
    expect((await world.cleanup()).decisions).toMatchObject([{ reason: 'not_expired', guard: { kind: 'armed' } }])
  })

  it('is reported if it is kept and its create died', async () => {
    const world = directWorld()
    const lease = await world.warmup('--keep')
    expect(await world.cleanup()).toMatchObject({ status: 0, reasons: ['keep'] })
    const repeat = async () => {
      const { err } = await world.run('warmup --provider simulated --keep --slug again')
      await world.json('stop again')
      return err
    }
    expect(await repeat()).not.toContain(lease.id)
    makeUnready(world.fileOf(lease))
    expect(await repeat()).toContain(`"leasehold stop ${lease.id}"`)
    expect(await world.cleanup()).toMatchObject({ status: 1, reasons: ['kept_unready'] })
    await world.json(`stop ${lease.id}`)
    expect(world.machines()).toEqual([])
  })

  it('is not deleted by a release that asks to keep it', async () => {
    const world = directWorld()
    for (const first of ['cleanup', 'stop']) {
      const lease = await world.expired()
      world.fault('delete', 'denied', { count: 1 })
      expect((await world.run(first === 'stop' ? `stop ${lease.id}` : first)).status).toBe(7)
      const { status } = await world.run(`stop ${lease.id} --retain`)
      expect([status, world.machines()]).toEqual([1, [lease.cloudID]])
      await world.json(`stop ${lease.id}`)
    }
  })

  it('is not handed out again by its id once its box is gone', async () => {
    const world = directWorld()
    const { id, cloudID } = await world.warmup('--id lh_0123456789ab')
    world.cloud.end(cloudID)
    expect(await world.run(`warmup --provider simulated --id ${id}`)).toMatchObject({
      status: 1,
      err: expect.stringContaining('box is gone'),
    })
  })
})
