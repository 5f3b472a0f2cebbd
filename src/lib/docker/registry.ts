/** Which registry an image reference names, as the Docker Engine reads it. */

const dockerHub = 'docker.io'

/** Docker Hub has two names. */
export const registryName = (host: string): string => (host === 'index.docker.io' ? dockerHub : host)

const host = /^(?:[a-zA-Z0-9][a-zA-Z0-9.-]*|\[[a-fA-F0-9:]+\])(?::\d+)?$/
const repository = /^[a-z0-9][a-z0-9._-]*(?:\/[a-z0-9][a-z0-9._-]*)*(?::\w[\w.-]*)?(?:@[a-z0-9]+:[a-fA-F0-9]+)?$/

const hasHost = (image: string): boolean => /^(?:[^/]*[.:A-Z][^/]*|localhost)\//.test(image)

/** The registry that the Engine pulls this image from. Null for a malformed reference or an image id, which get no credentials. */
export const registryOf = (image: string): string | null => {
  if (/^(?:sha256:)?[a-f0-9]{64}$/.test(image)) return null
  const [first = '', ...rest] = image.split('/')
  if (!hasHost(image)) return repository.test(image) ? dockerHub : null
  return host.test(first) && repository.test(rest.join('/')) ? registryName(first) : null
}

/** The reference with Docker Hub's host and namespace, if it omits them. */
export const fullImageName = (image: string): string => {
  if (hasHost(image) || registryOf(image) === null) return image
  return `${dockerHub}/${image.includes('/') ? '' : 'library/'}${image}`
}
