/** Recognizes a renamed release, so that prune keeps the volumes that it left behind. Its successor starts empty and looks healthy. */
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { repositoryOf } from '../image.ts'
import { volumeMountsOf } from '../objects/volume-mounts.ts'

interface Stack {
  release: string
  services: readonly JsonMap[]
}

const volumesOf = ({ release, services }: Stack) =>
  services.flatMap((service) =>
    volumeMountsOf(service).map(({ name, path }) => {
      const key = name.startsWith(`${release}_`) ? name.slice(release.length + 1) : null
      return { name, key, path, repository: repositoryOf(service) }
    }),
  )

/**
 * The dropped release's volumes that have a counterpart in the added one, with the same key and image repository. Records do not have the
 * key of a volume with an explicit name, so its mount path is compared instead.
 */
export const volumesLeftBehind = (dropped: Stack, added: Stack): string[] => {
  const fresh = volumesOf(added)
  const left = volumesOf(dropped).filter(({ name }) => fresh.every((one) => one.name !== name))
  const matched = left.filter(({ key, path, repository }) =>
    fresh.some((one) => one.repository === repository && (key === null || one.key === null ? one.path === path : one.key === key)),
  )
  return [...new Set(matched.map(({ name }) => name))]
}

/**
 * The dropped release's volumes that have a counterpart among the new volumes of an existing release. Its keys may be taken there, so the
 * mount path is enough.
 */
export const volumesMergedAway = (dropped: Stack, receiver: Stack, created: readonly string[]): string[] => {
  const all = volumesOf(receiver)
  const fresh = all.filter(({ name }) => created.includes(name))
  const matched = volumesOf(dropped).filter(
    ({ name, key, path, repository }) =>
      all.every((one) => one.name !== name) &&
      fresh.some((one) => one.repository === repository && (one.path === path || (key !== null && one.key === key))),
  )
  return [...new Set(matched.map(({ name }) => name))]
}
