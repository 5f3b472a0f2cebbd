/** Finds an image on an Engine. In containerd's image store one name has several platforms, and a plain inspect shows only one. */
import { segment } from '../../lib/docker/client.ts'
import { isStatus } from '../../lib/docker/errors.ts'
import { fullImageName } from '../../lib/docker/registry.ts'
import type { Api, Image } from './api.ts'

const architectureAliases: Record<string, string> = { x86_64: 'amd64', 'x86-64': 'amd64', aarch64: 'arm64', i386: '386' }

/** As for Docker, `arm64` means `linux/arm64`, and `linux` the Engine's architecture. */
const parsePlatform = (text: string): Record<'os' | 'architecture' | 'variant', string | undefined> => {
  const parts = text.toLowerCase().split('/')
  const [os, architecture, variant] = parts.length === 1 && parts[0] !== 'linux' ? ['linux', ...parts] : parts
  return { os, architecture: architectureAliases[architecture ?? ''] ?? architecture, variant }
}

/** Before API 1.49 only a create looks up a platform. It does so before it rejects this name, so nothing is created. */
const hasPlatform = async (api: Api, image: Image, platform: string, signal: AbortSignal): Promise<boolean> => {
  try {
    await api.post('/containers/create', { Image: image.Id, Cmd: ['true'] }, signal, { name: '?', platform })
  } catch (error) {
    if (isStatus(error, 404)) return false
    if (!isStatus(error, 400)) throw error
  }
  return true
}

const findByName = async (api: Api, name: string, platform: string | undefined, signal: AbortSignal): Promise<Image | null> => {
  const image = await api.image(name, signal)
  if (image === null || platform === undefined) return image
  const wanted = parsePlatform(platform)
  const { architecture = image.Architecture, variant = image.Variant } = wanted
  if (architecture === image.Architecture && variant === (image.Variant || variant)) return image
  if (await api.client.isPodman(signal)) return null
  try {
    const query = { platform: JSON.stringify(wanted) }
    const { body } = await api.client.call<Image>({ method: 'GET', version: '1.49', path: `/images/${segment(name)}/json`, query, signal })
    // A create does not accept the id of a single platform.
    return { ...body, Id: image.Id }
  } catch (error) {
    if (isStatus(error, 404)) return null
    if (!isStatus(error, 400)) throw error
    return (await hasPlatform(api, image, platform, signal)) ? image : null
  }
}

/** Null if the Engine lacks the image, or has it only for other platforms. */
export const findImage = async (api: Api, name: string, platform: string | undefined, signal: AbortSignal): Promise<Image | null> => {
  const image = await findByName(api, name, platform, signal)
  const fullName = fullImageName(name)
  // After Resource Saver has paused it, Docker Desktop can deny an image under its short name.
  return image === null && fullName !== name ? findByName(api, fullName, platform, signal) : image
}
