/** What depends on the Engine's version: an older one drops recent fields without an error, and a newer one checks addresses strictly. */
import { canonicalAddress, canonicalSubnet } from './addresses.ts'
import { subnetsOf } from './subnets.ts'
import type { ContainerSpec, NetworkSpec, ServiceSpec } from './types.ts'

const fields: readonly { key: string; minor: number; isUsed: (container: ContainerSpec) => boolean }[] = [
  { key: 'healthcheck.start_interval', minor: 44, isUsed: (one) => Boolean(one.Healthcheck?.StartInterval) },
  { key: 'volume.subpath', minor: 45, isUsed: (one) => (one.Mounts ?? []).some((mount) => Boolean(mount.VolumeOptions?.Subpath)) },
  { key: 'oom_score_adj', minor: 46, isUsed: (one) => Boolean(one.OomScoreAdj) },
]

/** One refusal for each field that the API would drop. `version` is such as `1.41`, or null if unknown. */
export const apiRefusals = (services: readonly ServiceSpec[], version: string | null): string[] => {
  const spoken = version === null ? 0 : Number(version.split('.')[1])
  const cause =
    version === null
      ? 'the API version could not be read'
      : `the connection uses ${version}: remove the key, or upgrade Docker Engine and restart Leasehold`
  return services.flatMap(({ Name, TaskTemplate }) =>
    fields
      .filter(({ minor, isUsed }) => spoken < minor && isUsed(TaskTemplate.ContainerSpec))
      .map(({ key, minor }) => `service ${Name}: ${key} needs Docker Engine API 1.${minor}, but ${cause}`),
  )
}

/** The API of Engine 25, which first rejects an IPv4 subnet with host bits. */
const strictSubnetsMinor = 44
/** The API of Engine 26, which cannot start a task whose DNS server is a name. Engine 29 rejects the service. */
const strictDnsMinor = 45

/** One refusal for each address that this Engine rejects in the objects to be written. An unknown version counts as the newest. */
export const addressRefusals = (networks: readonly NetworkSpec[], services: readonly ServiceSpec[], version: string | null): string[] => {
  const spoken = version === null ? Infinity : Number(version.split('.')[1])
  const subnets = (spoken < strictSubnetsMinor ? [] : networks).flatMap((network) =>
    subnetsOf(network)
      .filter((one) => !one.includes(':') && canonicalSubnet(one) !== one)
      .map((one) => `network ${network.Name}: this Docker Engine rejects the subnet ${one}: use ${canonicalSubnet(one)}`),
  )
  const servers = (spoken < strictDnsMinor ? [] : services).flatMap(({ Name, TaskTemplate }) =>
    (TaskTemplate.ContainerSpec.DNSConfig?.Nameservers ?? [])
      .filter((one) => canonicalAddress(one) === null)
      .map((one) => `service ${Name}: this Docker Engine rejects "${one}" under dns: use the server's IP address`),
  )
  return [...subnets, ...servers]
}
