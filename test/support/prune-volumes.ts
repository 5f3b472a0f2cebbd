/** A fake Swarm of three nodes, each with its own Engine, and an application `db` whose volume is on all of them. No job runs here. */
import type { EngineCalls, EngineRequest } from '../../src/swarm/docker/index.ts'
import { pruneWorld, type WorldOptions } from './prune-sweeps.ts'
import { releaseFile } from './prune-world.ts'
import { EngineSaysNo } from './swarm-engine.ts'

export const playedNode = (id: string) => {
  const node = {
    listed: {
      ID: id,
      Version: { Index: 1 },
      Spec: { Availability: 'active' },
      Status: { State: 'ready' },
      Description: { Hostname: `host-${id}` },
    },
    volumes: [] as { Name: string; Driver: string; CreatedAt: string; Labels: Record<string, string> | null }[],
    containers: [] as object[],
    /** Names that its Engine counts as in use, whatever the containers say. */
    counted: [] as string[],
    /** May throw in the Engine's stead. */
    before: (_call: string): unknown => null,
    add: (Name: string, Labels: Record<string, string> | null) => node.volumes.push({ Name, Labels, Driver: 'local', CreatedAt: 'then' }),
    names: () => node.volumes.map((one) => one.Name),
  }
  const answer = ({ path, query }: EngineRequest): unknown => {
    if (path === '/info') return { Swarm: { NodeID: id } }
    if (path === '/containers/json') return node.containers
    if (path === '/volumes') return { Volumes: node.volumes.filter((one) => !query?.['filters'] || !node.counted.includes(one.Name)) }
    const index = node.volumes.findIndex((one) => path === `/volumes/${one.Name}`)
    if (index < 0) throw new EngineSaysNo(404, 'no such volume')
    node.volumes.splice(index, 1)
    return null
  }
  const engine: EngineCalls = {
    async call<T>(request: EngineRequest) {
      await node.before(`${request.method} ${request.path}`)
      return { status: 200, body: structuredClone(answer(request)) as T }
    },
  }
  return Object.assign(node, { engine })
}

export const volumeWorld = async (options: WorldOptions = {}) => {
  const [a, b, c] = [playedNode('node1'), playedNode('node2'), playedNode('node3')]
  const nodes = [a, b, c]
  const engines = new Map([
    ['b', b.engine],
    ['c', c.engine],
  ])
  const compose = { services: { app: { image: 'db:1', volumes: ['data:/data'], deploy: { replicas: 3 } } }, volumes: { data: {} } }
  const w = await pruneWorld({
    ...options,
    apps: [],
    files: { 'db.releases.yaml': releaseFile({ db: {} }), 'db.yml': JSON.stringify(compose), ...options.files },
    pruning: { pruneVolumes: true, ...options.pruning },
    controller: { ...options.controller, reach: { image: null, engines } },
  })
  w.fake.nodes = 3
  w.fake.local = a.engine
  w.wire.nodes = nodes.map((one) => one.listed)
  w.declare({ name: 'db' })
  await w.pass()
  const labels = w.service('db_app')?.labels ?? {}
  for (const one of nodes) one.add('db_data', labels)
  const coverage = async () => (await w.prune().volumes.list('db'))[0]
  return {
    ...w,
    a,
    b,
    c,
    engines,
    labels,
    coverage,
    rows: async () => (await coverage())?.nodes.map((one) => one.coverage),
    left: () => nodes.map((one) => one.names().join()),
    records: () => w.names('leasehold.').filter((name) => name.includes(labels['leasehold.uid'] ?? '')),
    /** Through the quarantine and the time at zero. */
    async depart(...staying: Parameters<typeof w.declare>) {
      w.declare(...staying)
      await w.pass(3)
    },
  }
}

export type VolumeWorld = Awaited<ReturnType<typeof volumeWorld>>
