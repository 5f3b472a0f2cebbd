/**
 * A fake Swarm manager with the behaviour observed on Engine 20.10.24 (API 1.41): case-insensitive unique names of up to 64 characters,
 * versions with compare-and-swap, prefix filters, objects in use, and the Engine's own error messages. It records every call, and can fail,
 * lose a response or kill the caller at any of them. `test/swarm/records/real-swarm.test.ts` compares it with a real Engine.
 */
import { randomUUID } from 'node:crypto'
import type { EngineCalls, EngineRequest } from '../../src/swarm/docker/index.ts'
import { selectedNode, serviceRefusal, taskShape } from './swarm-validation.ts'

export class EngineSaysNo extends Error {
  readonly status: number
  readonly answer: string
  constructor(status: number, answer: string) {
    super(answer)
    this.status = status
    this.answer = answer
  }
}
/** The process that made the call is dead. */
export class KilledError extends Error {}

type Kind = 'config' | 'secret' | 'service' | 'network' | 'volume'
interface Stored {
  id: string
  kind: Kind
  index: number
  createdAt: string
  updatedAt: string
  spec: Record<string, unknown> & { Name: string; Labels?: Record<string, string> | null }
  /** Of a service that was updated. */
  previous?: Stored['spec']
  update?: { State: string; Message: string }
  /** How often a service's tasks were replaced. */
  restarts?: number
}
/** One replica's task. Omitted fields mean that it runs normally. */
export interface FakeTask {
  state?: string
  desiredState?: string
  error?: string
  /** The number of its node, from 1. */
  node?: number
  /** Made of another template than the service has now. */
  old?: boolean
  /** Made of this template. */
  template?: unknown
  /** When it was created, in ms. */
  createdMs?: number
}

type ListedTask = Record<string, unknown> & { ID: string; ServiceID: string; Status: { State: string } }

/** What happens at a call: the process dies before or after it, its answer is lost, or the Engine refuses. */
export type Fault = 'die-before' | 'die-after' | 'lose-answer' | 'refuse'

const kinds: Record<string, Kind> = { configs: 'config', secrets: 'secret', services: 'service', networks: 'network', volumes: 'volume' }
const rpc = (code: string, text: string): string => `rpc error: code = ${code} desc = ${text}`
const configName = /^[a-zA-Z0-9]+(?:[a-zA-Z0-9-_.]*[a-zA-Z0-9])?$/

export class FakeSwarm {
  readonly clusterId = randomUUID().replaceAll('-', '').slice(0, 25)
  /** `POST /configs/create`, in order. */
  readonly calls: string[] = []
  nodes = 1
  /** Whether it has the ingress network, which is listed but is not among its `objects`. */
  ingress = true
  /** The digest of each image that can be looked up. */
  registry = new Map<string, string>()
  /** The platforms of every image that can be looked up. */
  platforms: { architecture: string; os: string }[] = []
  /** Answers for the volumes and containers of the manager's own node. */
  local: EngineCalls | null = null
  /** ms: what the Swarm's clock says. */
  clock = Date.parse('2026-11-30T12:00:00Z')
  #objects = new Map<string, Stored>()
  #index = 10
  #ids = 0
  #fault: { at: number; fault: Fault } | null = null
  #dead = false

  /** By the service's name: its tasks, instead of one that runs for each replica. */
  readonly tasks = new Map<string, FakeTask[]>()
  /** The tasks of deleted jobs, which Engine 20.10 neither stops nor removes. */
  readonly leftTasks: ListedTask[] = []
  /** Called before each call that is answered: others change things in between. */
  between: ((call: string) => void) | null = null

  /** At the `at`th call from now on, from 1. */
  plan(fault: Fault, at: number): void {
    this.#fault = { at: this.calls.length + at, fault }
  }
  get dead(): boolean {
    return this.#dead
  }
  /** The next process. */
  revive(): void {
    this.#dead = false
    this.#fault = null
  }

  /** As Swarm does it where an update fails: the spec from before, and a status that says so. */
  rollBack(service: string, state = 'rollback_completed'): void {
    const found = this.#find('service', service)
    if (found?.previous === undefined) throw new Error(`${service} was never updated`)
    this.#index++
    Object.assign(found, { spec: found.previous, index: this.#index, update: { State: state, Message: 'rollback completed' } })
    delete found.previous
  }
  /** As Swarm does it where a task fails during an update. The next update resumes it. */
  pause(service: string): void {
    Object.assign(this.#find('service', service), { update: { State: 'paused', Message: 'update paused due to failure' } })
  }
  /** Changes an object without the controller. */
  change(kind: Kind, name: string, change: (spec: Stored['spec']) => void): void {
    const found = this.#find(kind, name)
    if (found === undefined) throw new Error(`there is no ${kind} ${name}`)
    this.#index++
    found.index = this.#index
    change(found.spec)
  }
  /** Deletes an object without the controller, even if it is in use. */
  take(kind: Kind, name: string): void {
    const found = this.#find(kind, name)
    if (found !== undefined) this.#delete(found)
  }

  objects(kind: Kind): { id: string; name: string; labels: Record<string, string>; version: number; spec: Stored['spec'] }[] {
    return [...this.#objects.values()]
      .filter((one) => one.kind === kind)
      .map((one) => ({ id: one.id, name: one.spec.Name, labels: one.spec.Labels ?? {}, version: one.index, spec: one.spec }))
  }

  get engine(): EngineCalls {
    return { call: <T>(request: EngineRequest) => this.#call(request) as Promise<{ status: number; body: T }> }
  }

  async #call(request: EngineRequest): Promise<{ status: number; body: unknown }> {
    request.signal.throwIfAborted()
    // Others have their turn at every call.
    await Promise.resolve()
    if (this.#dead) throw new KilledError('dead')
    this.calls.push(`${request.method} ${request.path}`)
    const fault = this.#fault?.at === this.calls.length ? this.#fault.fault : null
    if (fault === 'die-before') this.#dead = true
    if (this.#dead) throw new KilledError('dead')
    if (fault === 'refuse') throw new EngineSaysNo(500, rpc('DeadlineExceeded', 'context deadline exceeded'))
    this.between?.(`${request.method} ${request.path}`)
    const answering = async () =>
      structuredClone(this.local && /^\/(volumes|containers)/.test(request.path) ? await this.local.call(request) : this.#answer(request))
    if (fault !== 'die-after' && fault !== 'lose-answer') return answering()
    // A refusal, such as a 404, is an answer too.
    this.#dead = fault === 'die-after'
    await Promise.allSettled([answering()])
    throw fault === 'die-after' ? new KilledError('dead') : new Error('socket hang up')
  }

  #answer({ method, path, query, body }: EngineRequest): { status: number; body: unknown } {
    const [, place = '', which, action] = path.split('/').map((part) => decodeURIComponent(part))
    const kind = kinds[place]
    const filters = JSON.parse(String(query?.['filters'] ?? '{}')) as { label?: string[]; name?: string[] }
    if (path === '/info') return { status: 200, body: { Swarm: this.#info() } }
    if (path === '/nodes') return { status: 200, body: [] }
    if (path === '/tasks') return { status: 200, body: [...this.#tasks(), ...this.leftTasks] }
    const digest =
      place === 'distribution' ? this.registry.get(decodeURIComponent(path.slice('/distribution/'.length, -'/json'.length))) : undefined
    if (digest !== undefined) return { status: 200, body: { Descriptor: { digest }, Platforms: this.platforms } }
    if (kind === undefined) throw new EngineSaysNo(404, 'page not found')
    if (method === 'GET' && which === undefined) {
      const shown = [...this.#objects.values()]
        .filter((one) => one.kind === kind && this.#passes(one, filters))
        .map((one) => this.#show(one))
      if (kind === 'network' && this.ingress && query?.['filters'] === undefined)
        shown.push({ Id: 'ingress', Name: 'ingress', Scope: 'swarm', Driver: 'overlay', Ingress: true })
      return { status: 200, body: kind === 'volume' ? { Volumes: shown.length > 0 ? shown : null, Warnings: null } : shown }
    }
    if (method === 'POST' && which === 'create') return { status: 201, body: this.#create(kind, body as Stored['spec']) }
    const found = this.#find(kind, which ?? '')
    if (found === undefined) throw new EngineSaysNo(404, kind === 'volume' ? `get ${which}: no such volume` : `${kind} ${which} not found`)
    if (method === 'GET') return { status: 200, body: this.#show(found) }
    if (method === 'POST' && action === 'update')
      return { status: 200, body: this.#update(found, query?.['version'], body as Stored['spec']) }
    if (method === 'DELETE') return { status: 204, body: this.#remove(found) }
    throw new EngineSaysNo(404, 'page not found')
  }

  #tasks(): ListedTask[] {
    return [...this.#objects.values()]
      .filter((one) => one.kind === 'service')
      .flatMap((service) => {
        const template = service.spec['TaskTemplate']
        const mode = service.spec['Mode'] as { Replicated?: { Replicas?: number }; Global?: unknown } | undefined
        const replicas = mode?.Global === undefined ? (mode?.Replicated?.Replicas ?? 1) : this.nodes
        const given = this.tasks.get(service.spec.Name) ?? Array.from({ length: replicas }, (): FakeTask => ({}))
        return given.map(({ state = 'running', desiredState = 'running', error, old, node, createdMs, template: own }, index) => ({
          ID: `task${service.id}${index}${'r'.repeat(service.restarts ?? 0)}`,
          ServiceID: service.id,
          ...(createdMs !== undefined && { CreatedAt: new Date(createdMs).toISOString() }),
          NodeID: `node${node ?? selectedNode(service.spec) ?? (index % this.nodes) + 1}`,
          ...(mode?.Global === undefined && { Slot: (index % Math.max(1, replicas)) + 1 }),
          Status: {
            State: state,
            Message: state,
            ContainerStatus: { ContainerID: `box${index}${service.id}` },
            ...(error !== undefined && { Err: error }),
          },
          DesiredState: desiredState,
          Labels: {},
          Spec: old === true ? { ContainerSpec: { Image: 'old:old' } } : (own ?? template),
        }))
      })
  }

  #info(): unknown {
    return {
      NodeID: 'node1',
      LocalNodeState: 'active',
      ControlAvailable: true,
      Nodes: this.nodes,
      Managers: 1,
      Cluster: { ID: this.clusterId },
    }
  }

  /** An empty value matches every object with the key. If a key is repeated, the last one counts. */
  #passes(one: Stored, { label = [], name = [] }: { label?: string[]; name?: string[] }): boolean {
    const labels = one.spec.Labels ?? {}
    const wanted = new Map(label.map((text): [string, string | undefined] => [text.split('=', 1)[0] ?? '', /=(.*)/s.exec(text)?.[1]]))
    const anyValue = one.kind !== 'network' && one.kind !== 'volume'
    for (const [key, value] of wanted) {
      const has = Object.hasOwn(labels, key)
      if (!has || (value !== undefined && !(value === '' && anyValue) && labels[key] !== value)) return false
    }
    if (name.length === 0) return true
    const own = one.spec.Name.toLowerCase()
    return name.some((text) =>
      one.kind === 'network' ? one.spec.Name === text : one.kind === 'volume' ? own.includes(text) : own.startsWith(text.toLowerCase()),
    )
  }

  #find(kind: Kind, which: string): Stored | undefined {
    const all = [...this.#objects.values()].filter((one) => one.kind === kind)
    return all.find((one) => one.id === which) ?? all.find((one) => one.spec.Name === which)
  }

  #show(one: Stored): unknown {
    const { Data: data, ...rest } = one.spec
    if (one.kind === 'network') return { Scope: 'swarm', ...rest, Id: one.id, Created: one.createdAt }
    if (one.kind === 'volume') return { ...rest, CreatedAt: one.createdAt, Scope: 'local', Driver: 'local' }
    const spec = one.kind === 'config' ? { ...rest, Data: data } : rest
    const update = one.update && { UpdateStatus: one.update }
    // Which a task’s own spec does not have.
    const task = one.kind === 'service' && { TaskTemplate: { ...(spec['TaskTemplate'] as object), Runtime: 'container' } }
    return {
      ID: one.id,
      Version: { Index: one.index },
      CreatedAt: one.createdAt,
      UpdatedAt: one.updatedAt,
      Spec: { ...spec, ...task },
      ...(one.previous && { PreviousSpec: one.previous }),
      ...update,
    }
  }

  #create(kind: Kind, spec: Stored['spec']): unknown {
    const name = spec.Name
    if (kind === 'volume') {
      const there = this.#find(kind, name)
      // Creating an existing volume is not an error, and leaves its labels unchanged.
      return { Name: (there ?? this.#store(kind, name, spec)).spec.Name }
    }
    if (kind === 'config' || kind === 'secret') this.#checkFile(kind, spec)
    if (kind === 'service' && name.length > 63) throw new EngineSaysNo(400, rpc('InvalidArgument', 'name must be 63 characters or fewer'))
    if (kind === 'service') this.#checkService(spec)
    const twin = [...this.#objects.values()].find((one) => one.kind === kind && one.spec.Name.toLowerCase() === name.toLowerCase())
    if (twin) {
      if (kind === 'service')
        throw new EngineSaysNo(409, rpc('AlreadyExists', `name conflicts with an existing object: service ${name} already exists`))
      if (kind === 'network' && twin.spec.Name !== name)
        throw new EngineSaysNo(500, rpc('Unknown', 'name conflicts with an existing object'))
      if (kind === 'network') throw new EngineSaysNo(409, `network with name ${name} already exists`)
      throw new EngineSaysNo(409, rpc('AlreadyExists', `${kind} ${name} already exists`))
    }
    this.#ids++
    const id = `${kind.slice(0, 3)}${String(this.#ids).padStart(22, '0')}`
    this.#store(kind, id, spec)
    return kind === 'network' ? { Id: id, Warning: '' } : { ID: id }
  }

  #store(kind: Kind, id: string, spec: Stored['spec']): Stored {
    this.#index++
    const at = new Date(this.clock).toISOString()
    const stored: Stored = { id, kind, index: this.#index, createdAt: at, updatedAt: at, spec: structuredClone(spec) }
    this.#objects.set(`${kind}/${id}`, stored)
    return stored
  }

  #checkFile(kind: 'config' | 'secret', spec: Stored['spec']): void {
    if (!configName.test(spec.Name) || spec.Name.length > 64)
      throw new EngineSaysNo(
        400,
        rpc(
          'InvalidArgument',
          'invalid name, only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end character must be [a-zA-Z0-9]',
        ),
      )
    const size = Buffer.from(typeof spec['Data'] === 'string' ? spec['Data'] : '', 'base64').byteLength
    const most = kind === 'config' ? 1_024_000 : 512_000
    if (size === 0 || size >= most)
      throw new EngineSaysNo(400, rpc('InvalidArgument', `${kind} data must be larger than 0 and less than ${most} bytes`))
  }

  /** The spec must be valid, and what it uses must be there. */
  #checkService(spec: Stored['spec'], updated?: Stored): void {
    const others = this.objects('service').flatMap((one) => (one.id === updated?.id ? [] : [one.spec]))
    const refusal = serviceRefusal(spec, updated?.spec, others)
    if (refusal) throw new EngineSaysNo(refusal[0], rpc(refusal[1], refusal[2]))
    const task = spec['TaskTemplate'] as
      | { ContainerSpec?: { Secrets?: { SecretID: string }[]; Configs?: { ConfigID: string }[] }; Networks?: { Target: string }[] }
      | undefined
    for (const { SecretID: id } of task?.ContainerSpec?.Secrets ?? [])
      if (!this.#objects.has(`secret/${id}`)) throw new EngineSaysNo(400, rpc('InvalidArgument', `secret not found: ${id}`))
    for (const { ConfigID: id } of task?.ContainerSpec?.Configs ?? [])
      if (!this.#objects.has(`config/${id}`)) throw new EngineSaysNo(400, rpc('InvalidArgument', `config not found: ${id}`))
    for (const { Target: target } of task?.Networks ?? [])
      if (!['host', 'bridge', 'none'].includes(target) && this.#find('network', target) === undefined)
        throw new EngineSaysNo(404, `network ${target} not found`)
  }

  #update(found: Stored, version: unknown, spec: Stored['spec']): null {
    if (found.kind === 'network' || found.kind === 'volume') throw new EngineSaysNo(404, 'page not found')
    if (version === undefined) throw new EngineSaysNo(400, `invalid ${found.kind} version`)
    if (found.kind !== 'service') {
      const { Labels: _labels, Data: data, ...rest } = spec
      const same =
        (data === undefined || data === found.spec['Data']) && Object.entries(rest).every(([key, value]) => found.spec[key] === value)
      if (!same) throw new EngineSaysNo(400, rpc('InvalidArgument', 'only updates to Labels are allowed'))
    }
    if (found.kind === 'service') this.#checkService(spec, found)
    if (Number(version) !== found.index) throw new EngineSaysNo(500, rpc('Unknown', 'update out of sequence'))
    if (found.kind === 'service') {
      const node = selectedNode(spec)
      const moves = node !== undefined && this.#tasks().some((one) => one.ServiceID === found.id && one['NodeID'] !== `node${node}`)
      if (moves || taskShape(found.spec) !== taskShape(spec)) found.restarts = (found.restarts ?? 0) + 1
      found.previous = found.spec
      found.update = { State: 'completed', Message: 'update completed' }
    }
    this.#index++
    found.index = this.#index
    found.updatedAt = new Date(this.clock).toISOString()
    found.spec = found.kind === 'service' ? structuredClone(spec) : { ...found.spec, Labels: structuredClone(spec.Labels ?? {}) }
    return null
  }

  #remove(found: Stored): null {
    const users = this.objects('service').filter(({ spec }) => JSON.stringify(spec).includes(`"${found.id}"`))
    const [user] = users
    if (user && (found.kind === 'config' || found.kind === 'secret'))
      throw new EngineSaysNo(
        400,
        rpc('InvalidArgument', `${found.kind} '${found.spec.Name}' is in use by the following service: ${user.name}`),
      )
    if (user && found.kind === 'network')
      throw new EngineSaysNo(400, rpc('FailedPrecondition', `network ${found.id} is in use by service ${user.id}`))
    this.#delete(found)
    return null
  }

  #delete({ kind, id, spec }: Stored): void {
    const isJob = Object.keys(spec['Mode'] ?? {}).some((mode) => mode.endsWith('Job'))
    if (isJob) this.leftTasks.push(...this.#tasks().filter((one) => one.ServiceID === id))
    this.#objects.delete(`${kind}/${id}`)
  }
}
