/**
 * The objects of a Swarm, as a manager shows them. Every call is one call of the Engine; outcomes are values. Not in here: what any of them is for.
 * Written for API 1.41; what its answers look like was measured there.
 */
import { redact } from '../../lib/redact.ts'
import type { CallContext } from '../../providers/contract.ts'
import type { LiveTask } from '../model/diff/observed.ts'
import { type EngineCalls, type RegistryContext, failureOf } from './calls.ts'
import { type ChangingObjects, type Labels, type Objects, type SwarmObject, objectsOf, segment } from './objects.ts'
import type { InfoOutcome, InspectOutcome, ListOutcome } from './outcomes.ts'

export type * from './calls.ts'
export type * from './objects.ts'
export type * from './outcomes.ts'

export interface FileSpec {
  Name: string
  Labels: Labels
  /** Base64; a secret's is never read back. */
  Data?: string
  Driver?: unknown
  Templating?: unknown
}
/** A spec as it was read or will be written. The caller knows its other fields. */
export interface NamedSpec {
  Name: string
  Labels: Labels
  [key: string]: unknown
}
export interface NodeSpec {
  Availability: string
  Role: string
}
export interface SwarmNode extends SwarmObject<NodeSpec> {
  /** `ready`, `down`, `unknown`, `disconnected`. */
  state: string
  hostname: string
  /** The values that placement constraints match, by key. */
  attributes: ReadonlyMap<string, string>
}
/** A task is a container that a node runs, or is about to run, for a service. */
export interface SwarmTask extends Omit<LiveTask, 'spec'> {
  labels: Labels
  /** The task template of its service, as that was when the task was made. */
  spec: Record<string, unknown>
}

/** How the last update of a service went: `updating`, `paused`, `completed`, `rollback_started`, `rollback_paused`, `rollback_completed`. */
export interface UpdateStatus {
  State: string
  Message: string
}
export interface SwarmService extends SwarmObject<NamedSpec> {
  /** Null: it was never updated, or its last update needed none. */
  update: UpdateStatus | null
  /** The spec that a rollback restores; null if there is none. */
  previous: Record<string, unknown> | null
  /** The ports that are allocated to it. They follow an update of its spec with a short delay. */
  ports: { Protocol?: string; PublishedPort?: number; PublishMode?: string }[]
}

export interface ImageDigest {
  digest: string
  platforms: { architecture: string; os: string }[]
}

export interface Swarm {
  info: (context: CallContext) => Promise<InfoOutcome>
  configs: ChangingObjects<FileSpec>
  secrets: ChangingObjects<FileSpec>
  services: ChangingObjects<NamedSpec, SwarmService>
  networks: Objects<NamedSpec>
  /** Those of the node that is asked, and of no other. */
  volumes: Objects<NamedSpec>
  nodes(context: CallContext): Promise<ListOutcome<SwarmNode>>
  tasks(wanted: { service?: string; label?: { key: string; value: string } }, context: CallContext): Promise<ListOutcome<SwarmTask>>
  /** What a task printed, with the Engine's frame headers between its lines. */
  taskLog(id: string, context: CallContext): Promise<InspectOutcome<string>>
  /** Has the manager ask the image's registry for its digest and platforms. */
  imageDigest(image: string, context: RegistryContext): Promise<Exclude<InspectOutcome<ImageDigest>, { kind: 'absent' }>>
  /** The manager's own Engine, for what belongs to its node. */
  engine: EngineCalls
}

type Raw = Record<string, unknown>
const rawOf = (value: unknown): Raw => (typeof value === 'object' && value !== null ? (value as Raw) : {})
const text = (value: unknown): string => (typeof value === 'string' ? value : '')
const labelsOf = (value: unknown): Labels => rawOf(value) as Labels

/** Rejects a response without an id or a name. */
const named = <Spec>(object: SwarmObject<Spec>): SwarmObject<Spec> => {
  if (object.id === '') throw new Error('the Docker Engine returned an object without an id')
  return object
}

const withSpec = <Spec>(value: unknown): SwarmObject<Spec> => {
  const raw = rawOf(value)
  const spec = rawOf(raw['Spec'])
  const version = rawOf(raw['Version'])['Index']
  if (typeof version !== 'number') throw new Error('the Docker Engine returned an object without a version')
  return named({
    id: text(raw['ID']),
    name: text(spec['Name']),
    version,
    labels: labelsOf(spec['Labels']),
    createdAt: text(raw['CreatedAt']),
    updatedAt: text(raw['UpdatedAt']),
    spec: spec as Spec,
  })
}

/** Networks and volumes are shown without a spec of their own, and never change. */
const plain = (value: unknown): SwarmObject<NamedSpec> => {
  const raw = rawOf(value)
  const name = text(raw['Name'])
  const at = text(raw['Created'] ?? raw['CreatedAt'])
  return named({
    id: text(raw['Id'] ?? raw['Name']),
    name,
    version: null,
    labels: labelsOf(raw['Labels']),
    createdAt: at,
    updatedAt: at,
    spec: { ...raw, Name: name, Labels: labelsOf(raw['Labels']) },
  })
}

const nodeOf = (value: unknown): SwarmNode => {
  const raw = rawOf(value)
  const node = withSpec<NodeSpec>(value)
  const description = rawOf(raw['Description'])
  const platform = rawOf(description['Platform'])
  const status = rawOf(raw['Status'])
  const hostname = text(description['Hostname'])
  const prefixed = (prefix: string, labels: unknown) =>
    Object.entries(labelsOf(labels)).map(([key, one]) => [`${prefix}.${key}`, one] as const)
  const attributes = new Map<string, string>([
    ['node.id', node.id],
    ['node.hostname', hostname],
    ['node.ip', text(status['Addr'])],
    ['node.role', text(node.spec.Role)],
    ['node.platform.os', text(platform['OS'])],
    ['node.platform.arch', text(platform['Architecture'])],
    ...prefixed('node.labels', node.labels),
    ...prefixed('engine.labels', rawOf(description['Engine'])['Labels']),
  ])
  return { ...node, name: hostname, hostname, state: text(status['State']), attributes }
}

const serviceOf = (value: unknown): SwarmService => {
  const { State: state, Message: message } = rawOf(rawOf(value)['UpdateStatus'])
  const update = typeof state === 'string' && state !== '' ? { State: state, Message: text(message) } : null
  const previous = rawOf(value)['PreviousSpec'] ?? null
  const ports = (rawOf(rawOf(value)['Endpoint'])['Ports'] ?? []) as SwarmService['ports']
  return { ...withSpec<NamedSpec>(value), update, ports, previous: previous === null ? null : rawOf(previous) }
}

const taskOf = (value: unknown): SwarmTask => {
  const raw = rawOf(value)
  const status = rawOf(raw['Status'])
  const containerId = text(rawOf(status['ContainerStatus'])['ContainerID'])
  const iteration = rawOf(raw['JobIteration'])['Index']
  return {
    id: text(raw['ID']),
    serviceId: text(raw['ServiceID']),
    nodeId: text(raw['NodeID']),
    ...(containerId !== '' && { containerId }),
    slot: typeof raw['Slot'] === 'number' ? raw['Slot'] : 0,
    state: text(status['State']),
    desiredState: text(raw['DesiredState']),
    message: redact(text(status['Err']) || text(status['Message'])),
    jobIteration: typeof iteration === 'number' ? iteration : null,
    createdMs: Date.parse(text(raw['CreatedAt'])) || 0,
    labels: labelsOf(raw['Labels']),
    spec: rawOf(raw['Spec']),
  }
}

export const createSwarm = (engine: EngineCalls): Swarm => {
  const listed = async <T>(
    path: string,
    filters: string | undefined,
    signal: AbortSignal,
    read: (raw: unknown) => T,
  ): Promise<ListOutcome<T>> => {
    try {
      const { body } = await engine.call<unknown[]>({ method: 'GET', path, query: { filters }, signal })
      return { kind: 'complete', objects: body.map((one) => read(one)) }
    } catch (error) {
      return { kind: 'incomplete', why: failureOf(error).text }
    }
  }
  const files = (path: string): ChangingObjects<FileSpec> => objectsOf(engine, { path, createPath: '/create', read: withSpec<FileSpec> })
  return {
    async info({ signal }) {
      try {
        const { body } = await engine.call<Raw>({ method: 'GET', path: '/info', signal })
        const swarm = rawOf(body['Swarm'])
        const clusterId = text(rawOf(swarm['Cluster'])['ID'])
        if (swarm['ControlAvailable'] !== true || clusterId === '')
          return {
            kind: 'no-manager',
            why: `the Docker Engine is not a Swarm manager (node state: ${text(swarm['LocalNodeState']) || 'not in a Swarm'})`,
          }
        const { Nodes: nodes, Managers: managers } = swarm
        // An unreadable count must not be treated as one node.
        if (typeof nodes !== 'number' || typeof managers !== 'number')
          return { kind: 'unknown', error: 'the Swarm did not report its node count' }
        return { kind: 'manager', clusterId, nodeId: text(swarm['NodeID']), nodes, managers }
      } catch (error) {
        return { kind: 'unknown', error: failureOf(error).text }
      }
    },
    configs: files('/configs'),
    secrets: files('/secrets'),
    services: objectsOf(engine, { path: '/services', createPath: '/create', read: serviceOf }),
    networks: objectsOf(engine, { path: '/networks', createPath: '/create', read: plain }),
    volumes: objectsOf(engine, {
      path: '/volumes',
      createPath: '/create',
      read: plain,
      listed: (body) => rawOf(body)['Volumes'] ?? (Object.hasOwn(rawOf(body), 'Volumes') ? [] : body),
    }),
    engine,
    async taskLog(id, { signal }) {
      try {
        const { body } = await engine.call({ method: 'GET', path: `/tasks/${segment(id)}/logs`, query: { stdout: true }, signal })
        return { kind: 'present', object: text(body) }
      } catch (error) {
        return { kind: 'unknown', error: failureOf(error).text }
      }
    },
    async imageDigest(image, { signal, registryAuth }) {
      try {
        const path = `/distribution/${image.split('/').map(segment).join('/')}/json`
        const { body } = await engine.call({ method: 'GET', path, registryAuth, signal })
        const digest = text(rawOf(rawOf(body)['Descriptor'])['digest'])
        const offered = (rawOf(body)['Platforms'] ?? []) as Raw[]
        const platforms = offered.map(({ architecture, os }) => ({ architecture: text(architecture), os: text(os) }))
        if (/^sha256:[a-f0-9]{64}$/.test(digest)) return { kind: 'present', object: { digest, platforms } }
        return { kind: 'unknown', error: 'the Docker Engine returned no SHA-256 digest' }
      } catch (error) {
        return { kind: 'unknown', error: failureOf(error).text }
      }
    },
    nodes: ({ signal }) => listed('/nodes', undefined, signal, nodeOf),
    tasks({ service, label }, { signal }) {
      if (service === '' || label?.value === '') throw new Error('an empty filter would select everything')
      const wanted = { ...(service !== undefined && { service: [service] }), ...(label && { label: [`${label.key}=${label.value}`] }) }
      return listed('/tasks', Object.keys(wanted).length > 0 ? JSON.stringify(wanted) : undefined, signal, taskOf)
    },
  }
}
