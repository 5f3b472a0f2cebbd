/** The registry side of one apply: which credentials go with a service, and the digest and platforms of its image. */
import { isMap, type JsonMap } from '../../lib/yaml/document.ts'
import { anonymousHeader, type Login, type Logins } from '../../lib/docker/logins.ts'
import { registryOf } from '../../lib/docker/registry.ts'
import { hasSameImage, imageOf, mayKeepCredentials } from '../model/image.ts'
import { asWritten } from '../model/objects/binding.ts'
import { constraintsKey } from '../model/objects/constraints.ts'
import { admitsPlatforms, platformsOf, swarmPlatforms, withPlatforms, type Platform } from '../model/objects/platforms.ts'
import type { NamedSpec } from '../docker/index.ts'
import type { RecordsContext } from '../records/write.ts'
import { nodesOn } from '../volumes/nodes.ts'

export interface PinnedImage {
  /** With its digest. */
  image: string
  platforms: Platform[]
}

interface Replaced {
  spec: JsonMap
  refresh: boolean
  /** The declared image as the service had it before. It is used if the lookup fails. */
  earlier: string | undefined
}

export interface Images {
  /** Why credentials for these images cannot be read; empty if they can, or if none are configured. */
  problems(images: readonly string[]): Promise<string[]>
  /** The image with its digest. Null if it was not resolved; the reason is added to the warnings. */
  pin(image: string): Promise<string | null>
  /** Why the image cannot be looked up; null if it can, or if no registry is consulted. */
  failure(image: string): Promise<string | null>
  /** Whether a lookup finds the image in its registry. */
  exists(image: string): Promise<boolean>
  /**
   * What to send for a declared service that gets the binding `node`. `live` is the spec being replaced, whose image is kept unless it
   * changes or `refresh` is set.
   * @throws if the nodes cannot be listed for the image's platforms
   */
  request(declared: NamedSpec, node: string | undefined, live?: Replaced): Promise<{ spec: NamedSpec; registryAuth: string | undefined }>
}

const once = <T>(work: (key: string) => Promise<T>): ((key: string) => Promise<T>) => {
  const known = new Map<string, Promise<T>>()
  return (key) => {
    const result = known.get(key) ?? work(key)
    known.set(key, result)
    return result
  }
}

const loginText = (image: string, { why }: { why: string }): string =>
  `cannot load the credentials for registry ${registryOf(image)}: ${why}`

const withImage = (spec: NamedSpec, image: string): NamedSpec => {
  const { TaskTemplate: task } = spec as JsonMap
  if (!isMap(task) || !isMap(task['ContainerSpec'])) return spec
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task['ContainerSpec'], Image: image } } }
}

/**
 * @param logins undefined: no registry is consulted
 * @param pinned the images that this sync has already resolved, each with its digest. Later results are added
 */
export const createImages = (
  { swarm, signal }: Pick<RecordsContext, 'swarm' | 'signal'>,
  logins: Logins | undefined,
  warnings: string[],
  pinned = new Map<string, PinnedImage>(),
): Images => {
  const none: Login = { kind: 'none' }
  const loginAt = once(async (registry) => (await logins?.(registry, signal)) ?? none)
  const loginFor = async (image: string): Promise<Login> => {
    const registry = registryOf(image)
    return registry === null ? none : loginAt(registry)
  }
  const failure = once(async (image): Promise<string | null> => {
    if (pinned.has(image) || logins === undefined || registryOf(image) === null) return null
    const login = await loginFor(image)
    if (login.kind === 'failed') return loginText(image, login)
    const { header, secrets } = login.kind === 'found' ? login : { header: undefined, secrets: [] }
    const digest = await swarm.imageDigest(image, { signal, registryAuth: header })
    if (digest.kind !== 'present')
      return secrets
        .reduce((text, secret) => text.replaceAll(secret, '***'), digest.error)
        .replaceAll(/\s+/g, ' ')
        .trim()
    const platforms = swarmPlatforms(digest.object.platforms)
    pinned.set(image, { image: image.includes('@') ? image : `${image}@${digest.object.digest}`, platforms })
    return null
  })
  const pin = once(async (image): Promise<string | null> => {
    const why = await failure(image)
    if (why !== null)
      warnings.push(`warning: the registry lookup of image ${image} failed, so each node resolves it independently (${why})`)
    return pinned.get(image)?.image ?? null
  })
  const resolve = async (image: string, earlier: string | undefined): Promise<string> =>
    earlier !== undefined && (await failure(image)) !== null ? earlier : ((await pin(image)) ?? image)
  let listing: ReturnType<typeof nodesOn> | undefined
  /** @param written the declared service with its binding */
  const platformsFor = async (written: JsonMap, image: string, live: JsonMap | undefined): Promise<Platform[]> => {
    const isKept = live !== undefined && imageOf(live) === image
    const platforms = isKept ? platformsOf(live) : (pinned.get(imageOf(written))?.platforms ?? [])
    if (platforms.length === 0 || (isKept && constraintsKey(live) === constraintsKey(written))) return platforms
    listing ??= nodesOn({ swarm, signal })
    const nodes = await listing
    if (!nodes.read)
      throw new Error(`the platforms of image ${image} cannot be checked, because the nodes could not be listed: ${nodes.why}`)
    return admitsPlatforms(written, platforms, nodes.value) ? platforms : []
  }
  return {
    pin,
    failure,
    exists: async (image) => (await failure(image)) === null && pinned.has(image),
    async problems(images) {
      const problems = new Set<string>()
      for (const image of images) {
        const login = await loginFor(image)
        if (login.kind === 'failed') problems.add(loginText(image, login))
      }
      return [...problems]
    },
    async request(declared, node, live) {
      const wanted = declared as JsonMap
      const image = imageOf(wanted)
      const login = await loginFor(image)
      const keeps = live !== undefined && !live.refresh && hasSameImage(live.spec, wanted)
      const otherwise = live === undefined || mayKeepCredentials(live.spec, wanted) ? undefined : anonymousHeader
      const sent = keeps ? imageOf(live.spec) : await resolve(image, live?.earlier)
      const platforms = await platformsFor(asWritten(wanted, wanted, node), sent, live?.spec)
      return {
        spec: withImage(withPlatforms(wanted, platforms) as NamedSpec, sent),
        registryAuth: login.kind === 'found' ? login.header : otherwise,
      }
    },
  }
}
