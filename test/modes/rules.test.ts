/** The rules that hold with a coordinator and without. */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createEngineQueue, engineSlots } from '../../src/engine/budget/engine-queue.ts'
import { attachBox } from '../../src/library/index.ts'
import { makeBusybox } from '../library/world.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { dockerEngine, withEachEngine } from '../support/services/docker-suite.ts'
import { tier } from '../support/tiers.ts'
import { modes, openComputer, slow } from './world.ts'

withEachEngine('both modes', () =>
  describe.each(modes)('%s', slow, (mode) => {
    const open = async () => openComputer(mode, await dockerEngine())
    const openCheckout = async () => {
      const computer = await open()
      const { root, docker } = computer
      const image = `leasehold-edits:${process.pid}`
      makeBusybox(root, (await dockerEngine()).host, image)
      onTestFinished(() => docker('rmi', '--force', image))
      execFileSync('git', ['init', '--quiet'], { cwd: join(root, 'a') })
      writeFileSync(join(root, 'a/code'), 'sent\n')
      return { ...computer, image }
    }

    it('leaves a box that is in use, claimed elsewhere, or joined by a foreign container', async () => {
      const { begin, cli, ok, boxes, json, docker } = await open()
      const [maker, guest] = [await begin('--slug shared'), await begin('--id shared')]
      expect(await maker.end()).toMatchObject({ status: 0, err: expect.stringContaining('another run is still using') })
      expect((await guest.end()).status).toBe(0)

      const busy = await begin('--reuse dev --slug named')
      expect(await cli('stop --reuse dev')).toMatchObject({ status: 2, err: expect.stringContaining('still using') })
      await busy.end()
      await ok('explain dev')
      const before = await json('status dev')
      for (const line of ['run --reuse dev --keep -- true', 'stop --reuse dev']) expect((await cli(line, 'b')).status).toBe(2)
      expect((await cli('stop dev')).status).toBe(4)
      expect(await json('status dev')).toEqual(before)
      await ok('stop --reuse dev --reclaim', 'b')

      const shared = `container:${(await json('status shared')).cloudID}`
      const sharing = mode === 'direct' ? ['--network', shared] : ['--network', 'none', '--pid', shared]
      const foreign = await docker('create', ...sharing, (await dockerEngine()).image, 'true')
      expect((await cli('stop shared')).status).toBe(7)
      expect(await boxes()).toEqual({ shared: 'running' })
      await docker('rm', foreign)
      await ok('stop shared')
      expect(await boxes()).toEqual({})
    })

    it.runIf(mode === 'direct')('records the deletion of --no-wait, which another process or a later command runs', async () => {
      const { root, ok, json, boxes, docker } = await open()
      expect((await ok('run --no-wait -- true')).err).toContain('continues in the background')
      expect(await boxes()).toEqual({})

      const { id, cloudID, scope } = await json('warmup --slug one')
      const queue = createEngineQueue(join(root, 'direct/queue'))
      const turns = await Promise.all(Array.from({ length: engineSlots }, () => queue('remove', scope, new AbortController().signal)))
      expect(await json('stop one --no-wait')).toMatchObject({ state: 'released', cleanup: { state: 'preparing' } })
      process.kill(Number(execFileSync('pgrep', ['--oldest', '--full', `${root} --due ${id}`])), 'SIGKILL')
      for (const turn of turns) turn.end()
      await cleaningEnds(root)
      expect(await docker('inspect', '--format', '{{.State.Running}}', cloudID)).toBe('true')
      await ok('warmup --slug two')
      expect(await boxes()).toEqual({ two: 'running' })

      await ok('hold add two --reason evidence')
      expect(await json('stop two --no-wait')).toMatchObject({ cleanup: { state: 'held' } })
    })

    it.runIf(mode === 'direct')('spares the edits of a killed --sync-back for a week, also after the TTL', async () => {
      const { image, begin, cli, ok, json, pass, boxes, read } = await openCheckout()
      for (const name of ['unsaved', 'saved'])
        await (await begin(`--reuse ${name} --slug ${name} --image ${image} --ttl 1h --sync-back`)).kill()
      await ok('ssh unsaved -- echo edited > code')
      expect(await cli('stop --reuse saved')).toMatchObject({ status: 2, err: expect.stringContaining('Retry with') })
      await ok('run --id saved --sync-back')
      await (await begin('--id unsaved')).kill()
      await pass(120)
      expect((await cli('stop --reuse unsaved')).status).toBe(2)
      expect((await cli('heartbeat unsaved')).err).toContain('leasehold cp')
      await expect.poll(boxes).toMatchObject({ unsaved: 'stopped' })
      await pass(6 * 24 * 60)
      await json('cleanup --yes')
      expect([await boxes(), await read('unsaved', 'code')]).toEqual([{ unsaved: 'stopped' }, 'edited\n'])
      // The week counts from the end of the killed run's twelve hours.
      await pass(24 * 60)
      await ok('run -- true')
      expect(await boxes()).toEqual({ unsaved: 'stopped' })
      await pass(12 * 60)
      await ok('run -- true')
      expect(await boxes()).toEqual({})
    })

    it.runIf(tier === 'release')('tells a checkout that gets a new box what became of its unreturned edits', async () => {
      const { image, begin, ok, pass } = await openCheckout()
      await (await begin(`--reuse one --image ${image} --sync-back`)).kill()
      expect((await ok('warmup --reuse elsewhere', 'b')).err).not.toContain('--sync-back')
      for (const line of ['warmup --reuse two', 'explain one']) expect((await ok(line)).err).toContain('may have edits')
      await (await begin(`--slug discarded --image ${image} --sync-back`)).kill()
      expect((await ok('stop discarded')).err).toContain('had not finished')
      expect((await ok('stop --reuse two')).err).toBe('')
      await pass(24 * 60)
      expect((await ok('warmup --reuse one')).err).toContain(mode === 'direct' ? 'may have edits' : 'edits were deleted with its box')
    })

    it.runIf(tier === 'release' && mode !== 'direct')('says how to fetch the edits of a held box that has expired', async () => {
      const { root, image, begin, ok, pass } = await openCheckout()
      await (await begin(`--slug held --image ${image} --sync-back`)).kill()
      await ok('run --id held -- echo edited > code')
      await ok('hold add held --reason test')
      await pass(24 * 60)
      const { err } = await ok('warmup --reuse two')
      for (const [, line] of err.matchAll(/"leasehold ([^"]+--(?:retain|sync-back))"/g)) await ok(line)
      expect(readFileSync(join(root, 'a/code'), 'utf8')).toBe('edited\n')
    })

    it.runIf(tier === 'release').each([
      ['an undo', 'sent\n', 'run --reuse dev --sync-back', 'edited\n'],
      ['a merge', 'merged\n', 'run --id dev --no-sync-back --sync -- grep merged code', 'merged\n'],
    ])('protects the box after a conflict in a fetch, until %s', async (_, resolved, line, result) => {
      const { root, image, cli, ok } = await openCheckout()
      await ok(`run --reuse dev --image ${image} --sync -- echo edited > code`)
      writeFileSync(join(root, 'a/code'), 'mine\n')
      expect(await cli('run --reuse dev --sync-back')).toMatchObject({ status: 125, err: expect.stringContaining('--no-sync-back --sync') })
      expect((await cli('stop --reuse dev')).status).toBe(2)
      writeFileSync(join(root, 'a/code'), resolved)
      await ok(line)
      await ok('stop --reuse dev')
      expect(readFileSync(join(root, 'a/code'), 'utf8')).toBe(result)
    })

    it.runIf(tier === 'release')('says why a name has a new box after an expiry, but not after a stop', async () => {
      const { cli, ok, json, pass } = await open()
      const ids = { plain: (await json('warmup --reuse plain')).id, held: (await json('warmup --reuse held')).id }
      await ok('hold add held --reason evidence')
      await pass(40)
      if (mode === 'direct') await ok('cleanup')
      expect((await cli(`cp ${ids.plain}:. .`)).err).toContain('its box was deleted')
      for (const [name, id] of Object.entries(ids)) expect((await ok(`warmup --reuse ${name}`)).err).toContain(`The earlier one, ${id}`)
      await ok('stop --reuse plain')
      expect((await ok('warmup --reuse plain')).err).not.toContain('The earlier one')
    })

    it.runIf(mode === 'direct')('labels a box that is retained while it is stopped', async () => {
      const { ok, json, docker, reboot } = await open()
      const { cloudID } = await json('warmup --slug one')
      const labels = () => docker('cp', `${cloudID}:/.leasehold-guard/labels`, '-')
      await reboot()
      expect(await labels()).not.toContain('keep=true')
      await ok('stop one --retain')
      expect(await labels()).toContain('keep=true')
      await ok('ssh one -- true')
    })

    it('reads a stopped box as it is, and starts it for a new command although it is held', async () => {
      const { root, cli, ok, boxes, json, docker, reboot, read, environment } = await open()
      writeFileSync(join(root, 'secret'), 'of the host')
      await ok('run --reuse dev --slug one -- mkdir out; echo 1 > out/a.log')
      const { id, cloudID } = await json('status dev')
      await docker('cp', '--follow-link', '/bin/ln', `${cloudID}:/bin/ln`)
      await ok(
        `ssh dev -- ln -s ${root}/secret out/host; ln -s /etc/notes out/notes; ln -s out linked; ln -s linked/a.log latest; ln out/a.log hard`,
      )
      const hasStopped = /The box (has stopped|is not running)/
      expect((await ok('explain dev')).out).not.toMatch(hasStopped)
      await reboot()
      expect((await ok('explain dev')).out).toMatch(hasStopped)
      await ok('cp dev:linked whole')
      expect(await read('dev', 'latest')).toBe('1\n')
      await ok('cp dev: everything')
      expect(readFileSync(join(root, 'a/everything/out/a.log'), 'utf8')).toBe('1\n')
      await ok('cp dev:/work/out/*.log logs')
      expect(['whole', 'logs'].map((name) => readdirSync(join(root, 'a', name)))).toEqual([['a.log', 'notes'], ['a.log']])
      expect(readFileSync(join(root, 'a/whole/notes'), 'utf8')).toBe('of the image\n')
      expect(await cli('cp dev:nothing .')).toMatchObject({ status: 1, err: expect.stringContaining('No such file') })
      await ok('hold add dev --reason evidence')
      expect([await read('dev', 'out/a.log'), await boxes()]).toEqual(['1\n', { one: 'stopped' }])
      expect(await ok('run --reuse dev -- cat out/a.log')).toMatchObject({
        out: '1\n',
        err: expect.stringMatching(/processes are gone.* held by hd_/),
      })
      await ok('hold remove dev')

      await reboot()
      const warnings = []
      const box = await attachBox(id, { environment, onWarning: (text) => warnings.push(text) })
      expect(warnings).toEqual([expect.stringContaining('processes are gone')])
      await reboot()
      await expect(box.exec(['true'])).rejects.toMatchObject({ code: 'box_dead' })
      await box.detach()

      await docker('rm', cloudID)
      // A direct box that has all its volumes would be repaired.
      await docker('volume', 'rm', await docker('volume', 'ls', '--quiet', '--filter', `name=${cloudID}.*guard`))
      expect((await ok('warmup --reuse dev --slug two')).err).toContain(`The earlier one, ${id}, was not reused`)
      expect(await read(id, 'out/a.log')).toBe('1\n')
      await ok(`stop ${id}`)
      expect(await boxes()).toEqual({ two: 'running' })
    })

    it('applies or reports each option of a reuse, and compares what the box was made from', async () => {
      const { root, cli, ok, json, docker } = await open()
      const image = `leasehold-moving:${process.pid}`
      await docker('tag', (await dockerEngine()).image, image)
      onTestFinished(() => docker('rmi', '--force', image))
      await ok(`backend update boxes --set image=${image}`)
      const { id, cloudID } = await json('warmup --reuse dev')
      expect((await ok('warmup --reuse dev --keep --json')).err).toBe('')
      expect(await json('status dev')).toMatchObject({ id, keep: true })
      makeBusybox(root, (await dockerEngine()).host, image)
      await docker('pause', cloudID)
      const { err } = await ok('warmup --reuse dev --slug other --label a=b --idle 1m')
      expect(err).toMatch(/resumed\n.*its image is \w{12}, not the current .*its slug .*a=b.*\n.*longer idle timeout/)
      await ok('backend update boxes --set network=internal')
      expect(await cli('run --reuse dev -- true')).toMatchObject({ status: 125, err: expect.stringContaining('is own, not internal') })
      await docker('network', 'create', id)
      await docker('network', 'connect', id, cloudID)
      await ok('ssh dev -- true')
      await ok('stop --reuse dev')
      await docker('network', 'rm', id)
    })
  }),
)
