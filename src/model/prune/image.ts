/** Image references, read as the Docker Engine reads them. */
import { labelOf } from './diff/observed.ts'
import { valueAt, type JsonMap } from './document.ts'
import { imageLabel } from './swarm/stamp.ts'

export const dockerHub = 'docker.io'

/** Docker Hub has two names. */
export const registryName = (host: string): string => (host === 'index.docker.io' ? dockerHub : host)

const host = /^(?:[a-zA-Z0-9][a-zA-Z0-9.-]*|\[[a-fA-F0-9:]+\])(?::\d+)?$/
const repository = /^[a-z0-9][a-z0-9._-]*(?:\/[a-z0-9][a-z0-9._-]*)*(?::\w[\w.-]*)?(?:@[a-z0-9]+:[a-fA-F0-9]+)?$/

/** The registry that the Engine pulls this image from. Null for a malformed reference or an image id, which get no credentials. */
export const registryOf = (image: string): string | null => {
  if (/^(?:sha256:)?[a-f0-9]{64}$/.test(image)) return null
  const [first = '', ...rest] = image.split('/')
  const hasHost = rest.length > 0 && (/[.:A-Z]/.test(first) || first === 'localhost')
  if (!hasHost) return repository.test(image) ? dockerHub : null
  return host.test(first) && repository.test(rest.join('/')) ? registryName(first) : null
}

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
