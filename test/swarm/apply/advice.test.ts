/** Each refusal changes nothing, and its advice leads to a running service: on the fake Swarm, and in the release tier on real ones. */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { createEngineClient } from '../../../src/lib/docker/client.ts'
import { engineAvailable } from '../../support/services/engines.ts'
import { forRelease, serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable } from '../../support/services/swarm.ts'
import { baseService, baseStack, rejectedEdits } from '../../support/stack-pairs.ts'
import { applyTest, planTest } from '../../support/swarm-apply.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { testContext } from '../../support/swarm-releases.ts'

const set = (more: object) => (app) => Object.assign(app, more)
const deploy = (more: object) => (app) => Object.assign(app.deploy, more)
const network =
  (name: string, subnet?: string, more = {}) =>
  (app, stack) => {
    app.networks = [name]
    stack.networks[name] = { ...(subnet && { ipam: { config: [{ subnet }] } }), ...more }
  }
const uses = (section: string, definition: object) => (app, stack) => {
  app[section] = [section === 'volumes' ? 'item:/item' : 'item']
  stack[section] = { item: definition }
}
const rename = (app, stack) => Object.assign(stack, { services: { renamed: app } })
const restoreImage = (app, _stack, { image }) => Object.assign(app, { image })
const createConfig =
  (name: string) =>
  (_app, _stack, { context }) =>
    context.swarm.configs.create({ Name: name, Labels: {}, Data: 'eA==' }, context)
const removeService = (_app, _stack, { context, name }) => context.swarm.services.remove(`${name}_app`, context)

/** What the advice says to do about each of `rejectedEdits`. */
const fixes = {
  'a change of mode': rename,
  'a constraint without an operator': deploy({ placement: { constraints: ['node.role==manager'] } }),
  'a constraint with a list': deploy({ placement: { constraints: ['node.labels.zone!=c'] } }),
  'memory without a unit': deploy({ resources: { limits: { memory: '6M' } } }),
  'too little CPU': deploy({ resources: { reservations: { cpus: '0.001' } } }),
  'a negative restart delay': deploy({ restart_policy: { delay: '0s' } }),
  'a negative update delay': deploy({ update_config: { delay: '0s' } }),
  'a tiny health interval': set({ healthcheck: { test: 'true', interval: '1ms' } }),
  'an image in capitals': restoreImage,
  'an empty tag': restoreImage,
  'a foreign template': set({ environment: { FORMAT: '{{"{{"}} message }}' } }),
  'a misspelled placeholder': set({ hostname: '{{.Task.Slot}}' }),
  'a port published twice': set({ ports: ['18090:80'] }),
  'an ingress port with dnsrr': set({ ports: [{ target: 80, published: 18091, mode: 'host' }] }),
  'an empty target': set({ configs: ['conf'] }),
  'the ingress network': set({ networks: [] }),
}

/** After `first` is deployed, `edit` is refused with `advice`, which `fix` follows. Engines before the API `1.since` accept the edit. */
const rows = Object.entries({
  ...Object.fromEntries(Object.entries(rejectedEdits).map(([name, [edit, advice]]) => [name, { edit, advice, fix: fixes[name] }])),
  'a change of mode in place': { edit: rejectedEdits['a change of mode'][0], advice: 'remove it first', fix: removeService },
  'a memory limit that no container starts with': {
    edit: deploy({ resources: { limits: { memory: '5M' } } }),
    advice: 'at least 6M',
    fix: fixes['memory without a unit'],
  },
  'a CPU limit that no container starts with': {
    edit: deploy({ resources: { limits: { cpus: '0.005' } } }),
    advice: 'at least 0.01',
    fix: deploy({ resources: { limits: { cpus: '0.01' } } }),
  },
  'a changed network': {
    first: network('a'),
    edit: network('a', undefined, { internal: true }),
    advice: 'rename the network',
    fix: network('b', undefined, { internal: true }),
  },
  'a changed network with a subnet': {
    first: network('a', '10.210.0.0/24'),
    edit: network('a', '10.210.0.0/23'),
    advice: 'does not overlap the old one',
    fix: network('b', '10.210.2.0/23'),
  },
  'a renamed network with the same subnet': {
    first: network('a', '10.211.0.0/24'),
    edit: network('b', '10.211.0.0/24'),
    advice: 'use a free subnet',
    fix: network('b', '10.211.1.0/24'),
  },
  'a subnet around another': {
    first: network('a', '10.212.7.0/24'),
    edit: network('b', '10.212.0.0/16'),
    advice: 'remove "ipam"',
    fix: network('b'),
  },
  'a subnet with host bits': {
    since: 44,
    edit: network('a', '10.213.0.1/24'),
    advice: 'use 10.213.0.0/24',
    fix: network('a', '10.213.0.0/24'),
  },
  'a name under dns': {
    since: 45,
    edit: set({ dns: ['localhost'] }),
    advice: 'IP address',
    fix: set({ dns: ['127.0.0.1', '0:0:0:0:0:0:0:1'] }),
  },
  'a key of a later Engine': { edit: set({ oom_score_adj: 5 }), advice: 'remove the key', fix: set({ oom_score_adj: undefined }) },
  'a port of another service': {
    first: set({ ports: ['18092:80'] }),
    edit: (app, stack) => Object.assign(stack.services, { other: { ...app } }),
    advice: 'use another port, or remove it from',
    fix: set({ ports: [] }),
  },
  'a missing external config': {
    edit: uses('configs', { external: true, name: 'outside' }),
    advice: 'create it first',
    fix: createConfig('outside'),
  },
  'a name in use': {
    first: createConfig('used'),
    edit: uses('configs', { file: 'conf', name: 'used' }),
    advice: 'declare it as external',
    fix: uses('configs', { external: true, name: 'used' }),
  },
  'new content under a fixed name': {
    first: uses('secrets', { file: 'conf', name: 'fixed' }),
    edit: uses('secrets', { file: 'other', name: 'fixed' }),
    advice: 'remove that key',
    fix: uses('secrets', { file: 'other' }),
  },
  'a changed volume': {
    first: uses('volumes', {}),
    edit: uses('volumes', { labels: { a: 'b' } }),
    advice: 'give it a new name',
    fix: uses('volumes', { labels: { a: 'b' }, name: 'second' }),
  },
})

let stacks = 0

const follow = async (context, image: string, { first, edit, advice, fix, since = 0 }) => {
  const name = `advice${stacks++}`
  const app = baseService(image)
  const stack = baseStack({ app })
  const declared = () => ({ name, compose: JSON.stringify(stack), files: { conf: 'text', other: 'other' } })
  const apply = async (change) => {
    await change?.(app, stack, { context, image, name })
    return applyTest(context, declared())
  }
  expect(await apply(first)).toMatchObject({ kind: 'deployed' })
  const outcome = await apply(edit)
  if (Number((await context.swarm.engine.version(context.signal)).slice(2)) >= since) {
    expect(outcome).toEqual({ kind: 'refused', why: [expect.stringContaining(advice)] })
    expect(await apply(fix)).toMatchObject({ kind: expect.stringMatching(/deployed|unchanged/) })
  }
  await expect
    .poll(async () => (await planTest(context, declared())).health.services.flatMap((one) => one.why ?? []), {
      timeout: 60_000,
      interval: 250,
    })
    .toEqual([])
  const { sync, drift } = await planTest(context, declared())
  expect([sync, drift.entries.filter((one) => one.drift !== 'unexpected')]).toEqual(['synced', []])
}

describe('on the fake Swarm', () => {
  const contextAt = (version: string) => testContext({ ...new FakeSwarm().engine, version: async () => version })

  it.each(rows)('the advice for %s works', async (_, row) => follow(await contextAt('1.45'), 'app:1', row))
  it.each(rows.filter(([, row]) => row.since))('Engine 20.10 deploys %s', async (_, row) => follow(await contextAt('1.41'), 'app:1', row))
})

for (const engine of ['installed', '26'] as const)
  forRelease(
    serviceOr(`a Swarm (Engine: ${engine})`, swarmAvailable() && engineAvailable(engine), 'run scripts/test-services.sh release as root'),
  )(`on a real Swarm (Engine: ${engine})`, () => {
    let real, client, context, image

    beforeAll(async () => {
      real = await startSwarm(1, engine)
      image = await real.loadImage()
      client = createEngineClient({ kind: 'unix', path: real.socket })
      context = await testContext(client)
    }, 180_000)

    afterAll(async () => {
      client?.close()
      await real?.stop()
    }, 120_000)

    afterEach(async () => {
      for (const { ID } of await real.get('/services')) await context.swarm.services.remove(ID, context)
    })

    it.each(rows)('the advice for %s works', { timeout: 120_000 }, (_, row) => follow(context, image, row))
  })
