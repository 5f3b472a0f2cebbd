/** The edges of a stopped box's wait: advice, other data folders, detached commands and holds. */
import { describe, expect, it } from 'vitest'
import { sh } from '../cli/boxes/checkout.ts'
import { dockerEngine, withDocker, withOwnDocker } from '../support/services/docker-suite.ts'
import { openWorkTree } from './work-tree-world.ts'
import { modes, openComputer, slow } from './world.ts'

const day = 24 * 60

withOwnDocker('a box that still waits', () =>
  describe('in a work tree', slow, () => {
    const open = async (variables = {}) => {
      const computer = await openComputer('direct', await dockerEngine())
      sh(`${computer.root}/a`, 'git init -q')
      const { id } = await computer.json('warmup --reuse . --slug asleep', 'a', variables)
      return { ...computer, id }
    }

    it.each([{}, { LEASEHOLD_AUTO_CLEANUP: 'off' }])('is not overdue, and no advice deletes it, with %j', async (variables) => {
      const { ok, cli, json, pass, boxes, follow } = await open(variables)
      const overdue = async () => JSON.parse((await cli('doctor --json')).out).filter(({ name }) => name === 'overdue boxes')
      const old = await json('warmup --slug old', 'b', { LEASEHOLD_AUTO_CLEANUP: 'off' })
      await pass(day)
      const stop = `"leasehold stop ${old.id} --reclaim"`
      expect(await overdue()).toMatchObject([{ level: 'warning', remedy: expect.stringContaining(stop) }])
      expect((await ok('warmup --slug new --keep', 'a', variables)).err).toContain(`stop ${old.id} --reclaim --direct`)
      expect(await follow(await ok('list', 'a', variables))).toBe('stop')
      expect([await overdue(), await boxes()]).toMatchObject([[{ level: 'ok' }], { asleep: 'stopped' }])
      await pass(6 * day + 31)
      expect(await overdue()).toMatchObject([{ remedy: expect.stringContaining('"leasehold cleanup"') }])
    })

    it('is listed before the one question of cleanup, and --yes skips that', async () => {
      const { id, ok, pass, boxes } = await open()
      await pass(day)
      const questions = []
      const decline = async (question) => String(questions.push(question))
      const declined = await ok('cleanup', 'a', {}, decline)
      expect([declined.err, declined.out]).toEqual([
        expect.stringContaining(`${id} (asleep) waits until`),
        expect.stringContaining('reason=waiting'),
      ])
      expect((await ok('cleanup --dry-run --yes', 'a', {}, decline)).out).toMatch(/^delete .*waits until/)
      for (const line of ['cleanup --dry-run', 'cleanup']) expect((await ok(line)).out).toMatch(/^skip .*work tree's box, and waits until/)
      expect(await boxes()).toEqual({ asleep: 'stopped' })
      await ok('cleanup --yes', 'a', {}, decline)
      expect([questions.length, await boxes()]).toEqual([1, {}])
    })

    it("outlasts another data folder's --adopt-expired until its wait ends", async () => {
      const mine = await open()
      const other = await openComputer('direct', await dockerEngine())
      await Promise.all([mine.pass(7 * day), other.pass(7 * day)])
      expect((await other.ok('cleanup')).err).not.toContain('--adopt-expired')
      expect((await other.ok('cleanup --adopt-expired')).out).toContain('reason=waiting')
      expect(await mine.boxes()).toEqual({ asleep: 'stopped' })
      await other.pass(40)
      await other.ok('cleanup --adopt-expired')
      expect(await mine.boxes()).toEqual({})
    })

    it.each([
      ['that is removed when it is overdue', '', ['hold remove'], 7 * day],
      ['that runs out when it is overdue', ' --for 9d', [], 6 * day],
    ])('waits a week from the end of a hold %s', async (_name, flags, ending, minutesLeft) => {
      const { id, ok, pass, settle, claims } = await open()
      const remains = async (minutes) => {
        await pass(minutes)
        await ok('warmup --reuse other --slug other --keep', 'b')
        await settle()
        return claims.ids().includes(id)
      }
      const hold = JSON.parse((await ok(`hold add asleep --reason evidence --json${flags}`)).out)
      await pass(10 * day)
      for (const line of ending) await ok(`${line} ${hold.id}`)
      expect([await remains(minutesLeft - 5), await remains(10)]).toEqual([true, false])
    })

    it('shows its deletion date under a timed hold, and not under an indefinite hold or a freeze', async () => {
      const { id, ok, json, pass } = await open()
      const cleanupAt = async () => (await json(`status ${id}`)).expired.cleanupAt
      const { until } = await json('hold add asleep --reason evidence --for 9d')
      await pass(day)
      expect(Date.parse(await cleanupAt()) - Date.parse(until)).toBe(7 * day * 60_000)
      const indefinite = await json('hold add asleep --reason audit')
      expect(await cleanupAt()).toBeNull()
      await ok(`hold remove ${indefinite.id}`)
      await ok('freeze --reason audit')
      expect(await cleanupAt()).toBeNull()
    })

    it('is named with its deletion date when a hold of any type on it is removed', async () => {
      const { id, ok, json, pass } = await open()
      const other = await json('warmup --slug other --keep', 'b')
      const { instanceID, project, scope, location, cloudID } = await json(`status ${id}`)
      const addAndRemove = async (target, type) => {
        const hold = await json(`hold add ${target} --type ${type} --reason evidence`)
        return (await ok(`hold remove ${hold.id}`)).err
      }
      await pass(day)
      const targets = { lease: id, instance: instanceID, resource: `docker/${location}/${cloudID}`, project, scope }
      for (const [type, target] of Object.entries(targets))
        expect(await addAndRemove(target, type), type).toContain((await json(`status ${id}`)).expired.cleanupAt)
      expect(await addAndRemove(other.id, 'lease')).not.toContain(id)
      expect(await addAndRemove(other.instanceID, 'instance')).not.toContain(id)
    })

    it("is deleted by doctor's advice after a blocked stop, once the hold is removed", async () => {
      const { id, ok, cli, follow, boxes } = await open()
      await ok('hold add asleep --reason evidence')
      expect((await cli('stop asleep')).status).toBe(7)
      const { remedy } = JSON.parse((await cli('doctor --json')).out).find(({ name }) => name === 'overdue boxes')
      await ok(`hold remove ${id}`)
      expect([await follow({ out: remedy, err: '' }), await boxes()]).toEqual(['stop', {}])
    })
  }),
)

withDocker("a detached command's output", () =>
  describe('in a box', slow, () => {
    it('is promised a week only until a stop, also if a hold blocks that stop', async () => {
      const { ok, cli, json } = await openWorkTree('direct')
      const forecast = async () => (await json('explain job')).forecast.summary.join(' ')
      await ok('warmup --no-reuse --slug job')
      await ok('run --detach --id job -- echo 42')
      await ok('hold add job --reason evidence')
      expect(await forecast()).toContain('for a week')
      expect(await cli('stop job')).toMatchObject({ status: 7, err: expect.stringContaining('the next cleanup') })
      expect(await forecast()).not.toContain('for a week')
    })

    it('is read after the box has stopped, with the true status', async () => {
      const { ok, cli, json, pass, boxes, docker } = await openWorkTree('direct')
      for (const slug of ['ends', 'runs', 'none']) {
        await ok(`warmup --no-reuse --slug ${slug}`)
        await ok(`ssh ${slug} -- mkdir /tmp`)
      }
      await ok('run --detach --id ends -- echo 41; echo 42; exit 3')
      await ok('run --detach --id runs -- echo begun; sleep 600')
      await expect.poll(async () => (await json('logs ends')).state).toBe('ended')
      await expect.poll(async () => (await json('logs runs')).output).toBe('begun\n')
      await pass(100)
      expect(await cli('logs ends --follow --tail 1')).toMatchObject({ status: 3, out: '42\n', err: expect.stringContaining('status 3') })
      expect(await json('logs runs')).toMatchObject({ state: 'lost', exitStatus: null, output: 'begun\n' })
      expect([(await cli('logs runs --follow')).status, (await cli('logs none')).status]).toEqual([125, 4])
      expect(await boxes()).toEqual({ ends: 'stopped', runs: 'stopped', none: 'stopped' })
      await docker('rm', (await json('status ends')).cloudID)
      expect((await ok('logs ends')).out).toBe('41\n42\n')
    })

    it('is replaced from another branch of a shared box only after it was read', async () => {
      const { ok, cli, json, home, docker } = await openWorkTree('direct')
      home(`printf 'reuse: worktree\\n' > .leasehold.yml`)
      await ok('run --detach -- echo main')
      const { id, cloudID } = await json('status .')
      await expect.poll(() => docker('exec', cloudID, 'cat', `/.leasehold-guard/tmp/${id}/status`)).toMatch(/^0 /)
      home('git checkout -qb other')
      expect(await cli('run --detach -- echo other')).toMatchObject({ status: 2, err: expect.stringContaining('unread output') })
      const inBox = (script) => docker('exec', cloudID, 'sh', '-c', `cd /.leasehold-guard/tmp/${id} && ${script}`)
      await inBox('cp about saved && echo damaged > about')
      expect(await cli('run --detach -- echo other')).toMatchObject({ status: 125, err: expect.stringContaining('cannot be read') })
      await inBox('mv saved about')
      expect((await ok('logs .')).out).toBe('main\n')
      await ok('run --detach -- echo other')
    })

    it('keeps the box from "stop ." until kill has stopped the command', async () => {
      const { ok, cli, boxes } = await openWorkTree('direct')
      await ok('run --detach -- sleep 600')
      expect((await cli('run --detach -- true')).status).toBe(2)
      await ok('logs .')
      expect((await cli('stop .')).err).toContain('running or unread')
      await ok('kill .')
      await ok('stop .')
      expect(await boxes()).toEqual({})
    })
  }),
)

withDocker('a hold by a Docker name', () =>
  it.each(modes)('protects a renamed container, and is refused for a copy, in mode %s', slow, async (mode) => {
    const engine = await dockerEngine()
    const { ok, cli, json, docker, boxes } = await openComputer(mode, engine)
    const { id, cloudID } = await json('warmup --slug box')
    const [renamed, copy] = [`evidence-${id}`, `copy-${id}`]
    await docker('rename', cloudID, renamed)
    const labels = Object.entries(JSON.parse(await docker('inspect', '--format', '{{json .Config.Labels}}', renamed)))
    await docker(
      'create',
      '--name',
      copy,
      ...labels.flatMap(([key, value]) => ['--label', `${key}=${String(value)}`]),
      engine.image,
      'true',
    )
    expect(await cli(`hold add ${copy} --reason evidence`)).toMatchObject({ status: 2, err: expect.stringContaining('no hold was added') })
    await docker('rm', copy)
    expect(await json(`hold add ${renamed} --reason evidence`)).toMatchObject({ targetID: `docker/engine/${cloudID}` })
    expect((await ok(`explain ${renamed}`)).out).toContain(id)
    expect([(await cli('stop box')).status, await boxes()]).toEqual([7, { box: 'running' }])
    await ok(`hold remove ${renamed}`)
    await ok(`stop ${id}`)
    expect(await boxes()).toEqual({})
  }),
)

it("says when the unsaved results of a coordinator's box are lost", slow, async () => {
  const { cli, json } = await openComputer('coordinator', { provider: 'process' })
  const { err } = await cli('run --slug box --download missing -- true')
  expect(err).toContain(`fetch them before ${(await json('status box')).expiresAt}`)
})
