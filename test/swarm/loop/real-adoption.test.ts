/** Adoption and versioned configs on a real Swarm of one node. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { root } from '../../support/engine.ts'
import { realWorld } from '../../support/prune-real.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { borrowDeadlineMs, borrowSwarm } from '../../support/services/shared-swarm.ts'
import { swarmAvailable } from '../../support/services/swarm.ts'
import { patience } from '../../support/until.ts'

const timeout = 300_000 * patience

serviceOr(
  'a Swarm',
  swarmAvailable(),
  'apt-get install docker.io iproute2, and run as root',
)('stacks that change hands or content', () => {
  let swarm, image
  beforeAll(async () => {
    swarm = await borrowSwarm()
    image = await swarm.loadImage(['node'])
  }, borrowDeadlineMs)
  afterAll(() => swarm?.stop(), timeout)
  const docker = async (words) => (await swarm.docker(words.split(' '))).trim()
  const world = async (name) => {
    const w = await realWorld(swarm, image, name)
    onTestFinished(() => w.close())
    const container = () => docker(`ps -q --filter label=com.docker.swarm.service.name=${name}_app`)
    const shows = (text) =>
      w.polled(async () => (await docker(`exec ${await container()} cat /site`).catch(() => '')) === text, `/site is ${text}`)
    return { ...w, container, shows }
  }

  it(
    'adopts a stack of docker stack deploy, and prunes it with its secret and volume only after another approval',
    { timeout },
    async () => {
      const w = await world('hand')
      const compose = {
        version: '3.9',
        services: { app: w.service({ configs: ['site'], secrets: ['key', 'other'] }), db: w.service({ volumes: ['data:/data'] }) },
        configs: { site: { file: 'file.txt' } },
        secrets: { key: { file: 'file.txt' }, other: { file: 'other.txt' } },
        volumes: { data: {} },
      }
      w.repo.commit({
        ...w.filesOf('hand', compose),
        'other.txt': 'a placeholder',
        'hand.releases.yaml': JSON.stringify({ releases: [{ name: 'hand', compose: ['hand.yml'], adopt: true }] }),
      })
      writeFileSync(join(w.scratch.folder, 'hand.yml'), JSON.stringify(compose))
      writeFileSync(join(w.scratch.folder, 'file.txt'), 'of git')
      writeFileSync(join(w.scratch.folder, 'other.txt'), 'by hand')
      await docker(`stack deploy --resolve-image never -c ${join(w.scratch.folder, 'hand.yml')} hand`)
      await w.running(2)
      const ids = async () => [
        await docker('service inspect -f {{.ID}} hand_app hand_db'),
        await w.container(),
        await docker('ps -qf volume=hand_data'),
      ]
      const before = await ids()

      w.declare({ name: 'hand' })
      await w.pass()
      const [{ plan }] = await w.prune().service.plan('hand')
      expect(plan.text).toContain('6 adopt')
      expect(plan.releases[0].entries.flatMap(({ changes }) => changes)).toEqual([])
      await w.prune().service.apply('hand', { actor: root, approve: plan.hash })
      await w.pass()
      expect(await w.prune().service.application('hand')).toMatchObject({ sync: 'synced', drift: 'detected', error: null })
      const { ended } = await w.prune().service.application('hand')
      expect(ended.text.match(/secret \w+(?=: its content differs)/g)).toEqual(['secret hand_other'])
      w.repo.commit({ 'other.txt': 'by hand' })
      await w.pass()
      expect(await w.prune().service.application('hand')).toMatchObject({ sync: 'synced', drift: 'none', error: null })
      await w.running(2)
      expect(await ids()).toEqual(before)

      w.declare()
      await w.pass(4)
      // The Swarm lists secrets in no fixed order.
      const named = (await w.sweep()).plan.why.split('was adopted: ')[1].split(', ')
      expect(named.toSorted()).toEqual(['secret hand_key', 'secret hand_other', 'volume hand_data'])
      expect([await w.names(), await w.volumes([1])]).toEqual([expect.arrayContaining(['hand_app', 'hand_key']), ['hand_data']])
      await w.approve()
      await w.passUntil(async () => (await w.stages()).length === 0 && !(await w.names()).includes('hand_app'), 'the stack is pruned')
      expect([await w.names(), await w.volumes([1])]).toEqual([[], ['']])
    },
  )

  it('rolls a service over to an edited config, prunes old versions, and can still roll back', { timeout }, async () => {
    const w = await world('edit')
    const app = w.service({ configs: ['site'], deploy: { update_config: { monitor: '1s' }, rollback_config: { monitor: '1s' } } })
    await w.deploy({ services: { app }, configs: { site: { file: 'file.txt' } } }, 1, { policy: { pruneResources: true } })
    for (const content of ['second', 'third']) {
      w.repo.commit({ 'file.txt': content })
      await w.pass()
      await w.shows(content)
    }
    await w.passUntil(async () => !(await w.names()).includes('edit_site'), 'the first version is pruned')
    await w.pass(3)
    expect((await w.names()).filter((name) => name.startsWith('edit_site-'))).toHaveLength(2)
    await docker('service rollback -d edit_app')
    await w.shows('second')
  })
})
