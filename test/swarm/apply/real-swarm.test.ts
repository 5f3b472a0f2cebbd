/** Applies on a real Swarm of three nodes, to confirm the fake Engine's behaviour with tasks that really run. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { createEngineClient, type EngineClient } from '../../../src/lib/docker/client.ts'
import { loginsFrom } from '../../../src/lib/docker/logins.ts'
import { settle, type Settled } from '../../../src/swarm/apply/settle.ts'
import { noHistory } from '../../../src/swarm/model/rollout/types.ts'
import { recordLabels } from '../../../src/model/swarm/record-names.ts'
import type { RecordsContext } from '../../../src/swarm/records/write.ts'
import { registryAvailable, startRegistry } from '../../support/services/registry.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable, type Swarm as RealSwarm } from '../../support/services/swarm.ts'
import { sqliteDatabase } from '../../support/databases.ts'
import { applyTest, objectsOf, changed, planTest, type Declared } from '../../support/swarm-apply.ts'
import { testController } from '../../support/swarm-controllers.ts'
import { playDeath, type Death } from '../../support/swarm-deaths.ts'
import { recordsOn, testContext, unrecorded } from '../../support/swarm-releases.ts'
import { until } from '../../support/until.ts'

serviceOr(
  'a Swarm',
  swarmAvailable() && registryAvailable(),
  'apt-get install docker.io docker-registry iproute2, and run as root',
)('on a real Swarm of three nodes', () => {
  let real: RealSwarm
  let engine: EngineClient
  let context: RecordsContext
  let image = ''
  beforeAll(async () => {
    real = await startSwarm(3)
    image = await real.loadImage()
    engine = createEngineClient({ kind: 'unix', path: real.socket })
    context = await testContext(engine)
  }, 180_000)
  afterAll(async () => {
    engine?.close()
    await real?.stop()
  }, 60_000)

  const web = (name: string): Declared => ({
    name,
    compose: `services:
  app:
    image: ${image}
    command: [sleep, "1000"]
    environment: {LEVEL: info, EMPTY: ""}
    labels: {a: b}
    stop_grace_period: 10ms
    healthcheck: {test: [CMD, "true"], interval: 1s, retries: 2}
    networks: {back: {aliases: [other]}}
    configs: [{source: site, target: /site, mode: 0440}]
    secrets: [token]
    volumes: ["data:/data", {type: tmpfs, target: /tmp}]
    deploy:
      replicas: 3
      update_config: {parallelism: 3, failure_action: rollback, monitor: 2s, order: stop-first}
      restart_policy: {condition: on-failure, delay: 1s, max_attempts: 2}
      resources: {limits: {memory: 64M}}
  each: {image: ${image}, command: [sleep, "1000"], stop_signal: SIGKILL, networks: [back], deploy: {mode: global, update_config: {monitor: 1s}}}
networks: {back: {}}
configs: {site: {file: site}}
secrets: {token: {file: token}}
volumes: {data: {}}
`,
    files: { site: 'content', token: 'secret-content' },
  })
  const settled = async (declared: Declared): Promise<Settled> => {
    const waiting = { now: () => performance.now(), pause: (ms: number) => sleep(ms), signal: context.signal, timeoutMs: 60_000 }
    return settle(context.swarm, waiting, [{ ...(await objectsOf(declared)), revision: 'deployed' }], noHistory)
  }

  it('an applied release runs, is healthy, and matches its declaration', async () => {
    const declared = web('web')
    expect(await applyTest(context, declared)).toMatchObject({ kind: 'deployed', revision: 1, notes: [] })
    expect(await settled(declared)).toMatchObject({ kind: 'worked' })
    const plan = await planTest(context, declared)
    expect(plan).toMatchObject({ sync: 'synced', drift: { state: 'none' }, health: { health: 'healthy' }, refusals: [] })
    expect(plan.plan.entries.filter((one) => one.action !== 'unchanged')).toEqual([])
    expect(await applyTest(context, declared, { drift: 'converge' })).toMatchObject({ kind: 'unchanged', wrote: [] })
    const next = changed(declared, 'LEVEL: info', 'LEVEL: debug')
    expect(await applyTest(context, next)).toMatchObject({ kind: 'deployed', wrote: [{ name: 'web_app', did: 'updated' }] })
    expect(await settled(next)).toMatchObject({ kind: 'worked' })
    expect(await planTest(context, next)).toMatchObject({ sync: 'synced', drift: { state: 'none' } })
    expect(await unrecorded(context)).toEqual([])
  }, 150_000)

  it('a rollback is reported and not applied again; external scaling is drift, and is corrected', async () => {
    const now = changed(web('web'), 'LEVEL: info', 'LEVEL: debug')
    const bad = changed(now, 'command: [sleep, "1000"]\n    environment', 'command: ["false"]\n    environment')
    expect(await applyTest(context, bad)).toMatchObject({ kind: 'deployed', wrote: [{ name: 'web_app' }] })
    expect(await settled(bad)).toMatchObject({ kind: 'failed', why: expect.stringContaining('web_app: Swarm rolled back') })
    const plan = await planTest(context, bad)
    expect(plan.drift.entries).toMatchObject([{ name: 'web_app', drift: 'rolled-back' }])
    expect(await applyTest(context, bad, { drift: 'converge' })).toMatchObject({ kind: 'unchanged', rolledBack: ['web_app'] })
    const good = changed(now, 'LEVEL: debug', 'LEVEL: warn')
    expect(await applyTest(context, good)).toMatchObject({ kind: 'deployed', rolledBack: [] })
    await real.docker(['service', 'scale', '--detach', 'web_app=1'])
    expect((await planTest(context, good)).drift.entries).toMatchObject([
      { name: 'web_app', drift: 'modified', changes: [{ from: '3', to: '1' }] },
    ])
    expect(await applyTest(context, good, { drift: 'converge' })).toMatchObject({ kind: 'deployed', wrote: [{ name: 'web_app' }] })
    expect((await planTest(context, good)).drift.state).toBe('none')
  }, 150_000)

  it('a copied, forged or unreadable record is reported, and affects nothing else', async () => {
    // The last test that needs these services, whose health checks would slow the others.
    onTestFinished(() => real.docker(['service', 'rm', 'web_app', 'web_each']))
    const good = changed(web('web'), 'LEVEL: info', 'LEVEL: warn')
    const before = (await recordsOn(context)).releases.find((one) => one.release === 'web')
    const listed = await context.swarm.configs.list({}, context)
    if (before === undefined || listed.kind !== 'complete') throw new Error('no records')
    const of = (name: string) => listed.objects.find((one) => one.name === name)
    const put = (Name: string, Labels: Record<string, string>, Data: string) =>
      context.swarm.configs.create({ Name, Labels, Data }, context)
    const other = 'payrollpayro'
    const [head, revision] = [of(`leasehold.rel.${before.uid}`), of(`leasehold.rev.${before.uid}.${before.highest}`)]
    await put(`leasehold.rel.${other}`, head?.labels ?? {}, head?.spec.Data ?? '')
    await put(`leasehold.rev.${other}.1`, revision?.labels ?? {}, revision?.spec.Data ?? '')
    await put('leasehold.rev.forgedforged.1', { ...revision?.labels, [recordLabels.owner]: 'cd/prod/edge:release/payroll' }, 'e30=')
    await put('what-is-this', { [recordLabels.record]: 'revision' }, '////')
    const { releases, poison } = await recordsOn(context)
    expect(poison.map(({ name, code }) => `${code} ${name}`).toSorted()).toMatchObject([
      'bad-gzip leasehold.rev.forgedforged.1',
      'bad-name what-is-this',
      `copied leasehold.rel.${other}`,
      `copied leasehold.rev.${other}.1`,
    ])
    expect(releases.find((one) => one.release === 'web')).toEqual(before)
    expect(releases.map((one) => one.release)).not.toContain('payroll')
    expect(await planTest(context, good)).toMatchObject({ sync: 'synced', refusals: [], notes: [] })
    // The release of that name is still unowned, and others plan and apply as usual.
    expect(await planTest(context, { ...good, name: 'payroll' })).toMatchObject({ uid: null, refusals: [] })
    expect(await applyTest(context, changed(good, 'LEVEL: warn', 'LEVEL: error'))).toMatchObject({ kind: 'deployed' })
    expect((await recordsOn(context)).poison).toHaveLength(4)
    for (const name of [`leasehold.rel.${other}`, `leasehold.rev.${other}.1`, 'leasehold.rev.forgedforged.1', 'what-is-this']) {
      const found = await context.swarm.configs.inspect(name, context)
      expect(found.kind).toBe('present')
      if (found.kind === 'present') await context.swarm.configs.remove(found.object.id, context)
    }
  }, 150_000)

  // A task starts much sooner on the host network than on a new overlay network.
  const single = (name: string, app: object, more: object = {}): Declared => ({
    name,
    compose: JSON.stringify({
      services: { app: { image, command: ['sleep', '1000'], stop_signal: 'SIGKILL', networks: ['host'], ...app } },
      networks: { host: { external: true } },
      ...more,
    }),
    files: { site: 'content' },
  })
  const becomes = (declared: Declared, health: string): Promise<unknown> =>
    until(
      async () => (await planTest(context, declared)).health.health === health || sleep(400, false),
      `${declared.name} is ${health}`,
      60_000,
    )
  const quickly = { update_config: { monitor: '1s' }, rollback_config: { monitor: '1s' }, restart_policy: { delay: '1s' } }

  it.concurrent('a manual apply repairs a service that was rolled back to a deleted config', async () => {
    const using = (key: string): Declared => single('back', { configs: [key], deploy: quickly }, { configs: { [key]: { file: 'site' } } })
    for (const key of ['v1', 'v2']) {
      await applyTest(context, using(key))
      await becomes(using(key), 'healthy')
    }
    await real.docker(['config', 'rm', 'back_v1'])
    await real.docker(['service', 'rollback', '--detach', 'back_app'])
    await becomes(using('v2'), 'degraded')
    expect(await applyTest(context, using('v2'), { drift: 'converge' })).toMatchObject({ kind: 'unchanged' })
    expect(await applyTest(context, using('v2'), { drift: 'repair' })).toMatchObject({ wrote: [{ name: 'back_app' }] })
    await becomes(using('v2'), 'healthy')
  }, 150_000)

  it.concurrent('a worker runs a private image, pinned and without drift, and the password does not follow it to another registry', async (test) => {
    const registry = await startRegistry(real, [1, 2])
    test.onTestFinished(registry.stop)
    const deploy = { ...quickly, placement: { constraints: [`node.hostname==${real.node(2).hostname}`] } }
    const name = await registry.push(image, 'team/app:1')
    const declared = single('private', { image: name, deploy })
    const anonymous = await applyTest(context, declared, { logins: loginsFrom({}) })
    expect(anonymous).toMatchObject({ kind: 'deployed', notes: [expect.stringContaining('no basic auth credentials')] })
    await becomes(declared, 'degraded')

    const logins = loginsFrom({ DOCKER_CONFIG: registry.dockerConfig })
    expect(await applyTest(context, declared, { logins, drift: 'repair' })).toMatchObject({ wrote: [{ did: 'updated' }], notes: [] })
    await becomes(declared, 'healthy')
    const running = await real.docker(['service', 'inspect', '-f', '{{.Spec.TaskTemplate.ContainerSpec.Image}}', 'private_app'])
    expect(running).toContain(`${name}@sha256:`)
    expect(await planTest(context, declared)).toMatchObject({ sync: 'synced', drift: { state: 'none' } })

    const created = single('private2', { image: await registry.push(image, 'team/other:1'), deploy })
    expect(await applyTest(context, created, { logins })).toMatchObject({ kind: 'deployed', notes: [] })
    await becomes(created, 'healthy')

    // The same server under another name: the pull would succeed if the Engine reused the stored password.
    const moved = changed(declared, '127.0.0.1', 'localhost')
    await applyTest(context, moved, { logins })
    await becomes(moved, 'degraded')
    expect(await real.docker(['service', 'ps', '--no-trunc', 'private_app'])).toContain('No such image: localhost:5000/team/app:1')
    await real.docker(['service', 'rm', 'private_app', 'private2_app'])
  }, 150_000)

  it('a second controller with the default id and another app set reports the id’s owner and writes nothing, while the first continues', async () => {
    const databases = [sqliteDatabase(), sqliteDatabase()]
    const stores = await Promise.all(databases.map((one) => one.open()))
    const [first, second] = await Promise.all(
      stores.map((store, index) => testController(engine, store, { appSet: `https://git.example/apps${index} main` })),
    )
    if (!first || !second) throw new Error('not made')
    const declared = { ...web('first'), compose: 'services: {app: {image: "none:1", deploy: {replicas: 0}}}' }
    expect(await first.session.tick()).toMatchObject({ mode: 'act' })
    expect(await applyTest(await first.records(), declared)).toMatchObject({ kind: 'deployed' })
    const before = await real.docker(['config', 'ls', '--format', '{{.ID}} {{.Name}}'])
    const standing = await second.session.tick()
    expect(standing).toMatchObject({ mode: 'report', code: 'another-controller', rival: { appSet: 'https://git.example/apps0 main' } })
    expect(standing).toMatchObject({ rival: { instance: first.word.identity.instanceUid } })
    for (const one of [declared, { ...declared, name: 'second' }]) expect((await applyTest(await second.records(), one)).kind).toBe('lost')
    expect(await real.docker(['config', 'ls', '--format', '{{.ID}} {{.Name}}'])).toBe(before)
    expect(await real.docker(['service', 'ls', '--filter', 'name=second', '-q'])).toBe('')
    expect(await first.session.tick()).toMatchObject({ mode: 'act' })
    expect(await applyTest(await first.records(), changed(declared, 'none:1', 'none:2'))).toMatchObject({ kind: 'deployed', revision: 2 })
    await Promise.all([first, second].map((one) => one.session.close()))
    await Promise.all(stores.map((store) => store.close()))
    for (const one of databases) await one.drop()
  }, 60_000)

  it.each([1, 2, 3, 4, 5, 6])(
    'the next apply finishes the work of a controller that dies at a call chosen by seed %i',
    async (seed) => {
      const death: Death = { of: seed % 2 === 0 ? 'change' : 'first', at: 6 + ((seed * 5) % 13), when: seed % 3 === 0 ? 'before' : 'after' }
      expect(await playDeath(engine, `seed${seed}`, death)).toBe('')
    },
    60_000,
  )
})
