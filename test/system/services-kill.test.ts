/** Kills the client after each Engine call of a create and a removal with a service. */
import { execFileSync } from 'node:child_process'
import { expect, it, onTestFinished } from 'vitest'
import { openWorld } from '../library/world.ts'
import { executable } from '../support/coordinator.ts'
import { startDockerProxy } from '../support/docker-proxy.ts'
import { dockerEngine, withOwnDocker } from '../support/services/docker-suite.ts'
import { cache, clientImage, importServiceImages } from '../support/services/service-images.ts'
import { patience } from '../support/until.ts'

withOwnDocker('a client that is killed', () => {
  it('leaves nothing after cleanup, and foreign objects stay', { timeout: 1_800_000 * patience }, async () => {
    const { host } = await dockerEngine()
    const docker = (line) => execFileSync('docker', ['--host', host, ...line.split(' ')], { encoding: 'utf8' }).trim()
    importServiceImages(host)
    const proxy = await startDockerProxy(host)
    const world = await openWorld('direct', () => ({
      provider: 'docker',
      settings: { host: proxy.host, image: clientImage, pull: 'never' },
      env: { LEASEHOLD_AUTO_CLEANUP: 'off' },
    }))
    const foreign = docker(`create --network none --volume services-kill:/data ${cache.image}`)
    onTestFinished(async () => {
      await world.close()
      await proxy.close()
    })
    world.write({ '.leasehold.yml': JSON.stringify({ services: { cache } }) })
    const left = () =>
      ['ps --all', 'volume ls', 'network ls'].map((list) => docker(`${list} -q --filter label=test=services-kill`)).join('')
    const warmup = ['warmup', '--label', 'test=services-kill']
    /** Kills at the first call after the given number of calls. Reads count too, because the client's records change between them. @returns whether it killed */
    const killAfter = async (count, words) => {
      const { child, ended } = world.start([executable, ...words])
      let calls = 0
      proxy.before = () => {
        if (calls === count) {
          child.kill('SIGKILL')
          throw new Error('killed')
        }
        calls += 1
      }
      const { status } = await ended
      proxy.before = null
      return status === 'SIGKILL'
    }
    const cleanUp = async () => {
      const { out } = await world.cli(['cleanup'])
      return left() === '' ? 'nothing left' : out
    }

    let count = 1
    for (; await killAfter(count, warmup); count += 1) await expect.poll(cleanUp, { timeout: 120_000, interval: 2000 }).toBe('nothing left')
    expect([count > 7, left() !== '']).toEqual([true, true])
    await world.cli(['stop', '--mine', '--yes'])
    for (count = 1; await killAfter(count, ['stop', (await world.json(...warmup)).id]); count += 1)
      await expect.poll(cleanUp, { timeout: 120_000, interval: 2000 }).toBe('nothing left')
    expect([count > 7, left(), docker(`rm ${foreign}`), docker('volume rm services-kill')]).toEqual([true, '', foreign, 'services-kill'])
  })
})
