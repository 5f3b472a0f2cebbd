/** A work tree's expired box is started again by its next run. */
import { symlinkSync, writeFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { createEngineQueue, engineSlots } from '../../src/engine/budget/engine-queue.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { dockerEngine, withOwnDocker, withEachEngine } from '../support/services/docker-suite.ts'
import { tier } from '../support/tiers.ts'
import { openWorkTree } from './work-tree-world.ts'
import { openComputer, slow } from './world.ts'

const day = 24 * 60
const linesOf = (text) => text.trimEnd().split('\n')
const removeShell = async ({ docker, root, cloudID }) => {
  symlinkSync('missing', `${root}/sh`)
  await docker('cp', `${root}/sh`, `${cloudID}:/bin/`)
}

withEachEngine('waking', () =>
  describe('the box of a work tree', slow, () => {
    const open = async () => {
      const computer = await openWorkTree('direct')
      await computer.ok('run -- echo mine > /notes')
      const { id, slug, cloudID } = await computer.json('status .')
      return { ...computer, id, slug, cloudID }
    }

    it('wakes with its files for days on end, and is deleted seven days after its last expiry', async () => {
      const { id, slug, cli, ok, json, pass, boxes, read } = await open()
      const warm = await ok('run -- true')
      expect(warm.err).toBe('')
      await pass(2 * day)
      await ok('run -- true', 'b')
      const [{ expiresAt, expired }] = await json('list --state active')
      expect([expired.box, Math.round((Date.parse(expired.cleanupAt) - Date.parse(expiresAt)) / 60_000)]).toEqual(['stopped', 7 * day])
      expect((await ok('list')).out).toMatch(/ expired, stopped +in /)
      expect((await json('explain .')).forecast.ends).toContainEqual(expect.objectContaining({ earliest: expired.cleanupAt }))
      for (const line of ['ssh . -- true', 'tunnel . 80', 'heartbeat .', `run --id ${id} -- true`])
        expect((await cli(line)).err).toContain('leasehold warmup --reuse .')
      expect([await read('.', '/notes'), await boxes()]).toEqual(['mine\n', { [slug]: 'stopped' }])

      const [woken, twin] = await Promise.all([ok('run -- cat /notes'), ok('run -- cat /notes')])
      expect([woken.out, twin.out, (woken.err + twin.err).match(/started again/g).length]).toEqual(['mine\n', 'mine\n', 1])
      await ok('extend . --by 22h')
      expect((await cli('extend . --by 1h')).err).toContain('maximum TTL')
      await pass(2 * day)
      await ok('run --reuse . --sync-back')
      await pass(7 * day)
      await ok('run -- true', 'b')
      expect(await boxes()).toEqual({ [slug]: 'stopped' })
      await pass(40)
      await ok('run -- true', 'b')
      expect(await boxes()).toEqual({})
    })

    it('is offered for a retry of --sync-back only while it can start', async () => {
      const { cloudID, slug, docker, cli, ok, pass, begin } = await open()
      await (await begin('--sync-back')).kill()
      // Ends the grace period of the killed run.
      await ok('run --no-sync -- true')
      await pass(2 * day)
      for (const line of ['stop --reuse .', `run --id ${slug} --sync-back`])
        expect((await cli(line)).err).toContain('Retry with "leasehold run --reuse . --sync-back"')
      await ok('hold add . --reason evidence')
      expect((await cli('stop --reuse .')).err).toContain('Retry with')
      await ok('hold remove .')
      await docker('rm', cloudID)
      expect((await cli('stop --reuse .')).err).toContain('Retry with')
      await docker('volume', 'rm', await docker('volume', 'ls', '--quiet', '--filter', `name=${cloudID}.*guard`))
      expect((await cli('stop --reuse .')).err).toContain('bring home. Copy its files')
    })

    it('gets a warning at the removal of its hold only if it has expired, and then wakes', async () => {
      const { ok, pass } = await open()
      const holdFor = async (minutes) => {
        await ok('hold add . --reason holiday')
        await pass(minutes)
        return (await ok('hold remove .')).err
      }
      expect(await holdFor(1)).toBe('')
      expect(await holdFor(8 * day)).toContain('"leasehold warmup --reuse ."')
      expect((await ok('run -- cat /notes')).out).toBe('mine\n')
    })

    it.runIf(tier === 'release')('prints at most 15 lines in a day of 20 runs, with a pause and a new branch', async () => {
      const { ok, home, pass } = await openWorkTree('direct')
      home('echo .env > .gitignore; echo A=1 > .env')
      const lines = []
      for (let run = 0; run < 20; run += 1) {
        if (run % 3 === 1) home(`echo ${run} > code`)
        if (run === 8) await pass(60)
        if (run === 14) home('git checkout -qb feature')
        lines.push(...linesOf((await ok('run -- true')).err).filter(Boolean))
      }
      expect(lines.length, lines.join('\n')).toBeLessThanOrEqual(15)
      expect([/warning/, /started again/, /\.env/].map((pattern) => lines.filter((line) => pattern.test(line)).length)).toEqual([0, 1, 1])
    })

    it('is renewed while it still runs, and a typed cleanup deletes it once it has expired', async () => {
      const { ok, pass, boxes, begin } = await open()
      await (await begin('--no-sync')).kill()
      await pass(200)
      expect(await ok('run -- cat /notes')).toMatchObject({ out: 'mine\n', err: expect.not.stringContaining('warning') })
      await pass(40)
      await ok('cleanup --yes')
      expect(await boxes()).toEqual({})
    })

    it.each([
      ['differs from a new one', ({ ok }) => ok('backend update boxes --set network=internal'), 'its network is own'],
      // Podman has another error for this than for the next row.
      ...(tier === 'release' ? [['has lost its shell', removeShell, 'did not start again']] : []),
      [
        'fails to start',
        async ({ docker, root, cloudID }) => {
          writeFileSync(`${root}/sh`, '')
          await docker('cp', `${root}/sh`, `${cloudID}:/bin/sh`)
        },
        'did not start again',
      ],
    ])('is replaced, and is deleted no sooner, if it %s', async (_, change, why) => {
      const computer = await open()
      const { id, ok, json, pass } = computer
      await pass(40)
      const { expired } = await json(`status ${id}`)
      await change(computer)
      expect((await ok('run -- test ! -e /notes')).err).toContain(why)
      await pass(2)
      const replaced = (await json(`status ${id}`)).expired
      expect(replaced).toMatchObject({ box: expired.box, wakes: false })
      // The week starts again at the replacement, about ten minutes later. The first one began a second after the expiry.
      expect(Date.parse(replaced.cleanupAt) - Date.parse(expired.cleanupAt)).toBeGreaterThanOrEqual(10 * 60_000 - 1000)
      expect((await json('cleanup --yes')).decisions).toContainEqual(expect.objectContaining({ leaseID: id, outcome: 'gone' }))
    })

    it('wakes under a freeze, and without the name of its image', async () => {
      const { id, docker, ok, json, pass } = await open()
      await pass(40)
      await ok('freeze --reason incident')
      await docker('tag', `leasehold-work-tree:${process.pid}`, `leasehold-renamed:${process.pid}`)
      await docker('rmi', `leasehold-work-tree:${process.pid}`)
      expect((await json('status .')).expired.wakes).toBe(true)
      await ok('run -- test -e /notes')
      expect((await json('status .')).id).toBe(id)
    })

    it('does not differ after a detached run, and names the option that takes a new box', async () => {
      const { ok } = await open()
      await ok('run --detach --ttl 4h -- true')
      expect((await ok('run --ttl 1h -- true')).err).not.toContain('warning')
      expect((await ok('run --slug mine -- true')).err).toContain('because its slug changed')
    })

    it('keeps its name while the Engine cannot be read, and after a failed replacement', async () => {
      const { id, host, sql, cli, ok, json, pass } = await open()
      const edit = (from, to) => sql(`update backends set config = replace(config, '${from}', '${to}')`)
      await pass(40)
      for (const [good, bad] of [
        [host, `${host}.missing`],
        ['leasehold-work-tree', 'leasehold-missing'],
      ]) {
        edit(good, bad)
        expect((await cli('run -- true')).status).toBe(125)
        edit(bad, good)
      }
      expect([(await ok('run -- cat /notes')).out, (await json('status .')).id]).toEqual(['mine\n', id])
    })
  }),
)

withOwnDocker("another computer's cleanup --adopt-expired", () =>
  it('leaves a box whose wake has begun since it ordered the removal', slow, async () => {
    const engine = await dockerEngine()
    const [mine, other] = [await openComputer('direct', engine), await openComputer('direct', engine)]
    sh(`${mine.root}/a`, 'git init -q')
    const warmup = (slug) => mine.json(`warmup --reuse . --slug ${slug}`, 'a', { LEASEHOLD_AUTO_CLEANUP: '1s' })
    const leases = [await warmup('asleep'), await warmup('waking'), await warmup('awake')]
    for (const { id } of leases) await mine.ok(`heartbeat ${id} --idle 1s`)
    await expect.poll(mine.boxes).toEqual({ asleep: 'stopped', waking: 'stopped', awake: 'stopped' })
    await other.pass(1)
    const queue = createEngineQueue(`${other.root}/direct/queue`)
    const turns = await Promise.all(
      Array.from({ length: engineSlots }, () => queue('remove', leases[0].scope, new AbortController().signal)),
    )
    const cleaning = other.cli('cleanup --adopt-expired --wait-timeout 1s')
    await expect.poll(() => other.sql('select 1 from removals').length).toBe(3)
    // A stopped box with new labels is what a wake has before the start.
    await warmup('waking')
    await mine.reboot()
    await warmup('awake')
    for (const turn of turns) turn.end()
    await cleaning
    expect(await mine.boxes()).toEqual({ waking: 'stopped', awake: 'running' })
  }),
)
