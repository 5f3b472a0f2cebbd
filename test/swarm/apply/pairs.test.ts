/** A second stack file is refused with nothing changed, or applied whole with only the planned restarts: on the fake Swarm and a real one. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { createEngineClient } from '../../../src/lib/docker/client.ts'
import { serviceSpec } from '../../../src/swarm/apply/specs.ts'
import { borrowDeadlineMs, borrowSwarm } from '../../support/services/shared-swarm.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { swarmAvailable } from '../../support/services/swarm.ts'
import { baseService, baseStack, rejectedEdits, stackPairs } from '../../support/stack-pairs.ts'
import { applyTest, objectsOf, planTest } from '../../support/swarm-apply.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { testContext } from '../../support/swarm-releases.ts'
import { until } from '../../support/until.ts'

const listed = async (context, kind: string) => (await context.swarm[kind].list({}, context)).objects

/** Versions are left out, because Swarm raises them by itself during a rollout. */
const stateOf = async (context) => {
  const all = await Promise.all(['services', 'configs', 'secrets', 'networks'].map((kind) => listed(context, kind)))
  return Object.fromEntries(all.flat().map((one) => [one.id, one.version === null ? one.name : [one.spec, one.previous]]))
}

/** Waits until the declared services are healthy. @returns the ids of the wanted tasks, by service */
const settledTasks = async (context, declared): Promise<Record<string, string[]>> => {
  const isHealthy = async () => (await planTest(context, declared)).health.health === 'healthy' || sleep(200, false)
  await until(isHealthy, `${declared.name} is healthy`, 60_000)
  const tasks = (await context.swarm.tasks({}, context)).objects.filter((one) => one.desiredState === 'running')
  const services = await listed(context, 'services')
  return Object.fromEntries(services.map(({ id, name }) => [name, tasks.filter((one) => one.serviceId === id).map((one) => one.id)]))
}

const reorderLists = async (context) => {
  for (const { id, version, spec } of await listed(context, 'services')) {
    const { ContainerSpec: container, Networks: networks } = spec.TaskTemplate
    for (const list of [container.Mounts, container.Env, networks]) list?.reverse()
    expect(await context.swarm.services.update(id, version, spec, context)).toMatchObject({ kind: 'updated' })
  }
}

const checkPair = async (context, { first, second, isValid, reordered }) => {
  const about = `${first.compose}\n${second.compose}`
  expect(await applyTest(context, first), about).toMatchObject({ kind: 'deployed' })
  if (reordered) await settledTasks(context, first).then(() => reorderLists(context))
  const tasksBefore = await settledTasks(context, first)
  const before = await stateOf(context)
  const { plan } = await planTest(context, second)
  const outcome = await applyTest(context, second)
  if (outcome.kind === 'refused' && !isValid) {
    expect(await stateOf(context), about).toEqual(before)
    return 'refused'
  }
  expect(outcome, about).toMatchObject({ kind: expect.stringMatching(/deployed|unchanged/) })
  const tasks = await settledTasks(context, second)
  for (const { name } of plan.entries.filter((one) => one.kind === 'service' && one.action !== 'create' && !one.restarts)) {
    const survivors = tasks[name].filter((id) => tasksBefore[name].includes(id))
    expect(survivors.length, `${name} of ${about}`).toBe(Math.min(tasks[name].length, tasksBefore[name].length))
  }
  const pending = (await planTest(context, second)).plan.entries.filter((one) => !['unchanged', 'delete', 'kept'].includes(one.action))
  expect(pending, about).toEqual([])
  const after = await stateOf(context)
  expect(await applyTest(context, second, { drift: 'repair' }), about).toMatchObject({ kind: 'unchanged', wrote: [] })
  expect(await stateOf(context), about).toEqual(after)
  return 'applied'
}

const stackOf = (name: string, services: object, more: object = {}) => ({
  name,
  compose: JSON.stringify({ ...baseStack(services), ...more }),
  files: { conf: 'text' },
})

/** Sends an edit past the plan, to learn what the Engine itself says. */
const forcedUpdate = async (context, edit) => {
  const service = { ...baseService('app:1'), deploy: { replicas: 0 } }
  await applyTest(context, stackOf('forced', { app: service }))
  edit(service)
  const ids = async (kind: string) => new Map((await listed(context, kind)).map((one) => [one.name, one.id]))
  const [declared] = (await objectsOf(stackOf('forced', { app: service }))).services
  const spec = serviceSpec(declared, { network: await ids('networks'), config: await ids('configs'), secret: new Map() })
  const { object } = await context.swarm.services.inspect('forced_app', context)
  return context.swarm.services.update(object.id, object.version, spec, context)
}

describe('on the fake Swarm', () => {
  it('random pairs of stack files are applied whole or not at all', async () => {
    const count = 300
    const outcomes = { applied: 0, refused: 0 }
    for (const pair of stackPairs('app:1', count)) outcomes[await checkPair(await testContext(new FakeSwarm().engine), pair)]++
    expect(Math.min(outcomes.applied, outcomes.refused)).toBeGreaterThan((count * 4) / 15)
  })

  it.each(Object.entries(rejectedEdits))('the plan refuses %s, and names the service and the rule', async (_name, [edit, reason]) => {
    const context = await testContext(new FakeSwarm().engine)
    const services = { a: baseService('app:1'), b: baseService('app:1') }
    await applyTest(context, stackOf('web', services))
    services.a.image = 'app:2'
    edit(services.b)
    const { refusals } = await planTest(context, stackOf('web', services))
    expect(refusals).toEqual([expect.stringMatching(/^service web_b: /)])
    expect(refusals[0]).toContain(reason)
  })
})

serviceOr(
  'a Swarm',
  swarmAvailable(),
  'apt-get install docker.io iproute2, and run as root',
)('on a real Swarm', () => {
  let real, client, context, image

  beforeAll(async () => {
    real = await borrowSwarm()
    image = await real.loadImage()
    client = createEngineClient({ kind: 'unix', path: real.socket })
    context = await testContext(client)
  }, borrowDeadlineMs)

  afterAll(async () => {
    client?.close()
    await real?.stop()
  }, 120_000)

  afterEach(async () => {
    for (const { id } of await listed(context, 'services')) await context.swarm.services.remove(id, context)
  })

  it('every edit that the plan refuses is rejected for certain, as on the fake', async () => {
    const fake = await testContext(new FakeSwarm().engine)
    for (const [name, [edit]] of Object.entries(rejectedEdits)) {
      const outcomes = [await forcedUpdate(context, edit), await forcedUpdate(fake, edit)]
      expect(outcomes, name).toMatchObject([{ kind: 'rejected' }, { kind: 'rejected' }])
    }
  })

  it.for(Array.from({ length: 30 }, (_, index) => index))('pair %i is applied whole or not at all', async (index) => {
    await checkPair(context, stackPairs(image, index + 1)[index])
  })

  it('a port moves between services in one commit, whatever their order', async () => {
    const idle = (ports: string[]) => ({ ...baseService(image), ports, deploy: { replicas: 0 } })
    for (let turn = 0; turn < 6; turn++) {
      const ports = turn % 2 === 0 ? { a: idle([]), b: idle(['18070:80']) } : { a: idle(['18070:80']), b: idle([]) }
      expect(await applyTest(context, stackOf('moving', ports))).toMatchObject({ kind: 'deployed' })
    }
  })

  it('scaling restarts no task after docker sorted the mounts', async () => {
    const stack = (replicas: number, constraints: string[]) => {
      const app = { ...baseService(image), volumes: ['zz:/zz', 'aa:/aa'] }
      Object.assign(app.deploy, { replicas, placement: { constraints } })
      return stackOf('sorted', { app })
    }
    const constraints = ['node.role==manager', 'node.platform.os==linux']
    await applyTest(context, stack(1, constraints))
    await settledTasks(context, stack(1, constraints))
    await real.docker(['service', 'update', '--force', '--detach', 'sorted_app'])
    const before = await settledTasks(context, stack(1, constraints))
    const scaled = stack(2, constraints.toReversed())
    expect(await applyTest(context, scaled)).toMatchObject({ kind: 'deployed' })
    expect((await settledTasks(context, scaled))['sorted_app']).toContain(before['sorted_app'][0])
  })

  it('a template gives each replica a volume, whose options cannot change', async () => {
    const app = { ...baseService(image), volumes: ['shard:/shard'], deploy: { replicas: 2 } }
    const stack = (o: string) => {
      const shard = { name: 'each-{{.Task.Slot}}', driver_opts: { type: 'tmpfs', device: 'tmpfs', o } }
      return stackOf('each', { app }, { volumes: { shard } })
    }
    expect(await applyTest(context, stack('size=1m'))).toMatchObject({ kind: 'deployed' })
    await settledTasks(context, stack('size=1m'))
    expect(await real.docker(['volume', 'ls', '-qf', 'name=each-'])).toBe('each-1\neach-2\n')
    expect(await applyTest(context, stack('size=2m'))).toMatchObject({ kind: 'refused' })
  })
})
