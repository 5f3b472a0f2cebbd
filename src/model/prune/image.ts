/** Image references, read as the Docker Engine reads them. */
import { registryOf } from '../../lib/docker/registry.ts'
import { labelOf } from './diff/observed.ts'
import { valueAt, type JsonMap } from './document.ts'
import { imageLabel } from './swarm/stamp.ts'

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

/** The service's image without its tag, its digest and Docker Hub's optional prefixes. */
export const repositoryOf = (service: JsonMap): string => {
  const image = imageOf(service)
  const name = image.replace(/@.*$/, '').replace(/:[^:/]*$/, '')
  return registryOf(image) === 'docker.io' ? name.replace(/^(?:(?:index\.)?docker\.io\/)?(?:library\/)?/, '') : name
}
