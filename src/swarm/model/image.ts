/** Image references, read as the Docker Engine reads them. */
import { registryOf } from '../../lib/docker/registry.ts'
import { labelOf, type LiveObject, type LiveTask } from './diff/observed.ts'
import { valueAt, type JsonMap } from '../../lib/yaml/document.ts'
import { isUp } from './health.ts'
import { isAtZero } from './role.ts'
import { imageLabel } from './objects/stamp.ts'

export const imageOf = (service: JsonMap): string => {
  const image = valueAt(service, ['TaskTemplate', 'ContainerSpec', 'Image'])
  return typeof image === 'string' ? image : ''
}

/** Whether the live service has the declared image, pinned to a digest or not. The label records how the image was declared. */
export const hasSameImage = (live: JsonMap, declared: JsonMap): boolean =>
  labelOf(live, imageLabel) === labelOf(declared, imageLabel) &&
  (imageOf(live) === imageOf(declared) || imageOf(live).startsWith(`${imageOf(declared)}@sha256:`))

/**
 * An update without credentials makes the Engine reuse the service's stored ones, whatever registry the new image is on.
 * They must therefore be overwritten when the registry changes.
 */
export const mayKeepCredentials = (live: JsonMap, declared: JsonMap): boolean => {
  const registry = registryOf(imageOf(declared))
  return registry !== null && registry === registryOf(imageOf(live))
}

/** The declared image as the service had it before: with the digest in its previous spec, or as one of its tasks ran it. */
export const earlierImage = (declared: JsonMap, { ID, PreviousSpec }: LiveObject, tasks: readonly LiveTask[]): string | undefined => {
  const image = imageOf(declared)
  const ran = tasks.filter(({ serviceId, containerId }) => serviceId === ID && containerId !== undefined)
  const previous = [imageOf(PreviousSpec ?? {})].filter((one) => one.includes('@'))
  const earlier = [...previous, ...ran.toSorted((a, b) => b.createdMs - a.createdMs).map(({ spec }) => imageOf({ TaskTemplate: spec }))]
  return earlier.find((one) => one === image || one.startsWith(`${image}@sha256:`))
}

/**
 * Whether replacing the live service would stop it if the declared image cannot be looked up. Its digest shows that lookups at that registry
 * work, so the image is not one that was built on the nodes.
 */
export const needsLookup = (declared: JsonMap, live: LiveObject, tasks: readonly LiveTask[]): boolean =>
  imageOf(live.Spec).includes('@') &&
  mayKeepCredentials(live.Spec, declared) &&
  !isAtZero(declared) &&
  tasks.some((one) => one.serviceId === live.ID && isUp(one))

/** The service's image without its tag, its digest and Docker Hub's optional prefixes. */
export const repositoryOf = (service: JsonMap): string => {
  const image = imageOf(service)
  const name = image.replace(/@.*$/, '').replace(/:[^:/]*$/, '')
  return registryOf(image) === 'docker.io' ? name.replace(/^(?:(?:index\.)?docker\.io\/)?(?:library\/)?/, '') : name
}
