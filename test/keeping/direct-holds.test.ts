/** A hold or freeze in direct mode, as the machine's own label shows it. */
import { describe, expect, it } from 'vitest'
import { directWorld } from '../cli/direct-world.ts'

const hourMs = 3_600_000
const never = 253_402_300_799_000

const openWorld = async (flags = '') => {
  const world = directWorld()
  const lease = await world.warmup(flags)
  const deadline = (of = lease) => Number(world.cloud.get(of.cloudID).tags.expires_at) * 1000
  const hoursLeft = (of = lease) => Math.round((deadline(of) - Date.now()) / (hourMs / 2)) / 2
  const hold = (more = '') => world.run(`hold add ${lease.id} --reason wanted ${more}`.trim())
  const holds = () => world.json('hold list')
  return { ...world, lease, deadline, hoursLeft, hold, holds }
}

describe('the deadline of a direct machine', () => {
  it.each([
    ['its lease', ({ id }) => `hold add ${id} --reason wanted`],
    ['its box record', ({ instanceID }) => `hold add ${instanceID} --reason wanted`],
    ['the machine', ({ cloudID }) => `hold add ${cloudID} --reason wanted`],
    ['its project', () => 'hold add default --type project --reason wanted'],
    ['its account', ({ scope }) => `hold add ${scope} --type scope --reason wanted`],
    ['everything, by a freeze', () => 'freeze --reason wanted'],
  ])('is removed by a hold on %s, and returns with an hour left', async (_, command) => {
    const { run, lease, deadline, hoursLeft, holds, cloud } = await openWorld()
    expect(await run(command(lease))).toMatchObject({ status: 0 })
    await run('list')
    expect([deadline(), cloud.get(lease.cloudID).tags.keep]).toEqual([never, 'false'])
    const [hold] = await holds()
    expect(await run(hold ? `hold remove ${hold.id}` : 'freeze --lift')).toMatchObject({ status: 0 })
    expect(hoursLeft()).toBe(1)
  })

  it('is moved by a hold on its disk, but not by one on another lease', async () => {
    const { run, lease, warmup, cloud, deadline, hoursLeft } = await openWorld()
    const disk = cloud.all().find(({ kind }) => kind === 'disk')
    const other = await warmup()
    expect(await run(`hold add simulated/${lease.location}/${disk.id} --reason wanted`)).toMatchObject({ status: 0 })
    await run('list')
    expect([deadline(), hoursLeft(other)]).toEqual([never, 0.5])
  })

  it('is an hour after the last hold, also after a heartbeat and an extension', async () => {
    const { run, lease, hold, hoursLeft, json } = await openWorld()
    await hold('--for 5h')
    const long = await json('hold add default --type project --reason other --for 9h')
    await run(`heartbeat ${lease.id}`)
    await run(`extend ${lease.id} --by 1h`)
    expect(hoursLeft()).toBe(10)
    await run(`hold remove ${long.id}`)
    expect(hoursLeft()).toBe(6)
  })

  it("returns to the lease's own expiry if that is later", async () => {
    const { run, lease, hold, hoursLeft } = await openWorld('--ttl 8h --idle 4h')
    await hold()
    await run(`hold remove ${lease.id}`)
    expect(hoursLeft()).toBe(4)
  })

  it("has a project's hold from its create, which says that it is billed without limit", async () => {
    const { run, deadline } = await openWorld()
    await run('hold add default --type project --reason wanted')
    const { out, err } = await run('warmup --provider simulated --json')
    expect(deadline(JSON.parse(out))).toBe(never)
    expect(err).toContain('billed without limit')
  })

  it('is raised after the expiry, even if the state says that the lease has ended', async () => {
    const { lease, hold, cloud, otherComputer, machines } = await openWorld()
    cloud.addTags(lease.cloudID, { expires_at: '1', state: 'expired' })
    await hold()
    const { err } = await (await otherComputer()).run('cleanup --provider simulated --adopt-expired --overdue')
    expect(machines()).toEqual([lease.cloudID])
    expect(err).toContain('is held without an end by another data folder')
  })

  it('is written by the next command if the provider was unreachable, and the repeated hold is the same', async () => {
    const { run, hold, holds, fault, cloud, hoursLeft, deadline, lease } = await openWorld()
    fault('tag', 'error-before')
    expect(await hold()).toMatchObject({ status: 1, err: expect.stringContaining(`can delete it after ${lease.expiresAt}`) })
    expect(await hold()).toMatchObject({ status: 1 })
    cloud.clearFaults()
    await run('cleanup --dry-run')
    expect(hoursLeft()).toBe(0.5)
    expect(await holds()).toHaveLength(1)
    expect(deadline()).toBe(never)
  })

  it('is lowered by the next command if the provider was unreachable when the freeze was lifted', async () => {
    const { run, fault, cloud, hoursLeft } = await openWorld()
    await run('freeze --reason wanted')
    fault('tag', 'error-before')
    expect(await run('freeze --lift')).toMatchObject({ status: 1, err: expect.stringContaining('may stay billed') })
    cloud.clearFaults()
    await run('list')
    expect(hoursLeft()).toBe(1)
  })
})

describe('after its hold, an expired direct machine', () => {
  it('stays for an hour, also through a heartbeat, and is then deleted', async () => {
    const { run, lease, hold, pass, machines } = await openWorld()
    await hold()
    pass(5 * hourMs)
    await run(`hold remove ${lease.id}`)
    pass(hourMs - 60_000)
    await run(`heartbeat ${lease.id}`)
    await run('cleanup --overdue')
    expect(machines()).toEqual([lease.cloudID])
    pass(120_000)
    await run('cleanup --overdue')
    expect(machines()).toEqual([])
  })

  it.each([
    ['expired', 5],
    ['active', 0.25],
  ])('is listed as %s after a hold of %s hours, and needs no review', async (state, hours) => {
    const { run, lease, hold, pass } = await openWorld()
    await hold()
    pass(hours * hourMs)
    await run(`hold remove ${lease.id}`)
    const { direct, review } = JSON.parse((await run('status --json')).out)
    expect([direct.machines.map((machine) => machine.state), review.items]).toEqual([[state], []])
    expect((await run('machines')).out.includes('expired')).toBe(state === 'expired')
  })

  it.each([
    ['before', ['stop ID', 'hold remove ID', 'cleanup --overdue']],
    ['after', ['hold remove ID', 'stop ID']],
  ])('is deleted at once if it was stopped %s', async (_, lines) => {
    const { run, lease, hold, machines } = await openWorld()
    await hold()
    for (const line of lines) await run(line.replace('ID', lease.id))
    expect(machines()).toEqual([])
  })
})

describe('a direct hold', () => {
  it('on a cloud machine needs an end if CI is set', async () => {
    const { run, lease, environment, holds } = await openWorld()
    const inCi = (line) => run(line, { environment: { ...environment, CI: 'true' } })
    for (const target of [lease.id, 'default --type project'])
      expect(await inCi(`hold add ${target} --reason wanted`)).toMatchObject({ status: 2, err: expect.stringContaining('--for') })
    expect(await holds()).toEqual([])
    expect(await inCi(`hold add ${lease.id} --reason wanted --for 2h`)).toMatchObject({ status: 0 })
  })

  it('replaces a freeze if CI is set, unless the freeze covers no cloud', async () => {
    const { run, environment, json, hoursLeft } = await openWorld()
    const ci = { environment: { ...environment, CI: 'true' } }
    const { status, err } = await run('freeze --reason wanted', ci)
    expect([status, await json('freeze --list'), hoursLeft()]).toEqual([2, [], 0.5])
    expect(await run(/"leasehold (.*)"/.exec(err)[1], ci)).toMatchObject({ status: 0 })
    expect(hoursLeft()).toBe(25)
    const local = directWorld()
    expect(await local.run('freeze --reason wanted', { environment: { ...local.environment, CI: 'true' } })).toMatchObject({ status: 0 })
  })

  it.each([
    ['', 'removed its deadline'],
    ['--for 5h', 'moved its deadline to 20'],
  ])('is why cleanup spares an expired machine (%s)', async (flags, why) => {
    const { hold, pass, run } = await openWorld()
    expect((await run('cleanup')).out).toContain('it has not expired')
    await hold(flags)
    pass(2 * hourMs)
    expect((await run('cleanup')).out).toContain(`a hold or freeze has ${why}`)
  })

  it('without an end has no date in the forecast', async () => {
    const { hold, lease, run } = await openWorld()
    await hold()
    const { forecast } = JSON.parse((await run(`explain ${lease.id} --json`)).out)
    expect(forecast.summary[0]).toContain('at least another hour')
    expect(JSON.stringify(forecast)).not.toMatch(/(?:9999|010000)-/)
  })

  it('fails if its machine is already gone', async () => {
    const { lease, hold, cloud, pass } = await openWorld()
    cloud.end(lease.cloudID)
    pass(hourMs)
    expect(await hold()).toMatchObject({ status: 1, err: expect.stringContaining('has already ended') })
  })

  it('without an end needs review after a day', async () => {
    const { hold, pass, run } = await openWorld()
    const items = async () => JSON.parse((await run('status --json')).out).review.items
    await hold()
    pass(20 * hourMs)
    expect(await items()).toEqual([])
    pass(5 * hourMs)
    expect(await items()).toMatchObject([{ code: 'held', message: expect.stringContaining('billed without limit') }])
  })

  it('shows in the forecast', async () => {
    const { hold, lease, run, deadline } = await openWorld()
    const forecast = async () => JSON.parse((await run(`explain ${lease.id} --json`)).out).forecast
    await hold('--for 5h')
    expect(Date.parse((await forecast()).ends[0].earliest)).toBeGreaterThanOrEqual(deadline())
  })
})
