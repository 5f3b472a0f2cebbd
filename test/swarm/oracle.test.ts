/**
 * Checks the conversion against what `docker stack deploy` creates from the same files on a real Swarm. Every field that Leasehold would
 * send must be in the Engine's spec, and every field there must be one that it would send, or an Engine default.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createEngineClient, type EngineClient } from '../../src/lib/docker/client.ts'
import { byText } from '../../src/swarm/model/compose/shapes.ts'
import type { Json, JsonMap } from '../../src/lib/yaml/document.ts'
import { planRelease } from '../../src/swarm/model/diff/plan.ts'
import type { Observed, Listing, LiveNetwork, LiveObject } from '../../src/swarm/model/diff/observed.ts'
import type { ReleaseObjects } from '../../src/swarm/model/objects/types.ts'
import { folderTree } from '../../src/swarm/folder-tree.ts'
import type { RecordsContext } from '../../src/swarm/records/write.ts'
import { renderRelease } from '../../src/swarm/render-release.ts'
import { parsed, rendered } from '../support/releases.ts'
import { serviceOr } from '../support/services/skip.ts'
import { borrowDeadlineMs, borrowSwarm } from '../support/services/shared-swarm.ts'
import { swarmAvailable, type Swarm } from '../support/services/swarm.ts'
import { applyTest, planTest, type Declared } from '../support/swarm-apply.ts'
import { testContext } from '../support/swarm-releases.ts'
import { until } from '../support/until.ts'
import { rowsOfTier } from '../support/tiers.ts'
import { stacks, type StackFixture } from './fixtures/stacks.ts'

const folder = join(import.meta.dirname, 'fixtures/full')

const nameOf = (one: LiveObject): string => one.Spec['Name'] as string

/** Every value that is not empty, by its path; lists in order. */
const leaves = (value: unknown, path = ''): Map<string, Json> => {
  if (typeof value === 'object' && value !== null) {
    return new Map(Object.entries(value).flatMap(([key, one]) => [...leaves(one, path === '' ? key : `${path}.${key}`)]))
  }
  return new Map(value === undefined || value === null || value === false || value === 0 ? [] : [[path, value as Json]])
}

/** The Engine's defaults. */
const defaults: ReadonlyMap<string, Json> = new Map<string, Json>([
  ['TaskTemplate.ContainerSpec.StopGracePeriod', 10e9],
  ['TaskTemplate.ContainerSpec.Isolation', 'default'],
  ['TaskTemplate.RestartPolicy.Condition', 'any'],
  ['TaskTemplate.RestartPolicy.Delay', 5e9],
  ['TaskTemplate.Runtime', 'container'],
  ['Mode.Replicated.Replicas', 1],
  ['EndpointSpec.Mode', 'vip'],
  ...['UpdateConfig', 'RollbackConfig'].flatMap((one): [string, Json][] => [
    [`${one}.Parallelism`, 1],
    [`${one}.FailureAction`, 'pause'],
    [`${one}.Monitor`, 5e9],
    [`${one}.Order`, 'stop-first'],
  ]),
])

/** Maps between ids and names, and sorts unordered lists. */
const comparable = (spec: JsonMap, names: ReadonlyMap<string, string>): Map<string, Json> => {
  const copy = JSON.parse(JSON.stringify(spec)) as {
    TaskTemplate: {
      Networks: { Target: string }[]
      ContainerSpec: Record<'Secrets' | 'Configs', JsonMap[] | undefined> & { Mounts?: { Target: string }[] }
    }
  }
  for (const one of copy.TaskTemplate.Networks) one.Target = names.get(one.Target) ?? one.Target
  copy.TaskTemplate.Networks.sort((a, b) => (a.Target < b.Target ? -1 : 1))
  copy.TaskTemplate.ContainerSpec.Mounts?.sort((a, b) => (a.Target < b.Target ? -1 : 1))
  for (const kind of ['Secrets', 'Configs'] as const) {
    for (const one of copy.TaskTemplate.ContainerSpec[kind] ?? []) {
      delete one['SecretID']
      delete one['ConfigID']
    }
  }
  return leaves(copy)
}

serviceOr(
  'Docker Swarm',
  swarmAvailable(),
  'apt-get install docker.io iproute2, and run as root',
)('docker stack deploy as the oracle', () => {
  let swarm: Swarm
  let client: EngineClient
  let context: RecordsContext
  let image = ''
  let cli = 0
  beforeAll(async () => {
    swarm = await borrowSwarm()
    image = await swarm.loadImage()
    cli = Number.parseInt(await swarm.docker(['version', '--format', '{{.Client.Version}}']), 10)
    client = createEngineClient({ kind: 'unix', path: swarm.socket })
    context = await testContext(client)
    await swarm.docker(['network', 'create', '-d', 'overlay', 'foreign-net'])
    await swarm.docker(['secret', 'create', 'known-secret', '-'], 'x')
  }, borrowDeadlineMs)
  afterAll(async () => {
    client?.close()
    await swarm?.stop()
  }, 180_000)

  const render = async (name: string, files: string[], from = folder): Promise<ReleaseObjects> => {
    const releaseFile = parsed('releases: []')
    const release = { name, compose: files, values: [], wave: 0, index: 0 }
    const result = await renderRelease({ tree: folderTree(from), release, stamp: null, allow: null, releaseFile })
    if (!result.ok) throw new Error(JSON.stringify(result.faults))
    return result.objects
  }

  const list = async <T>(path: string): Promise<Listing<T>> => ({ ok: true, list: (await swarm.get(path)) as T[] })
  const observe = async (): Promise<Observed> => ({
    services: await list<LiveObject>('/services'),
    networks: await list<LiveNetwork>('/networks'),
    configs: await list<LiveObject>('/configs'),
    secrets: await list<LiveObject>('/secrets'),
  })
  const all = <T>(seen: Listing<T>): readonly T[] => {
    if (!seen.ok) throw new Error(seen.why)
    return seen.list
  }

  const compare = async (name: string, objects: ReleaseObjects): Promise<void> => {
    const observed = await observe()
    const ofStack = (labels: Json | undefined): boolean => (labels as JsonMap | undefined)?.['com.docker.stack.namespace'] === name
    const names = new Map(all(observed.networks).map((one) => [one.Id, one.Name]))
    const services = all(observed.services).filter((one) => ofStack(one.Spec['Labels']))
    expect(services.map(nameOf).toSorted(byText)).toEqual(objects.services.map((one) => one.Name))
    for (const want of objects.services) {
      const there = comparable(services.find((one) => one.Spec['Name'] === want.Name)?.Spec ?? {}, names)
      const ours = comparable(want as unknown as JsonMap, names)
      for (const [path, value] of ours) expect([path, there.get(path)]).toEqual([path, value])
      for (const [path, value] of there)
        if (!ours.has(path)) expect([want.Name, path, value]).toEqual([want.Name, path, defaults.get(path)])
      expect(ours.size).toBeGreaterThan(4)
    }
    const networks = all(observed.networks).filter((one) => ofStack(one['Labels']))
    expect(networks.map((one) => one.Name).toSorted()).toEqual(objects.networks.map((one) => one.Name).toSorted())
    for (const want of objects.networks) {
      const there = networks.find((one) => one.Name === want.Name) ?? ({} as JsonMap)
      for (const [path, value] of leaves(want)) expect([want.Name, path, leaves(there).get(path)]).toEqual([want.Name, path, value])
      expect({ Internal: there['Internal'], Attachable: there['Attachable'] }).toEqual({
        Internal: want.Internal,
        Attachable: want.Attachable,
      })
      expect(there['Labels']).toEqual(want.Labels)
    }
    for (const kind of ['configs', 'secrets'] as const) {
      const found = all(observed[kind]).filter((one) => ofStack(one.Spec['Labels']))
      expect(found.map(nameOf).toSorted(byText)).toEqual(objects[kind].map((one) => one.Name).toSorted())
      for (const want of objects[kind]) {
        const spec = found.find((one) => one.Spec['Name'] === want.Name)?.Spec ?? {}
        const data = kind === 'configs' ? { Data: Buffer.from(want.Data.reveal()).toString('base64') } : {}
        expect({ ...spec }).toEqual({
          Name: want.Name,
          Labels: want.Labels,
          ...data,
          ...(want.Templating && { Templating: { Name: want.Templating.Name } }),
        })
      }
    }
  }

  const declared = (name: string, { service, rest = '' }: StackFixture): Declared => ({
    name,
    compose: `version: '${cli < 28 ? '3.9' : '3.13'}'\nservices:\n  main:\n    image: ${image}\n${service.replaceAll(/^/gm, '    ')}\n${rest}\n`,
  })

  /** Reads the spec of a stack's service, without the stack's name, its network's id and ownership labels, and removes the service. */
  const takeSpec = async (stack: string): Promise<JsonMap> => {
    const { Spec } = (await swarm.get(`/services/${stack}_main`)) as LiveObject
    const network = all(await list<LiveNetwork>('/networks')).find((one) => one.Name === `${stack}_default`)
    await swarm.docker(['service', 'rm', `${stack}_main`])
    const text = JSON.stringify(Spec, (key, value: Json) => (key.startsWith('leasehold.') ? undefined : value))
    return JSON.parse(text.replaceAll(stack, 'STACK').replaceAll(network?.Id ?? stack, 'NETWORK')) as JsonMap
  }

  describe('on a paused node, which starts no containers', () => {
    beforeAll(() => swarm.node(1).setAvailability('pause'))
    afterAll(async () => {
      // Their images do not exist, so an active node would keep trying to pull them.
      for (const { ID } of all(await list<LiveObject>('/services'))) await context.swarm.services.remove(ID, context)
      await swarm.node(1).setAvailability('active')
    })

    it('converts services, networks, configs, secrets and volumes as it does, object by object', async () => {
      await swarm.docker(['stack', 'deploy', '--resolve-image', 'never', '-c', join(folder, 'docker-compose.yml'), 'app'])
      await compare('app', await render('app', ['docker-compose.yml']))
    }, 180_000)

    it('finds no difference to what it deployed, and detects each change', async () => {
      const observed = await observe()
      const services = all(observed.services)
      // Add the ownership labels, which docker stack deploy does not write.
      const stamp = (labels: Json | undefined): JsonMap => {
        const given = (labels ?? {}) as JsonMap
        return given['com.docker.stack.namespace'] === 'app' ? { ...given, 'leasehold.uid': 'u1' } : given
      }
      for (const one of [...services, ...all(observed.configs), ...all(observed.secrets)]) one.Spec['Labels'] = stamp(one.Spec['Labels'])
      for (const one of all(observed.networks)) one['Labels'] = stamp(one['Labels'])
      const objects = await render('app', ['docker-compose.yml'])
      const marked = <T extends { Labels: Record<string, string> }>(one: T): T => ({
        ...one,
        Labels: { ...one.Labels, 'leasehold.uid': 'u1' },
      })
      const wanted: ReleaseObjects = {
        ...objects,
        services: objects.services.map(marked),
        networks: objects.networks.map(marked),
        configs: objects.configs.map(marked),
        secrets: objects.secrets.map(marked),
      }
      const plan = planRelease(wanted, observed, 'u1')
      expect(plan.entries.filter((one) => one.action !== 'unchanged')).toEqual([])
      expect(plan.entries).toHaveLength(9)
      expect(plan.missing).toEqual([])
      // Negative twin: a change to any leaf of a service is detected.
      for (const one of services.filter(({ Spec }) => Spec['Name'] === 'app_web')) {
        for (const path of leaves(one.Spec).keys()) {
          if (/\.(?:Runtime|SecretID|ConfigID)$|^Name$/.test(path)) continue
          const changed = JSON.parse(JSON.stringify(one)) as LiveObject
          if (!set(changed.Spec, path)) throw new Error(`no ${path}`)
          const again = planRelease(wanted, { ...observed, services: { ok: true, list: [changed] } }, 'u1')
          const entry = again.entries.find(({ name }) => name === 'app_web')
          if (path !== 'Labels.leasehold.uid') expect([path, entry?.action]).toEqual([path, 'update'])
        }
      }
    }, 180_000)

    it('produces objects that the Engine accepts with their ownership labels, and then plans no change', async () => {
      const jobs =
        'services:\n  once: {image: x, deploy: {mode: replicated-job, replicas: 2}}\n  each: {image: x, deploy: {mode: global-job}}\n  plain: {image: x}\n'
      const text = readFileSync(join(folder, 'docker-compose.yml'), 'utf8')
        .replace(/published: 8443/, 'published: 9443')
        .replace('8080:80', '9080:80')
      const own = text
        .replace('own_back', 'own_stamped')
        .replace('tmpl-1', 'tmpl-2')
        .replace('9000-9001', '9100-9101')
        .replace('10.77.', '10.78.')
      const files = { 'c.txt': 'c', 's.txt': 's', 'e.env': 'A=1' }
      for (const [name, compose] of [
        ['jobs', jobs],
        ['stamped', own],
      ] as const) {
        const uid = `uid-of-${name}`
        const { objects } = await rendered([compose], { name, files, stamp: { uid } })
        const before = planRelease(objects, await observe(), uid)
        expect(new Set(before.entries.map((one) => one.action))).toEqual(new Set(['create']))
        await apply(swarm, objects, await observe())
        const after = planRelease(objects, await observe(), uid)
        expect(after.entries.map((one) => [one.name, one.action, one.changes])).toEqual(
          before.entries.map((one) => [one.name, 'unchanged', []]),
        )
      }
    }, 180_000)

    it('merges several files as it does', async () => {
      // Leave out what its versions merge differently.
      const scratch = mkdtempSync(join(tmpdir(), 'leasehold-oracle-'))
      try {
        cpSync(folder, scratch, { recursive: true })
        expect(readFileSync(join(scratch, 'override.yml'), 'utf8')).toContain('own_back2')
        await swarm.docker(['stack', 'rm', 'app'])
        await gone(swarm)
        const both = ['docker-compose.yml', 'override.yml']
        await swarm.docker(['stack', 'deploy', '--resolve-image', 'never', ...both.flatMap((one) => ['-c', join(scratch, one)]), 'app'])
        await compare('app', await render('app', both, scratch))
      } finally {
        rmSync(scratch, { recursive: true, force: true })
      }
    }, 180_000)

    it.each(rowsOfTier(Object.entries(stacks), 3))(
      'deploys the fixture %s to the same service spec, and then plans no change',
      async (name, fixture) => {
        const ours = declared(`ours-${name}`, fixture)
        expect(await applyTest(context, ours)).toMatchObject({ kind: 'deployed' })
        const planned = await planTest(context, ours)
        expect(planned.plan.entries.filter((one) => one.action !== 'unchanged')).toEqual([])
        expect(planned).toMatchObject({ sync: 'synced', drift: { state: 'none' }, refusals: [] })
        expect(await applyTest(context, ours, { drift: 'converge' })).toMatchObject({ kind: 'unchanged', wrote: [] })
        const spec = await takeSpec(ours.name)
        expect(spec['TaskTemplate']).toMatchObject(fixture.holds ?? {})
        if (cli < (fixture.cli ?? 0)) return
        await swarm.docker(['stack', 'deploy', '--resolve-image', 'never', '-c', '-', `docker-${name}`], ours.compose)
        expect(leaves(spec)).toEqual(leaves(await takeSpec(`docker-${name}`)))
      },
      60_000,
    )
  })

  const healthBecomes = (stack: Declared, health: string) =>
    until(
      async () => {
        const planned = await planTest(context, stack)
        return planned.health.health === health ? planned : sleep(200, undefined)
      },
      `${stack.name} is ${health}`,
      60_000,
    )
  const tasksOf = async (stack: Declared): Promise<{ DesiredState: string }[]> =>
    (await swarm.get(`/tasks?filters=${encodeURIComponent(JSON.stringify({ service: [`${stack.name}_main`] }))}`)) as {
      DesiredState: string
    }[]

  it('runs a job without replicas once, also when the rest of its release changes', async () => {
    const job = declared('once', { service: 'command: ["true"]\ndeploy: {mode: replicated-job}' })
    await applyTest(context, job)
    await healthBecomes(job, 'healthy')
    const grown = { ...job, compose: `${job.compose}configs: {extra: {file: extra}}\n`, files: { extra: 'x' } }
    expect(await applyTest(context, grown, { drift: 'converge' })).toMatchObject({ kind: 'deployed', wrote: [{ kind: 'config' }] })
    expect(await tasksOf(job)).toHaveLength(1)
  }, 90_000)

  it('reports a global service as degraded after Swarm has stopped restarting it', async () => {
    const stack = declared('spent', { service: 'command: [sh, -c, "exit 7"]\ndeploy: {mode: global, restart_policy: {condition: none}}' })
    await applyTest(context, stack)
    await until(async () => (await tasksOf(stack))[0]?.DesiredState === 'shutdown' || sleep(200, false), 'its task is given up', 60_000)
    expect((await planTest(context, stack)).health).toMatchObject({
      health: 'degraded',
      services: [{ why: expect.stringContaining('exit (7)') as string }],
    })
  }, 90_000)

  it('plans no change to a network that sets its own VXLAN id', async () => {
    const rest = 'networks: {default: {driver_opts: {com.docker.network.driver.overlay.vxlanid_list: 5001}}}'
    const stack = declared('numbered', { service: 'deploy: {replicas: 0}', rest })
    await applyTest(context, stack)
    expect((await planTest(context, stack)).plan.entries.map((one) => one.action)).toEqual(['unchanged', 'unchanged'])
  })

  it('refuses a recent key exactly if the negotiated API lacks it', async () => {
    const version = await client.version(context.signal)
    const { refusals } = await planTest(context, declared('recent', { service: 'oom_score_adj: 10' }))
    expect(refusals).toEqual(version < '1.46' ? [expect.stringContaining(`the connection uses ${version}`)] : [])
  })

  it('accepts the largest config that the Engine accepts', async () => {
    const stack = declared('large', { service: 'deploy: {replicas: 0}', rest: 'configs: {big: {file: big}}' })
    expect(await applyTest(context, { ...stack, files: { big: 'x'.repeat(1_023_999) } })).toMatchObject({ kind: 'deployed' })
    await expect(applyTest(context, { ...stack, files: { big: 'x'.repeat(1_024_000) } })).rejects.toThrow(/1 to 1023999 bytes/)
  }, 60_000)
})

/** Creates all objects as an apply does, with names resolved to ids. */
const apply = async (swarm: Swarm, objects: ReleaseObjects, observed: Observed): Promise<void> => {
  const ids = new Map<string, string>()
  for (const kind of ['configs', 'secrets'] as const) {
    const seen = observed[kind]
    for (const one of seen.ok ? seen.list : []) ids.set(`${kind} ${nameOf(one)}`, one.ID)
    for (const one of objects[kind]) {
      const id = await swarm.create(`/${kind}/create`, { ...one, Data: Buffer.from(one.Data.reveal()).toString('base64') })
      ids.set(`${kind} ${one.Name}`, id)
    }
  }
  for (const one of objects.networks) await swarm.create('/networks/create', { ...one, CheckDuplicate: true })
  for (const one of objects.services) {
    const container = one.TaskTemplate.ContainerSpec
    const Secrets = container.Secrets?.map((ref) => ({ ...ref, SecretID: ids.get(`secrets ${ref.SecretName}`) }))
    const Configs = container.Configs?.map((ref) => ({ ...ref, ConfigID: ids.get(`configs ${ref.ConfigName}`) }))
    const TaskTemplate = { ...one.TaskTemplate, ContainerSpec: { ...container, Secrets, Configs } }
    await swarm.create('/services/create', { ...one, TaskTemplate })
  }
}

/** Changes the leaf at a path from `leaves`. Label names can contain dots. */
const set = (value: unknown, path: string): boolean => {
  if (typeof value !== 'object' || value === null) return false
  for (const [key, one] of Object.entries(value)) {
    if (key === path) {
      const other = typeof one === 'number' ? one + 1 : typeof one === 'boolean' ? !one : `${String(one)}x`
      Object.assign(value, { [key]: other })
      return true
    }
    if (path.startsWith(`${key}.`) && set(one, path.slice(key.length + 1))) return true
  }
  return false
}

const gone = async (swarm: Swarm): Promise<void> => {
  const deadline = performance.now() + 120_000
  const left = async (): Promise<number> => {
    const filters = encodeURIComponent(JSON.stringify({ label: ['com.docker.stack.namespace=app'] }))
    const [tasks, networks] = await Promise.all([swarm.get(`/tasks?filters=${filters}`), swarm.get(`/networks?filters=${filters}`)])
    return (tasks as unknown[]).length + (networks as unknown[]).length
  }
  while ((await left()) > 0) {
    if (performance.now() > deadline) throw new Error('the stack does not go')
    await new Promise((resolve) => setTimeout(resolve, 200))
  }
}
