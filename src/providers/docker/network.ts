/**
 * Creates a box's network. A default Engine has only about 30 ranges, so all but the first few boxes share one. The Engine chose that
 * range, so it overlaps no route of its host, and gives it to no other network while a part of it is in use.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { isStatus } from '../../lib/docker/errors.ts'
import { freeSubnet } from '../../model/provision/subnets.ts'
import type { Api, Labels, Network } from './api.ts'
import { note, tag } from './words.ts'

export interface NetworkSpec {
  Name: string
  Internal: boolean
  Labels: Labels
}

const mostWholeRanges = 4
const mostTries = 8

const subnetOf = (network: Network | undefined): string => network?.IPAM?.Config?.[0]?.Subnet ?? ''

/** The Engine has no code for these, and their status differs between versions. */
export const lacksAddresses = (error: unknown): boolean =>
  isStatus(error, 400, 403, 404, 500, 503) && /address pool|overlap|already used on the host|free subnet/i.test(error.answer)

/** Only a box with the isolation label can be repaired, so the advice spares the networks of all other boxes. */
export const addressAdvice =
  'the Docker Engine has run out of network addresses. ' +
  `Free the networks of stopped direct boxes with "docker network prune --filter label=${note.isolation}": each box keeps its data, and gets a new network at its next start. ` +
  `Remove other programs' unused networks with "docker network prune --filter 'label!=${tag.ref}'", or configure smaller subnets with "default-address-pools" in daemon.json`

const create = async (api: Api, spec: NetworkSpec, step: () => AbortSignal, onCreated: (id: string) => void): Promise<string> => {
  const post = async (more: object): Promise<string> => {
    // Without the check, an Engine before API 1.44 accepts a duplicate name.
    const { Id: id } = await api.post<{ Id: string }>(
      '/networks/create',
      { ...spec, CheckDuplicate: true, Driver: 'bridge', ...more },
      step(),
    )
    onCreated(id)
    return id
  }
  const postInRange = (networks: readonly Network[], spare?: string): Promise<string> | null => {
    const used = new Set(networks.map(subnetOf))
    const ranges = new Set(networks.flatMap((one) => one.Labels?.[note.range] ?? []).toSorted())
    for (const range of spare === undefined ? ranges : ranges.add(spare)) {
      const subnet = freeSubnet(range, used, Math.random())
      if (subnet !== null) return post({ IPAM: { Config: [{ Subnet: subnet }] }, Labels: { ...spec.Labels, [note.range]: range } })
    }
    return null
  }
  const tryOnce = async (): Promise<string> => {
    const shared = postInRange(await api.networks(tag.ref, step()))
    if (shared) return shared
    const id = await post({})
    // Read again, because other processes may be creating boxes too.
    const networks = await api.networks(tag.ref, step())
    const range = subnetOf(networks.find((one) => one.Id === id))
    if (networks.length <= mostWholeRanges || freeSubnet(range, new Set(), 0) === null) return id
    await api.delete(`/networks/${id}`, step())
    return postInRange(networks, range) ?? post({})
  }
  for (let tries = 1; ; tries += 1) {
    try {
      return await tryOnce()
    } catch (error) {
      if (tries === mostTries || !lacksAddresses(error)) throw error
      await sleep(50 * tries)
    }
  }
}

const turns = new WeakMap<Api, Promise<unknown>>()

/** The creates of one process take turns, or they would all ask for a whole range. @param onCreated for a rollback */
export const createNetwork: typeof create = (api, ...rest) => {
  const creating = Promise.allSettled([turns.get(api)]).then(() => create(api, ...rest))
  turns.set(api, creating)
  return creating
}
