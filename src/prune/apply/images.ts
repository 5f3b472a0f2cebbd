/** The registry side of one apply: which credentials go with a service, and which digest its tag is pinned to. */
import { isMap, type JsonMap } from '../../model/prune/document.ts'
import { anonymousHeader, type Login, type Logins } from '../../lib/docker/logins.ts'
import { registryOf } from '../../lib/docker/registry.ts'
import { hasSameImage, imageOf, mayKeepCredentials } from '../../model/prune/image.ts'
import type { NamedSpec } from '../../providers/swarm/index.ts'
import type { RecordsContext } from '../records/write.ts'

export interface Images {
  /** Why credentials for these images cannot be read; empty if they can, or if none are configured. */
  problems(images: readonly string[]): Promise<string[]>
  /** The image with its digest. Null if it was not resolved; the reason is added to the warnings. */
  pin(image: string): Promise<string | null>
  /** What to send for a declared service. `live` is the spec being replaced, whose image is kept unless it changes or `refresh` is set. */
  request(declared: NamedSpec, live?: { spec: JsonMap; refresh: boolean }): Promise<{ spec: NamedSpec; registryAuth: string | undefined }>
}

const once = <T>(work: (key: string) => Promise<T>): ((key: string) => Promise<T>) => {
  const known = new Map<string, Promise<T>>()
  return (key) => {
    const result = known.get(key) ?? work(key)
    known.set(key, result)
    return result
  }
}

const withImage = (spec: NamedSpec, image: string): NamedSpec => {
  const { TaskTemplate: task } = spec as JsonMap
  if (!isMap(task) || !isMap(task['ContainerSpec'])) return spec
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task['ContainerSpec'], Image: image } } }
}

/** @param logins undefined: no registry is consulted */
export const createImages = (
  { swarm, signal }: Pick<RecordsContext, 'swarm' | 'signal'>,
  logins: Logins | undefined,
  warnings: string[],
): Images => {
  const none: Login = { kind: 'none' }
  const loginAt = once(async (registry) => (await logins?.(registry, signal)) ?? none)
  const loginFor = async (image: string): Promise<Login> => {
    const registry = registryOf(image)
    return registry === null ? none : loginAt(registry)
  }
  const pin = once(async (image): Promise<string | null> => {
    if (logins === undefined || registryOf(image) === null) return null
    const login = await loginFor(image)
    const { header, secrets } = login.kind === 'found' ? login : { header: undefined, secrets: [] }
    const digest = await swarm.imageDigest(image, { signal, registryAuth: header })
    if (digest.kind === 'present') return image.includes('@') ? image : `${image}@${digest.object}`
    const why = secrets.reduce((text, secret) => text.replaceAll(secret, '***'), digest.error).replaceAll(/\s+/g, ' ')
    warnings.push(`warning: the registry lookup of image ${image} failed, so each node resolves it independently (${why.trim()})`)
    return null
  })
  return {
    pin,
    async problems(images) {
      const problems = new Set<string>()
      for (const image of images) {
        const login = await loginFor(image)
        if (login.kind === 'failed') problems.add(`cannot load the credentials for registry ${registryOf(image)}: ${login.why}`)
      }
      return [...problems]
    },
    async request(declared, live) {
      const wanted = declared as JsonMap
      const image = imageOf(wanted)
      const login = await loginFor(image)
      const keeps = live !== undefined && !live.refresh && hasSameImage(live.spec, wanted)
      const otherwise = live === undefined || mayKeepCredentials(live.spec, wanted) ? undefined : anonymousHeader
      return {
        spec: withImage(declared, keeps ? imageOf(live.spec) : ((await pin(image)) ?? image)),
        registryAuth: login.kind === 'found' ? login.header : otherwise,
      }
    },
  }
}
