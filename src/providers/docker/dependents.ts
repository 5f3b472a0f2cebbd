/** Reports a box's volumes and networks, with the other containers that use them. */
import type { Dependent } from '../contract.ts'
import type { Api, ListedContainer, Network, Volume } from './api.ts'
import { nameOf, volumesOf, type Box } from './look.ts'

const volumesIn = ({ volume, guardVolume }: Box): Volume[] => [volume, guardVolume].filter((one) => one !== null)

const isOn = ({ NetworkSettings: settings }: ListedContainer, { Id, Name }: Network): boolean =>
  Object.entries(settings?.Networks ?? {}).some(([key, { NetworkID }]) => NetworkID === Id || key === Id || key === Name)

/** @param containers at least those that use a part of the box */
export const dependentsOf = (box: Box, containers: readonly ListedContainer[]): Dependent[] => {
  const usersOf = (uses: (container: ListedContainer) => boolean): string[] => {
    const others = containers.filter((one) => one.Id !== box.container?.Id && uses(one))
    return [...new Set(others.map((one) => `container ${nameOf(one)}`))].toSorted()
  }
  return [
    ...volumesIn(box).map(({ Name }) => ({ kind: 'volume', nativeId: Name, usedBy: usersOf((one) => volumesOf(one).includes(Name)) })),
    ...box.networks.map((network) => ({ kind: 'network', nativeId: network.Name, usedBy: usersOf((one) => isOn(one, network)) })),
  ]
}

export const readDependents = async (api: Api, box: Box, signal: AbortSignal): Promise<Dependent[]> => {
  const users = await Promise.all([
    ...box.networks.map(({ Id, Name }) => api.containers({ network: [Id, Name] }, signal)),
    ...volumesIn(box).map(({ Name }) => api.containers({ volume: [Name] }, signal)),
  ])
  return dependentsOf(box, users.flat())
}
