/** A controller that dies after one call of a release's removal on a real Swarm. The suite covers six calls, the soak all. */
import { deepStrictEqual } from 'node:assert'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import { root } from './engine.ts'
import { namesOn, realWorld } from './prune-real.ts'
import type { Swarm } from './services/swarm.ts'

/** A removal makes at least so many calls, from the sweep that scales it to the proof for its head. */
export const removalCalls = 95

/** @param at from 1 @returns the call after which it died, or null if there is no such call @throws on a violation */
export const playRemovalDeath = async (swarm: Swarm, image: string, at: number): Promise<string | null> => {
  const name = `death${at}`
  const w = await realWorld(swarm, image, name)
  const calls: string[] = []
  try {
    const deploy = { placement: { constraints: [`node.hostname==${swarm.node(2).hostname}`] } }
    const app = w.service({ volumes: ['data:/data'], configs: ['conf'], secrets: ['key'], deploy })
    await w.deploy(
      { services: { app }, volumes: { data: {} }, configs: { conf: { file: 'file.txt' } }, secrets: { key: { file: 'file.txt' } } },
      1,
    )
    // The unmanaged objects have every label of the release.
    const { Labels } = ((await swarm.get(`/services/${name}_app`)) as { Spec: { Labels: object } }).Spec
    const stranger = await swarm.create('/services/create', {
      Name: `${name}_stranger`,
      Labels,
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: { ContainerSpec: { Image: image } },
    })
    // As if a task had run on the manager too; and a volume of the name that is not the release's.
    await swarm.create('/volumes/create', { Name: `${name}_data`, Labels })
    await swarm.node(3).docker(['volume', 'create', '--label', `com.docker.stack.namespace=${name}`, `${name}_data`])
    const left = async () => [await w.names(), await w.volumes()]
    const strangers = [[`${name}_stranger`], ['', '', `${name}_data`]]
    const records = await Promise.all(
      (await w.records()).map(async (one) => `/configs/${((await swarm.get(`/configs/${one}`)) as { ID: string }).ID}`),
    )
    w.declare()
    await w.reaches('quarantine')

    const jobs: string[] = []
    const besideRecords: unknown[] = []
    w.wire.before = async ({ method, path, body }) => {
      if (path === '/services/create') jobs.push((body as { Name: string }).Name)
      if (method === 'DELETE' && records.includes(path)) besideRecords.push(await left())
    }
    w.wire.after = ({ method, path, query }) => {
      const call = `${method} ${path} ${query?.['filters'] ?? ''}`
      // However often a job is polled, it counts once.
      if (!(call.startsWith('GET /tasks {') && calls.includes(call)) && calls.push(call) === at) w.wire.dead = true
    }
    await w.pass()
    if (!w.wire.dead) {
      await w.polled(async () => (await w.tasks()).length === 0, 'its task stops')
      await w.pass()
    }
    const died = w.wire.dead
    w.wire.after = () => null
    await w.restart()
    await w.ends()

    deepStrictEqual([await left(), ...besideRecords], [strangers, strangers, strangers])
    deepStrictEqual(
      (await namesOn(swarm, 'leasehold-')).filter((one) => jobs.includes(one)),
      [],
    )
    const item = (await w.prune().service.explain(name)).find((one) => one.removal !== null)
    const { whole, removals } = await readReceipt(w.context, root, item?.removal ?? '')
    const intended = new Set(removals[0]?.calls.map((one) => one.resource.immutableID))
    // Four objects, two volumes, two records.
    deepStrictEqual([whole, removals[0]?.state, intended.size], [true, 'gone', 8])
    deepStrictEqual(new Set(removals[0]?.proofs.map((one) => one.resource.immutableID)), intended)
    await swarm.docker(['service', 'rm', stranger])
    return died ? (calls[at - 1] ?? null) : null
  } catch (error) {
    throw new Error(`death after call ${at} of a removal (${calls[at - 1] ?? 'none'}): ${String(error)}`, { cause: error })
  } finally {
    await w.close()
  }
}
