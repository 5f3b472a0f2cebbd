/** A laptop cleans itself, on Engines of this file's own. */
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { globalAgent } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { withDocker } from '../support/services/docker-suite.ts'
import { startDocker } from '../support/services/docker.ts'
import { startPodman } from '../support/services/podman.ts'
import { openComputer, slow } from './world.ts'

const day = 24 * 60

withDocker('direct mode', () =>
  describe.each(Object.entries({ Docker: () => startDocker('own'), Podman: startPodman }))('on %s', slow, (_, startEngine) => {
    const start = async () => {
      const engine = await startEngine()
      onTestFinished(() => engine.stop())
      return engine
    }

    it('ends a week with exactly the kept and the recent boxes, without a typed cleanup', async () => {
      const engine = await start()
      const { ok, cli, begin, pass, boxes, docker, read, claims } = await openComputer('direct', engine)
      const work = (slug) => ok(`run --reuse dev --slug ${slug} -- echo ${slug} >> result`)
      const names = async () =>
        Object.keys(await boxes())
          .toSorted()
          .join(' ')

      await ok('run --reuse gpu --slug kept -- echo kept > result')
      await ok('warmup --reuse gpu --keep')
      await work('retained')
      await ok('stop retained --retain')
      expect((await cli('run --slug unsaved --download missing -- echo unsaved > result')).status).toBe(125)
      await work('monday')
      await pass(120)
      await work('afternoon')
      expect(await names()).toBe('afternoon kept monday retained unsaved')
      expect((await cli('cleanup --dry-run')).out).toContain('reason=unsaved')
      expect(await read('monday', 'result')).toBe('monday\n')
      await (await begin('--slug killed')).kill()

      await pass(day)
      await work('tuesday')
      expect(await names()).toBe('afternoon kept retained tuesday unsaved')
      await engine.restart()
      await work('tuesday')
      expect(await read('tuesday', 'result')).toBe('tuesday\ntuesday\n')

      await pass(day)
      await work('wednesday')
      expect((await ok('run --reuse gpu -- cat result')).out).toBe('kept\n')
      await (await begin('--reuse dev')).kill()
      await pass(day)
      // Podman has no build cache to prune, and says so last.
      await docker('system', 'prune', '--force').catch(() => {})
      expect(await boxes()).toEqual({ kept: 'running', retained: 'remains', tuesday: 'remains', wednesday: 'remains', unsaved: 'remains' })
      await work('thursday')
      expect(await names()).toBe('kept retained thursday unsaved wednesday')

      await engine.restart()
      await pass(3 * day)
      await work('sunday')
      expect(await names()).toBe('kept retained sunday thursday unsaved')
      expect(await read('unsaved', 'result')).toBe('unsaved\n')
      await pass(day)
      await work('today')
      expect([await names(), claims.ids().length]).toEqual(['kept retained sunday today', 4])
      expect([await read('kept', 'result'), await read('retained', 'result')]).toEqual(['kept\n', 'retained\n'])
    })

    it('keeps a retained box through a reboot, and forgets it only on request after a reset', async () => {
      const [first, second, folder] = [await start(), await start(), mkdtempSync(join(tmpdir(), 'lh-engine-'))]
      onTestFinished(() => rmSync(folder, { recursive: true }))
      const use = ({ host }) => {
        rmSync(`${folder}/sock`, { force: true })
        symlinkSync(host.replace('unix://', ''), `${folder}/sock`)
        // An idle connection of the test's own reads would still reach the other Engine.
        globalAgent.destroy()
      }
      use(first)
      const { ok, cli, json, pass, follow, claims } = await openComputer('direct', { ...first, host: `unix://${folder}/sock` })
      for (const line of ['warmup --slug one', 'stop one --retain', 'warmup --slug two --ttl 20h', 'heartbeat two --idle 20h'])
        await ok(line)
      await first.restart()
      await pass(13 * 60)
      const { decisions } = await json('cleanup --forget-reset')
      expect(Object.fromEntries(decisions.map(({ slug, reason }) => [slug, reason]))).toEqual({ one: 'keep', two: 'not_expired' })
      use(second)
      expect(await cli('stop two')).toMatchObject({ status: 7, err: expect.stringContaining('--forget-reset') })
      expect(await follow(await cli('cleanup'))).toBe('cleanup')
      expect(claims.ids()).toEqual([])
      for (const line of ['cleanup', 'run -- true']) await ok(line)
    })
  }),
)
