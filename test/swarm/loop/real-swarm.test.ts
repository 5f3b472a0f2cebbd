/** An installation syncs a repository to a real Swarm of one node, driven as in production. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createEngineClient, type EngineClient } from '../../../src/lib/docker/client.ts'
import type { ApplicationView } from '../../../src/swarm/loop/service.ts'
import { root } from '../../support/engine.ts'
import { sqliteDatabase, type TestDatabase } from '../../support/databases.ts'
import { pruneController, pruneScratch, releaseFile, type Controller, type Scratch } from '../../support/prune-world.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { borrowDeadlineMs, borrowSwarm } from '../../support/services/shared-swarm.ts'
import { swarmAvailable, type Swarm as RealSwarm } from '../../support/services/swarm.ts'
import { until } from '../../support/until.ts'

serviceOr(
  'a Swarm',
  swarmAvailable(),
  'apt-get install docker.io iproute2, and run as root',
)('applications on a real Swarm', () => {
  let real: RealSwarm
  let client: EngineClient
  let scratch: Scratch
  let image = ''
  const databases: TestDatabase[] = []
  const controllers: Controller[] = []
  beforeAll(async () => {
    scratch = pruneScratch()
    real = await borrowSwarm()
    image = await real.loadImage()
    client = createEngineClient({ kind: 'unix', path: real.socket })
  }, borrowDeadlineMs)
  afterAll(async () => {
    for (const one of controllers) await one.prune.stop(1000)
    client?.close()
    await real?.stop()
    for (const one of databases) await one.drop()
    scratch?.remove()
  }, 60_000)

  const controller = async (): Promise<Controller> => {
    const database = sqliteDatabase()
    databases.push(database)
    const made = await pruneController(scratch, await database.open(), {
      swarms: { '': client },
      time: { monotonic: () => performance.now(), pause: (ms, signal) => sleep(ms, undefined, { signal }).catch(() => undefined) },
    })
    controllers.push(made)
    return made
  }
  const shown = (one: Controller, name: string, ready: (view: ApplicationView) => boolean, what: string): Promise<ApplicationView> =>
    until(
      async () => {
        await one.prune.tick()
        const [view] = (await one.prune.service.applications()).filter((each) => each.name === name)
        return view !== undefined && ready(view) ? view : undefined
      },
      what,
      100_000,
    )
  const compose = (level: string): string =>
    JSON.stringify({
      services: { app: { image, command: ['sleep', '1000'], environment: { LEVEL: level }, stop_grace_period: '1s' } },
    })

  it('are deployed wave by wave, become healthy, sync with their repository, and report external changes', async () => {
    const repository = scratch.repository('repo')
    const releases = releaseFile({ base: { wave: 1 }, front: { wave: 2 } })
    repository.commit({ 'edge.releases.yaml': releases, 'base.yml': compose('info'), 'front.yml': compose('info') })
    scratch.appSet({ name: 'edge', policy: { wait: true, timeout: '1m' } })
    const one = await controller()
    const first = await shown(one, 'edge', (view) => view.plannedAt !== null && view.dueAt !== null, 'its first pass ends')
    expect(first).toMatchObject({ sync: 'synced', health: 'healthy', drift: 'none', error: null, failures: 0 })
    expect((await real.docker(['service', 'ls', '--format', '{{.Name}} {{.Replicas}}'])).trim().split('\n').toSorted()).toEqual([
      'base_app 1/1',
      'front_app 1/1',
    ])
    repository.commit({ 'front.yml': compose('debug') })
    await real.docker(['service', 'scale', '--detach', 'base_app=2'])
    const { request } = await one.prune.service.apply('edge', { actor: root })
    const second = await shown(one, 'edge', (view) => view.ended?.id === request.id, 'what was asked for ends')
    expect(second).toMatchObject({ sync: 'synced', health: 'healthy', drift: 'none', ended: { outcome: 'applied' } })
    expect(await real.docker(['service', 'ls', '--format', '{{.Name}} {{.Replicas}}'])).toContain('base_app 1/1')
    expect((await one.prune.service.history('edge')).revisions.filter((each) => each.release === 'front')).toMatchObject([
      { number: 2, current: true },
      { number: 1, current: false },
    ])
    // Another installation with the same id sees who owns it, and changes nothing.
    const before = await real.docker(['service', 'ls', '-q'])
    scratch.appSet({ name: 'other' })
    repository.commit({ 'other.releases.yaml': releaseFile({ other: {} }), 'other.yml': compose('info') })
    const two = await controller()
    const barred = await shown(two, 'other', (view) => view.plannedAt !== null && view.dueAt !== null, 'the other one’s pass ends')
    expect(barred).toMatchObject({ sync: 'out-of-sync', error: expect.stringMatching(/is owned by instance/) as string })
    expect(await real.docker(['service', 'ls', '-q'])).toBe(before)
  }, 200_000)
})
