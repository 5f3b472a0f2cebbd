/** Service fields that need a recent Engine API. An older API drops them without an error. */
import type { ContainerSpec, ServiceSpec } from './types.ts'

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
