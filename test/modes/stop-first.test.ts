/** Expiry only stops a direct box, and nothing that the user did not name is deleted early. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { openWorkTree } from './work-tree-world.ts'
import { modes, openComputer, slow } from './world.ts'

withDocker('a Docker box', () =>
  describe('that is still wanted', slow, () => {
    it.each([
      ['stays', undefined, '', { one: 'stopped' }],
      ['is released in CI', 'true', '', {}],
      ['stays in CI with unsaved results', 'true', ' --download notes', { one: 'stopped' }],
    ])('%s after the TTL has ended its run', async (_, CI, flags, left) => {
      const { environment, begin, cli, ok, pass, boxes, read } = await openComputer('direct', await dockerEngine())
      environment.CI = CI
      // No heartbeat is sent while the clock jumps, so a shorter idle timeout would be the recorded end.
      const client = await begin(`--slug one --idle 90m${flags}`)
      await ok('ssh one -- echo mine > notes')
      await pass(100)
      await cli('heartbeat one')
      const { status, err } = await client.wait()
      expect([status !== 0, err]).toEqual([true, expect.stringContaining('reached its TTL')])
      await expect.poll(boxes).toEqual(left)
      if (left.one) expect([await read('one', 'notes'), err]).toEqual(['mine\n', expect.stringContaining('leasehold cp')])
    })

    it('is deleted by stop --no-wait under an attached client', async () => {
      const { begin, ok, boxes } = await openComputer('direct', await dockerEngine())
      await begin('--slug one')
      await ok('stop one --no-wait')
      expect(await boxes()).toEqual({})
    })

    it.each(modes)('keeps its name after a failed replacement, and outlasts two stops once it has lost it (%s)', async (mode) => {
      const { cli, ok, json, boxes } = await openWorkTree(mode)
      const { id, slug } = await json('warmup --keep')
      const [{ config }] = (await json('backend list')).filter(({ name }) => name === 'boxes')
      await ok('backend update boxes --set image=leasehold-missing:1')
      expect((await cli('warmup')).status).not.toBe(0)
      await ok(`backend update boxes --set image=${config.image}`)
      expect((await json('warmup')).id).toBe(id)
      await ok('backend update boxes --set network=internal')
      for (const line of ['warmup', 'stop .']) await ok(line)
      expect((await cli('stop .')).status).toBe(2)
      expect(await boxes()).toEqual({ [slug]: 'running' })
    })

    it("takes along its image's volume after its container was pruned", async () => {
      const { docker, ok, json, reboot } = await openComputer('direct', await dockerEngine())
      const image = `leasehold-volume:${process.pid}`
      const base = await docker('create', '--network', 'none', (await dockerEngine()).image, 'true')
      await docker('commit', '--change', 'VOLUME /etc /work/', base, image)
      await docker('rm', base)
      onTestFinished(() => docker('rmi', '--force', image))
      const { id, cloudID } = await json(`warmup --image ${image}`)
      expect((await ok(`ssh ${id} -- cat /etc/notes`)).out).toBe('of the image\n')
      const volumes = (await docker('inspect', '--format', '{{range .Mounts}}{{.Name}} {{end}}', cloudID)).split(' ')
      await reboot()
      await docker('rm', cloudID)
      await ok(`stop ${id}`)
      const left = await docker('volume', 'ls', '--quiet')
      expect(volumes.map((name) => left.includes(name))).toEqual([false, false, false])
    })
  }),
)

it("keeps the longest autoCleanup that a box was asked for with, whatever another command's is", slow, async () => {
  const { ok, json, pass, settle } = await openComputer('direct', { provider: 'process' })
  const withWait = (line, wait) => ok(line, 'a', { LEASEHOLD_AUTO_CLEANUP: wait })
  for (const [slug, wait] of [
    ['off', 'off'],
    ['long', '1m'],
    ['long', '5h'],
    ['long', '1m'],
    ['short', '1m'],
  ])
    await withWait(`warmup --slug ${slug} --reuse ${slug}`, wait)
  const leftAfter = async (minutes) => {
    await pass(minutes)
    await withWait('run -- true', '1m')
    await settle()
    return (await json('list --state active')).map(({ slug }) => slug)
  }
  expect([await leftAfter(300), await leftAfter(40)]).toEqual([['long', 'off'], ['off']])
  expect((await ok('list')).err).toContain('leasehold cleanup')
})
