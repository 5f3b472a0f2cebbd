/** Recognizes a renamed release or service. Its volumes get new names, so it starts empty and looks healthy. */
import { nameIn, type LiveObject } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { repositoryOf } from '../image.ts'
import { localDataOf } from '../objects/binding.ts'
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

const withData = ({ release, services }: Stack): Stack => ({
  release,
  services: services.filter((one) => localDataOf(one) !== 'disposable'),
})

/**
 * Why a release that was never deployed would start empty in place of others.
 * @param dropped the application's undeclared releases, with their live services
 */
export const renamedReleaseTexts = (added: Stack, dropped: readonly Stack[]): string[] =>
  dropped.flatMap((one) => {
    const volumes = volumesLeftBehind(withData(one), withData(added)).join(', ')
    if (volumes === '') return []
    return [
      `release ${added.release} would start empty in place of the undeclared release ${one.release}, whose data is in ${volumes}: to keep the data, restore the release's name, or give the new volumes those names with "name:" and add them to the application's allow.volumes`,
    ]
  })

/**
 * Why a service that is renamed together with its volume would start empty.
 * @param dropped the live services that the release no longer declares
 * @param created the release's new volumes
 */
export const renamedServiceTexts = (stack: Stack, dropped: readonly LiveObject[], created: readonly string[]): string[] =>
  dropped.flatMap(({ Spec: service }) =>
    volumesMergedAway(withData({ ...stack, services: [service] }), withData(stack), created).map(
      (volume) =>
        `a service would start empty in place of the undeclared service ${nameIn(service)}, whose data is in ${volume}: to keep the data, set "name: ${volume}" on the new volume`,
    ),
  )
