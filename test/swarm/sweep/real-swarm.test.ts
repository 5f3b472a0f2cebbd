/** Prune on a real Swarm of three nodes. Each test has its own controller id. Those that damage nodes run last, one at a time. */
import { renameSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createEngineClient } from '../../../src/lib/docker/client.ts'
import { root } from '../../support/engine.ts'
import { namesOn, realWorld, type RealWorld } from '../../support/prune-real.ts'
import { releaseFile, toldOf, type ControllerOptions } from '../../support/prune-world.ts'
import { playRemovalDeath, removalCalls } from '../../support/removal-deaths.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable, type Swarm } from '../../support/services/swarm.ts'
import { EngineSaysNo } from '../../support/swarm-engine.ts'
import { patience } from '../../support/until.ts'

const timeout = 300_000 * patience
const onSwarm = serviceOr('a Swarm', swarmAvailable(), 'apt-get install docker.io iproute2, and run as root')

onSwarm('prune on a real Swarm', () => {
  let swarm: Swarm
  let image = ''
  const endings: (() => unknown)[] = []
  beforeAll(async () => {
    swarm = await startSwarm(3)
    image = await swarm.loadImage(['node'])
  }, timeout)
  afterAll(async () => {
    await Promise.allSettled(endings.map(async (end) => end()))
    await swarm?.stop()
  }, timeout)

  const world = async (name: string, options?: Partial<ControllerOptions>): Promise<RealWorld> => {
    const w = await realWorld(swarm, image, name, options)
    endings.push(() => w.close())
    return w
  }
  const engineAt = (path: string) => {
    const client = createEngineClient({ kind: 'unix', path })
    endings.push(() => client.close())
    return client
  }
  const docker = (words: string, node = 1) => swarm.node(node).docker(words.split(' '))
  const host = (node: number) => swarm.node(node).hostname
  const on = (node: number) => ({ placement: { constraints: [`node.hostname==${host(node)}`] } })
  const withData = (w: RealWorld, deploy: object, more: object = {}) => ({
    services: { app: w.service({ volumes: ['data:/data'], deploy, ...more }) },
    volumes: { data: {} },
  })
  /** Ids and whole specs, so that scaling or marking a service is detected. */
  const services = async (prefix: string) =>
    ((await swarm.get('/services')) as { ID: string; Spec: { Name: string } }[])
      .filter((one) => one.Spec.Name.startsWith(prefix))
      .map((one) => JSON.stringify([one.ID, one.Spec]))
      .toSorted()
  const byHand = (name: string, flags: string) =>
    docker(`service create -d --no-resolve-image --stop-signal KILL --name ${name} ${flags} ${image} sleep 3600`)
  const nodeIs = (w: RealWorld, node: number, state: string) =>
    w.polled(async () => (await docker(`node inspect -f {{.Status.State}} ${host(node)}`)).trim() === state, `node ${node} is ${state}`)

  describe('with all nodes healthy', { concurrent: true, timeout }, () => {
    it('waits for a task that ignores TERM for 60 s, reports until when, and finishes by itself', async () => {
      const w = await world('slow')
      await w.deploy(withData(w, on(2), { stop_signal: 'SIGTERM', stop_grace_period: '60s' }), 1)
      w.declare()
      await w.reaches('draining')
      expect((await w.sweep())?.items[0]?.why).toMatch(/1 of its tasks remain, until about/)
      expect([await w.names(), await w.volumes([2]), (await w.records()).length]).toEqual([['slow_default'], ['slow_data'], 2])
      await w.pass(3, 3000)
      await w.polled(async () => (await w.tasks()).length === 0, 'its task is killed')
      await w.ends()
      expect([await w.names(), await w.volumes([2]), await w.rows()]).toEqual([[], [''], ['nothing', 'done', 'nothing']])
      expect((await toldOf(w.context.store, 'slow')).filter((code) => code.startsWith('application.prune'))).toEqual(['application.pruned'])
    })

    it('spares a renamed application with a manual policy through five sweeps and restarts', async () => {
      const w = await world('old')
      await w.deploy(withData(w, on(2)), 1)
      const state = async () => [
        await services('old_'),
        await docker('service ps -q old_app'),
        await docker('volume inspect old_data', 2),
        await w.records(),
      ]
      const before = await state()
      w.declare({ name: 'new', automated: false })
      await w.pass()
      expect(await w.sweep()).toMatchObject({ gate: 'held', heldBy: [{ application: 'new' }] })
      w.repo.commit({ 'new.releases.yaml': releaseFile({ old: {} }) })
      for (let sweep = 0; sweep < 5; sweep++) {
        await w.restart()
        await w.pass(1, 900_000)
        expect([await w.stages(), await state()]).toEqual([['old spared'], before])
      }
      w.declare()
      await w.ends()
      expect([await w.names(), await w.volumes([2])]).toEqual([[], ['']])
    })

    it('touches nothing after a bad merge from ten applications to one, and prunes one of ten', async () => {
      const w = await world('ten')
      const apps = Array.from({ length: 10 }, (_, number) => ({ name: `ten${number}` }))
      // One replica each, which no node has to run.
      const compose = { services: { app: w.service({ deploy: on(9) }) } }
      w.repo.commit(Object.fromEntries(apps.flatMap(({ name }) => Object.entries(w.filesOf(name, compose)))))
      w.scratch.appSet(...apps)
      await w.pass()
      const before = await services('ten')
      expect(before).toHaveLength(10)
      w.scratch.appSet(...apps.slice(0, 1))
      await w.pass(4)
      expect((await w.stages())?.toSorted()).toEqual(apps.slice(1).map(({ name }) => `${name} waiting`))
      expect([(await w.sweep())?.plan?.command, await services('ten')]).toEqual([expect.stringContaining('--approve pl_'), before])
      w.scratch.appSet(...apps.slice(1))
      await w.passUntil(async () => (await namesOn(swarm, 'ten0')).length === 0, 'one of ten goes')
      expect(await services('ten')).toEqual(before.filter((one) => !one.includes('ten0_app')))
    })

    it('continues despite an invalid record, and spares an unmanaged service and the network that it uses', async () => {
      const w = await world('host')
      await w.deploy({ services: { app: w.service({ configs: ['conf'] }) }, configs: { conf: { file: 'file.txt' } } }, 1)
      const [head = ''] = await w.records()
      const garbage = head.replace(/\w{4}$/, '0000')
      const { Labels } = ((await swarm.get(`/configs/${head}`)) as { Spec: { Labels: Record<string, string> } }).Spec
      await swarm.create('/configs/create', {
        Name: garbage,
        Labels: { 'leasehold.record': Labels['leasehold.record'] },
        Data: btoa('garbage'),
      })
      await byHand('host_guest', '--label com.docker.stack.namespace=host --network host_default')
      const guest = await services('host_guest')
      w.declare()
      await w.reaches('residual')
      expect([await w.names(), await services('host_')]).toEqual([['host_default', 'host_guest'], guest])
      expect((await w.sweep())?.items[0]?.why).toMatch(/network host_default remains.*host_guest/)
      expect(JSON.stringify((await w.prune().service.status()).leftovers)).toContain(garbage)
      await docker('service rm host_guest')
      await w.ends()
      expect([await w.names(), await namesOn(swarm, garbage)]).toEqual([[], [garbage]])
    })

    it('keeps a secret and a volume that an operator created, although the release declared their names', async () => {
      const w = await world('late')
      const id = await swarm.create('/secrets/create', { Name: 'late_key', Data: btoa('of the operator') })
      const secret = await swarm.get(`/secrets/${id}`)
      await docker('volume create late_data', 2)
      await w.deploy(withData(w, on(2)), 1)
      w.repo.commit(w.filesOf('late', { ...withData(w, on(2), { secrets: ['key'] }), secrets: { key: { file: 'file.txt' } } }))
      await w.pass()
      expect((await w.prune().service.application('late')).error).toContain('late_key')
      w.declare()
      await w.ends()
      expect([await w.names(), await swarm.get(`/secrets/${id}`), await w.volumes([2])]).toEqual([['late_key'], secret, ['late_data']])
    })

    it.each(['scaled', 'draining'])('restores an application that returns while it is %s', async (stage) => {
      const w = await world(stage)
      // On the manager, where a network that is deleted too early lingers.
      await w.deploy(withData(w, on(1), { stop_signal: 'SIGTERM', stop_grace_period: '10m' }), 1)
      const runningContainer = async () => (await docker(`ps -qf name=${stage}_app`)).trim()
      const container = await runningContainer()
      await swarm.docker(['exec', container, 'sh', '-c', 'echo precious > /data/file'])
      w.declare()
      await w.reaches(stage)
      w.declare({ name: stage })
      await w.pass(1, 10_000)
      await docker(`kill ${container}`)
      // The killed task counts as healthy until the manager hears of its end.
      await w.passUntil(async () => !['', container].includes(await runningContainer()), 'its container is replaced')
      await w.passUntil(async () => (await w.prune().service.application(stage)).health === 'healthy', 'it runs again')
      await w.pass(3)
      expect(await w.prune().service.application(stage)).toMatchObject({ sync: 'synced', drift: 'none', error: null })
      expect([await w.names(), await w.stages()]).toEqual([[`${stage}_app`, `${stage}_default`], []])
      expect((await toldOf(w.context.store, stage)).filter((code) => code.includes('fail'))).toEqual([])
      const again = await runningContainer()
      expect(await docker(`exec ${again} cat /data/file`)).toBe('precious\n')
      await docker(`service rm ${stage}_app`)
      await docker(`kill ${again}`)
    })

    it('keeps two Swarms apart, and deletes a moved release only once it runs on the other', async () => {
      const other = await startSwarm()
      endings.push(() => other.stop())
      const w = await world('web', { swarms: { b: engineAt(other.socket) } })
      await w.deploy({ services: { app: w.service({ deploy: { restart_policy: { delay: '1s' } } }) } }, 1)
      const before = await services('web_')
      w.repo.commit({ 'twin.releases.yaml': releaseFile({ web: { compose: 'keep-web.yml' } }) })
      w.declare({ name: 'web' }, { name: 'twin', swarm: 'b' })
      await w.pass()
      expect(await namesOn(other, 'web_')).toEqual(['web_app', 'web_default'])
      w.declare({ name: 'web' })
      await w.passUntil(async () => (await namesOn(other, 'leasehold.rel')).length === 0, 'the twin goes')
      expect([await namesOn(other, 'web_'), await services('web_')]).toEqual([[], before])
      // It can't run there yet: the image is missing.
      w.declare({ name: 'web', swarm: 'b' })
      await w.pass(4)
      expect([await w.stages(), await services('web_')]).toEqual([['web waiting'], before])
      w.wire.before = () => Promise.reject(new Error('no route to host'))
      await other.loadImage()
      await w.passUntil(async () => (await w.prune().service.application('web')).health === 'healthy', 'it runs on the other')
      expect(await w.sweep()).toMatchObject({ gate: 'unknown', pruned: [] })
      w.wire.before = () => null
      await w.ends()
      expect([await w.names(), await namesOn(other, 'web_')]).toEqual([[], ['web_app', 'web_default']])
    })

    it('reports a release and a service that git dropped, and deletes only those, by policy', async () => {
      const w = await world('drop')
      await w.deploy(w.idle, 0)
      const both = JSON.stringify({ services: { ...w.idle.services, extra: w.service() } })
      w.repo.commit({ 'drop.releases.yaml': releaseFile({ drop: {}, drop2: {} }), 'drop2.yml': both })
      await w.pass()
      w.repo.commit({ 'drop.releases.yaml': releaseFile({ drop2: {} }) })
      await w.pass()
      expect(await w.stages()).toEqual(['drop reported'])
      const before = await services('drop2_app')
      w.declare({ name: 'drop', policy: { prune: true, pruneResources: true } })
      await w.ends()
      expect(await namesOn(swarm, 'drop')).toEqual(['drop2_app', 'drop2_default', 'drop2_extra'])
      w.repo.commit({ 'drop2.yml': JSON.stringify(w.idle) })
      await w.passUntil(async () => (await services('drop2_extra')).length === 0, 'the service goes')
      expect(await services('drop')).toEqual(before)
    })

    it('keeps a rollback working after a config was rotated and pruned', async () => {
      const w = await world('roll')
      const deploy = { ...on(2), update_config: { monitor: '1s' } }
      const using = (key: string) => ({
        services: { app: w.service({ configs: [{ source: key, target: `/${key}` }], deploy }) },
        configs: { [key]: { file: 'file.txt' } },
      })
      const runsWith = (key: string) =>
        w.polled(async () => {
          const container = (await docker('ps -q -f name=roll_app', 2)).trim()
          return (await docker(`exec ${container} cat /${key}`, 2).catch(() => '')) === 'of git'
        }, `a task runs with ${key}`)
      for (const key of ['v1', 'v2', 'v3']) {
        await w.deploy(using(key), 1, { policy: { pruneResources: true } })
        await runsWith(key)
      }
      await w.passUntil(async () => !(await w.names()).includes('roll_v1'), 'the oldest config is pruned')
      await w.pass(3)
      expect(await w.names()).toEqual(['roll_app', 'roll_default', 'roll_v2', 'roll_v3'])
      await docker('service rollback --detach roll_app')
      await runsWith('v2')
    })

    it('concludes nothing from an HTML page, a git outage or a denied list, and needs approval for an empty app set', async () => {
      const w = await world('blind')
      await w.deploy(w.idle, 0)
      const before = await services('blind_')
      const untouched = async (why: RegExp): Promise<void> => {
        await w.pass(4)
        expect([(await w.sweep())?.why, await services('blind_')]).toEqual([expect.stringMatching(why), before])
      }
      w.scratch.appSetText('<html><body>Down for maintenance</body></html>')
      await untouched(/app set/)
      w.declare()
      renameSync(`${w.scratch.folder}/repo`, `${w.scratch.folder}/away`)
      await untouched(/keep-blind/)
      renameSync(`${w.scratch.folder}/away`, `${w.scratch.folder}/repo`)
      w.scratch.appSet()
      w.wire.before = ({ path }) => path === '/secrets' && Promise.reject(new EngineSaysNo(403, 'secret_list is denied'))
      await untouched(/secret_list is denied/)
      w.wire.before = () => null
      await untouched(/empty set/)
      await w.approve()
      await w.ends()
      expect(await w.names()).toEqual([])
    })

    it('keeps a volume for as long as a stack scaled to zero shares it or a container mounts it', async () => {
      const w = await world('share')
      await w.deploy(withData(w, { mode: 'global' }), 3)
      await byHand('tenant_app', '--label com.docker.stack.namespace=tenant --replicas 0 --mount source=share_data,target=/data')
      await docker(`create --name backup -v share_data:/data ${image} sleep 1`, 2)
      w.declare()
      await w.reaches('residual')
      expect(await w.volumes()).toEqual(['share_data', 'share_data', 'share_data'])
      expect((await w.sweep())?.items[0]?.why).toContain('in the spec of tenant_app')
      await docker('service update -d --mount-rm /data tenant_app')
      await w.pass()
      expect((await w.sweep())?.items[0]?.why).toContain('tenant_app (previous spec)')
      await docker('service rm tenant_app')
      await w.reaches('waiting')
      await w.approve()
      await w.reaches('residual')
      expect([await w.volumes(), await w.rows()]).toEqual([
        ['', 'share_data', ''],
        ['done', 'refused', 'done'],
      ])
      await docker('rm backup', 2)
      await w.ends()
      expect(await w.volumes()).toEqual(['', '', ''])
    })

    it('reports that the job’s image is missing, and falls back to the configured Engines', async () => {
      const engines = new Map([['two', engineAt(swarm.node(2).socket)]])
      const w = await world('ladder', { reach: { image: 'missing:1', engines } })
      await w.deploy(withData(w, { mode: 'global' }), 3)
      w.declare()
      await w.reaches('residual')
      expect([await w.volumes(), await w.rows()]).toEqual([
        ['', '', 'ladder_data'],
        ['done', 'done', 'failed'],
      ])
      expect((await w.sweep())?.items[0]?.why).toContain('No such image: missing:1')
    })

    it.each([1, 2, 3, 4, 5, 6])(
      'converges after a crash at the call of seed %i: no unmanaged object is lost, and records are last',
      async (seed) => {
        // Spread over the removal; the fifth falls just after the job that deletes volumes is created.
        const at = 5 + ((seed * 14) % removalCalls)
        expect(await playRemovalDeath(swarm, image, at)).not.toBeNull()
      },
    )
  })

  describe('with nodes that fail', { timeout }, () => {
    it('deletes on the active node only, and on the drained and the down one when they are back', async () => {
      const w = await world('three')
      await w.deploy(withData(w, { mode: 'global' }), 3)
      await docker(`node update --availability drain ${host(2)}`)
      await swarm.node(3).kill('SIGTERM')
      await nodeIs(w, 3, 'down')
      w.declare()
      await w.reaches('residual')
      await w.restart()
      await w.pass()
      expect([await w.volumes([1, 2]), await w.rows()]).toEqual([
        ['', 'three_data'],
        ['done', 'drained', 'down'],
      ])
      expect([await w.sweep(), (await w.records()).length]).toMatchObject([{ pruned: [], residual: ['three'] }, 2])
      await docker(`node update --availability active ${host(2)}`)
      await swarm.node(3).restart()
      await nodeIs(w, 3, 'ready')
      await w.ends()
      expect([await w.volumes(), await w.rows()]).toEqual([
        ['', '', ''],
        ['done', 'done', 'done'],
      ])
    })

    it('reports no full coverage after a worker was killed and removed, until an operator acknowledges it', async () => {
      const w = await world('lost')
      await w.deploy(withData(w, { replicas: 3, placement: { max_replicas_per_node: 1 } }), 3)
      await w.pass()
      await swarm.node(3).kill('SIGKILL')
      await docker(`node rm --force ${host(3)}`)
      await w.restart()
      w.declare()
      await w.reaches('residual')
      await w.pass(2)
      expect([await w.rows(), (await w.sweep())?.pruned, (await w.records()).length]).toEqual([['done', 'done', 'left'], [], 2])
      await w.prune().volumes.acknowledge(root, { release: 'lost', node: host(3), reason: 'scrapped' })
      await w.ends()
      const notes = (await w.prune().service.explain('lost'))[0]?.notes.join()
      expect(notes).toMatch(/skipped by .*: scrapped/)
      expect(notes).not.toContain('all nodes')
      expect(await namesOn(swarm, 'leasehold-volumes')).toEqual([])
    })
  })
})
