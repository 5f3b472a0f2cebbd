/**
 * The Engine calls that this provider makes, and the response fields that it reads. A not-found counts only if it names the requested
 * object.
 */
import type { EngineAddress } from '../../lib/docker/address.ts'
import { type EngineClient, createEngineClient, filters, segment } from '../../lib/docker/client.ts'
import { isStatus } from '../../lib/docker/errors.ts'

export type Labels = Readonly<Record<string, string>>

export interface ListedContainer {
  Id: string
  Names: string[] | null
  /** Unix seconds. */
  Created: number
  Labels: Labels | null
  State: string
  HostConfig?: { NetworkMode?: string }
  /** By the network's name or id. A container that has never run has no `NetworkID`. */
  NetworkSettings?: { Networks: Record<string, { NetworkID: string }> | null } | null
  Mounts: { Type: string; Name?: string; Destination: string }[] | null
}
export interface Container {
  Id: string
  Name: string
  State: { Status: string; Running: boolean; Pid: number; ExitCode: number; OOMKilled: boolean; StartedAt: string }
  /** The image's id. */
  Image: string
  Config: { Labels: Labels | null; Env?: string[] | null }
  HostConfig: {
    NetworkMode: string
    PidMode?: string
    IpcMode?: string
    Tmpfs?: Record<string, string> | null
    ReadonlyRootfs?: boolean
    Runtime?: string
    Memory?: number
    NanoCpus?: number
    ShmSize?: number
    Dns?: string[] | null
  }
  NetworkSettings: NonNullable<ListedContainer['NetworkSettings']>
  Mounts: { Type: string; Name?: string; Destination: string }[] | null
}
export interface Network {
  Id: string
  Name: string
  Created: string
  Internal?: boolean
  IPAM?: { Config?: { Subnet?: string }[] | null }
  Labels: Labels | null
}
export interface Volume {
  Name: string
  Labels: Labels | null
}
export interface EngineInfo {
  ID: string
  Name: string
  OSType: string
  ServerVersion: string
  DockerRootDir: string
  Driver: string
}
export interface Image {
  Id: string
  Os: string
  Architecture: string
  Variant?: string
  RootFS?: { Layers?: string[] | null }
  Config: {
    User?: string
    WorkingDir?: string
    Env?: string[] | null
    Volumes?: Record<string, unknown> | null
    Entrypoint?: string[] | null
    Cmd?: string[] | null
    StopSignal?: string
  } | null
}

const saysNotFound = /no such (container|volume|image|network)|(network|volume|image) .*not (found|known)/i

/** A 404 for a path, or from a proxy, proves nothing about the object. */
export const isNotFound = (error: unknown): boolean => isStatus(error, 404) && saysNotFound.test(error.answer)

export const orNull = async <T>(asked: Promise<T>): Promise<T | null> => {
  try {
    return await asked
  } catch (error) {
    if (isNotFound(error)) return null
    throw error
  }
}

export interface Api {
  client: EngineClient
  info(signal: AbortSignal): Promise<EngineInfo>
  image(name: string, signal: AbortSignal): Promise<Image | null>
  containers(wanted: Record<string, readonly string[]>, signal: AbortSignal): Promise<ListedContainer[]>
  networks(label: string, signal: AbortSignal): Promise<Network[]>
  volumes(label: string, signal: AbortSignal): Promise<Volume[]>
  /** By id or name. Null means an exact not-found. */
  container(id: string, signal: AbortSignal): Promise<Container | null>
  network(id: string, signal: AbortSignal): Promise<Network | null>
  volume(name: string, signal: AbortSignal): Promise<Volume | null>
  post<T>(path: string, body: unknown, signal: AbortSignal, query?: Record<string, string | number>): Promise<T>
  /** False if the object did not exist. @throws EngineError */
  delete(path: string, signal: AbortSignal, query?: Record<string, string | boolean>): Promise<boolean>
}

/** The Engine answers a delete only after it has deleted every file of the volume or container. */
export const deleteLimitMs = 600_000

/** @param label `KEY` or `KEY=VALUE`, as in a filter */
const hasLabel = ({ Labels: labels }: Volume, label: string): boolean =>
  Object.entries(labels ?? {}).some(([key, value]) => label === key || label === `${key}=${value}`)

export const apiOf = (client: EngineClient): Api => {
  const get = async <T>(path: string, signal: AbortSignal, query: Record<string, string | boolean> = {}): Promise<T> =>
    (await client.call<T>({ method: 'GET', path, query, signal })).body
  return {
    client,
    info: (signal) => get('/info', signal),
    image: (name, signal) => orNull(get(`/images/${segment(name)}/json`, signal)),
    containers: (wanted, signal) => get('/containers/json', signal, { all: true, filters: filters(wanted) }),
    networks: (label, signal) => get('/networks', signal, { filters: filters({ label: [label] }) }),
    async volumes(label, signal) {
      const { Volumes: volumes } = await get<{ Volumes: Volume[] | null }>('/volumes', signal, { filters: filters({ label: [label] }) })
      // A Swarm manager appends its cluster volumes, whatever the filter.
      return (volumes ?? []).filter((volume) => hasLabel(volume, label))
    },
    container: (id, signal) => orNull(get(`/containers/${segment(id)}/json`, signal)),
    network: (id, signal) => orNull(get(`/networks/${segment(id)}`, signal)),
    volume: (name, signal) => orNull(get(`/volumes/${segment(name)}`, signal)),
    post: async <T>(path: string, body: unknown, signal: AbortSignal, query: Record<string, string | number> = {}) =>
      (await client.call<T>({ method: 'POST', path, query, body, signal })).body,
    delete: async (path, signal, query = {}) => {
      const done = await orNull(client.call({ method: 'DELETE', path, query, signal, limitMs: deleteLimitMs }))
      return done !== null
    },
  }
}

/** Caches one client per address. */
export const createApis = (): ((address: EngineAddress) => Api) => {
  const known = new Map<string, Api>()
  return (address) => {
    const key = JSON.stringify(address)
    const api = known.get(key) ?? apiOf(createEngineClient(address))
    known.set(key, api)
    return api
  }
}
