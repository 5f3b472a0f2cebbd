/** The guards that depend on how a real Engine names and labels volumes, and reports a task that cannot start. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { realWorld } from '../../support/prune-real.ts'
import { borrowDeadlineMs, borrowSwarm } from '../../support/services/shared-swarm.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { swarmAvailable, type Swarm } from '../../support/services/swarm.ts'

serviceOr(
  'a Swarm',
  swarmAvailable(),
  'apt-get install docker.io iproute2, and run as root',
)('prune on a real Swarm', () => {
  let swarm: Swarm
  let image = ''

  beforeAll(async () => {
    swarm = await borrowSwarm()
    image = await swarm.loadImage()
  }, borrowDeadlineMs)

  afterAll(() => swarm?.stop(), 120_000)

  const worldOf = async (name: string) => {
    const w = await realWorld(swarm, image, name, { reach: { image: null, engines: new Map() } })
    onTestFinished(() => w.close())
    return w
  }

  it('keeps volumes that a template declares or a label protects, and deletes the rest', async () => {
    const w = await worldOf('old')
    const name = 'old_shard-{{.Task.Slot}}'
    const app = w.service({ volumes: ['shard:/shard', 'kept:/kept', 'plain:/plain'], deploy: { replicas: 2 } })
    await w.deploy({ services: { app }, volumes: { shard: { name }, kept: { labels: { DoNotDelete: 'true' } }, plain: {} } }, 2)
    const next = { services: { app: w.service({ volumes: ['shard:/shard'] }) }, volumes: { shard: { name, external: true } } }
    w.repo.commit(w.filesOf('next', next))
    w.declare({ name: 'next', automated: false, more: { allow: { volumes: [name] } } })
    await w.ends()
    expect(await w.volumes([1])).toEqual(['old_kept\nold_shard-1\nold_shard-2'])
  })

  it('keeps a renamed service until the image of its replacement exists', async () => {
    const w = await worldOf('renamed')
    await w.deploy({ services: { app: w.service() } }, 1, { policy: { pruneResources: true } })
    // Nothing listens on this loopback port, so the pull fails at once.
    w.repo.commit(w.filesOf('renamed', { services: { next: w.service({ image: '127.0.0.1:1/missing:1' }) } }))
    await w.pass()
    await w.polled(async () => (await w.tasks()).includes('rejected'), 'the pull fails')
    await w.pass(4)
    expect((await w.sweep())?.items).toMatchObject([
      { stage: 'waiting', why: expect.stringContaining('service renamed_next: 0 of 1 running') },
    ])
    await w.running(1)
    w.repo.commit(w.filesOf('renamed', { services: { next: w.service() } }))
    await w.passUntil(async () => !(await w.names()).includes('renamed_app'), 'the old service is pruned')
  })
})
