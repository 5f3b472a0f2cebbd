/** Reports a box's volumes, networks and namespaces, with the other containers that use them. */
import type { Dependent } from '../contract.ts'
import type { Api, ListedContainer, Network, Volume } from './api.ts'
import { nameOf, volumesOf, type Box, madeWith } from './look.ts'

const volumesIn = ({ volume, guardVolume, dataVolumes }: Box): Volume[] =>
  [volume, guardVolume, ...dataVolumes].filter((one) => one !== null)

const isOn = ({ NetworkSettings: settings }: ListedContainer, { Id, Name }: Network): boolean =>
  Object.entries(settings?.Networks ?? {}).some(([key, { NetworkID }]) => NetworkID === Id || key === Id || key === Name)

const isPart = ({ container, readers, services }: Box, { Id }: ListedContainer): boolean =>
  [container, ...readers, ...services].some((one) => one?.Id === Id)

/** Whether a mode such as `--network` or `--pid` names the other container. */
const joins = ({ HostConfig: modes = {} }: ListedContainer, other: ListedContainer): boolean =>
  Object.values<unknown>(modes).some((mode) => {
    const target = typeof mode === 'string' ? /^container:\/?(.+)/.exec(mode)?.[1] : undefined
    return target !== undefined && (other.Id.startsWith(target) || nameOf(other) === target)
  })

/** @param containers at least those that use a part of the box */
export const dependentsOf = (box: Box, containers: readonly ListedContainer[]): Dependent[] => {
  const usersOf = (uses: (container: ListedContainer) => boolean): string[] => {
    const others = containers.filter((one) => !isPart(box, one) && uses(one))
    return [...new Set(others.map((one) => `container ${nameOf(one)}`))].toSorted()
  }
  const { container } = box
  const guests = container ? usersOf((one) => [container, ...box.services].some((part) => joins(one, part))) : []
  return [
    ...(guests.length > 0 ? [{ kind: 'container', nativeId: box.nativeId, usedBy: guests }] : []),
    ...volumesIn(box).map(({ Name }) => ({ kind: 'volume', nativeId: Name, usedBy: usersOf((one) => volumesOf(one).includes(Name)) })),
    ...box.networks.map((network) => ({ kind: 'network', nativeId: network.Name, usedBy: usersOf((one) => isOn(one, network)) })),
  ]
}

/** Allows for a clock that was set back. */
const clockSlackSeconds = 86_400

/** A listing does not show whose namespaces a container has joined. Boxes join none, and no container can join a newer one. */
const possibleGuests = async (api: Api, { container }: Box, signal: AbortSignal): Promise<ListedContainer[]> => {
  if (container === null) return []
  const all = await api.containers({}, signal)
  const candidates = all.filter((one) => one.Created >= container.Created - clockSlackSeconds && madeWith(one) === null)
  const inspect = async (one: ListedContainer): Promise<ListedContainer[]> => {
    const details = await api.container(one.Id, signal)
    return details ? [{ ...one, HostConfig: details.HostConfig }] : []
  }
  return (await Promise.all(candidates.map(inspect))).flat()
}

export const readDependents = async (api: Api, box: Box, signal: AbortSignal): Promise<Dependent[]> => {
  const users = await Promise.all([
    possibleGuests(api, box, signal),
    ...box.networks.map(({ Id, Name }) => api.containers({ network: [Id, Name] }, signal)),
    ...volumesIn(box).map(({ Name }) => api.containers({ volume: [Name] }, signal)),
  ])
  return dependentsOf(box, users.flat())
}
