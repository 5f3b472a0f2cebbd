/** Which registry an image reference names, as the Docker Engine reads it. */

const dockerHub = 'docker.io'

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
