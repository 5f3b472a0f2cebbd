/** An update to an image that only the manager can pull, on a real Swarm of three nodes. The controller's clock is simulated. */
import { execFileSync } from 'node:child_process'
import { expect, it, onTestFinished } from 'vitest'
import { loginsFrom } from '../../../src/lib/docker/logins.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { realWorld } from '../../support/prune-real.ts'
import { engineAvailable } from '../../support/services/engines.ts'
import { registryAvailable, startRegistry } from '../../support/services/registry.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable } from '../../support/services/swarm.ts'

serviceOr(
  'a Swarm, a registry and Engine 26',
  swarmAvailable() && registryAvailable() && engineAvailable('26'),
  'run scripts/test-services.sh release as root',
)('a failed pull', () => {
  it.each(['installed', '26'])('stops no old replica in three applies, on Engine %s', { timeout: 600_000 }, async (engine) => {
    const swarm = await startSwarm(3, engine)
    onTestFinished(() => swarm.stop(), 120_000)
    const registry = await startRegistry(swarm, [1, 2, 3])
    onTestFinished(registry.stop)
    const image = await swarm.loadImage()
    const [before, after] = [await registry.push(image, 'old:1'), await registry.push(image, 'new:1')]
    const w = await realWorld(swarm, image, 'pull', { logins: () => loginsFrom({ DOCKER_CONFIG: registry.dockerConfig }) })
    onTestFinished(() => w.close(), 120_000)
    const firewall = (action: '-I' | '-D') => {
      const rule = ['iptables', action, 'OUTPUT', '-p', 'tcp', '--dport', '5000', '-j', 'REJECT']
      for (const node of [2, 3]) execFileSync('ip', ['netns', 'exec', swarm.node(node).hostname, ...rule])
    }
    const onWorkers = { replicas: 3, placement: { constraints: ['node.role == worker'] } }
    // Swarm promises no order for the nodes of a global service. Several make it likely that one updates the manager first.
    const deploys = {
      app: onWorkers,
      once: { ...onWorkers, restart_policy: { delay: '1s', max_attempts: 1 } },
      ...Object.fromEntries([1, 2, 3, 4].map((number) => [`each${number}`, { mode: 'global' }])),
    }
    const stack = (name: string) => {
      const serviceOf = (deploy) =>
        w.service({
          image: name,
          networks: ['host'],
          deploy: { update_config: { monitor: '10s', delay: '3s' }, restart_policy: { delay: '3s' }, ...deploy },
        })
      const services = Object.fromEntries(Object.entries(deploys).map(([key, deploy]) => [key, serviceOf(deploy)]))
      return { services, networks: { host: { external: true } } }
    }
    const serving = async (name: string) =>
      (await swarm.get('/tasks'))
        .filter(({ Status, DesiredState }) => Status.State === 'running' && DesiredState === 'running')
        .flatMap(({ ID, Spec }) => (Spec.ContainerSpec.Image.startsWith(name) ? [ID] : []))
        .toSorted()
    const allAre = (state: string) =>
      w.polled(async () => (await swarm.get('/services')).every((one) => one.UpdateStatus?.State === state), `every update is ${state}`)
    const versions = async () => (await swarm.get('/services')).map(({ ID, Version }) => `${ID} ${Version.Index}`).toSorted()
    const shown = () => w.prune().service.application('pull')
    const apply = async () => {
      await w.prune().service.apply('pull', { actor: root })
      await w.pass()
      return (await shown()).ended
    }

    await w.deploy(stack(before), 18, { more: { allow: { networks: ['host'] } } })
    firewall('-I')
    w.repo.commit(w.filesOf('pull', stack(after)))
    await w.pass()
    await allAre('paused')
    const wanted = async () => (await swarm.docker(['service', 'ps', '--format', '{{.DesiredState}}', 'pull_once'])).match(/Running|Ready/g)
    await w.polled(async () => (await wanted()).length === 2, 'Swarm has given up on a replica of pull_once')
    const paused = [await serving(before), await versions()]
    for (let time = 0; time < 3; time++)
      expect(await apply()).toMatchObject({ outcome: 'failed', text: mentions('pull_app', 'No such image') })
    expect([await serving(before), await versions()]).toEqual(paused)
    expect((await shown()).releases[0].healthReason).toEqual(mentions('2 still running an earlier one', 'No such image'))

    firewall('-D')
    // Swarm's own retries bring back every replica but that of `once`.
    await w.polled(async () => (await serving('')).length === 17, 'the retried replicas run')
    const { outcome, text } = await apply()
    const commands = [...text.matchAll(/run "docker (.+?)"/g)].map(([, command]) => command.split(' '))
    expect([outcome, commands.map((words) => words.at(-1))]).toEqual(['failed', ['pull_once']])
    await swarm.docker(['--config', registry.dockerConfig, ...commands[0]])
    await allAre('completed')
    expect([await serving(before), (await serving(after)).length]).toEqual([[], 18])
    expect([(await apply()).outcome, await shown()]).toMatchObject(['unchanged', { health: 'healthy', drift: 'none', error: null }])
  })
})
