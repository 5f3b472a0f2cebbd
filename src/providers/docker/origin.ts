/** What a box was made from. Every part has it as labels, so it outlives the containers. */
import { sha256 } from '../../lib/sha256.ts'
import type { Image, Labels } from './api.ts'
import type { DockerConfig } from './config.ts'
import { note } from './words.ts'

/**
 * Covers the layers, and the configuration that shapes a container. An id is no substitute: in containerd's image store, a fully cached
 * build changes it. Engines differ in whether they omit an empty field, so each is normalised.
 */
export const imageDigest = ({ RootFS, Config }: Image): string => {
  const { User, WorkingDir, StopSignal, Env, Entrypoint, Cmd, Volumes } = Config ?? {}
  const texts = [User, WorkingDir, StopSignal].map((text) => text ?? '')
  const lists = [RootFS?.Layers, Env, Entrypoint, Cmd, Object.keys(Volumes ?? {}).toSorted()].map((list) => list ?? [])
  return sha256(JSON.stringify([texts, lists])).slice(0, 32)
}

/** Stands for the box among its services, none of which can have this name. */
export const ownImage = 'localhost'

/** By the service's name, or `ownImage`. Empty for a box of version 0.5 or older. */
export const digestsIn = (label: string | undefined): Map<string, string> =>
  new Map(Array.from((label ?? '').matchAll(/([a-z\d-]+)=([\da-f]+)/g), ([, name = '', digest = '']) => [name, digest]))

/** The labels for a new container of an existing box. Later runs compare its own image, which a repair may have changed. */
export const withOwnImage = (labels: Labels, image: Image): Labels => {
  const digests = digestsIn(labels[note.images]).set(ownImage, imageDigest(image))
  return { ...labels, [note.images]: Array.from(digests, (entry) => entry.join('=')).join(',') }
}

export const isolationOf = ({ network, root, runtime = 'default' }: DockerConfig): string =>
  `network=${network},root=${root},runtime=${runtime}`

export interface Origin {
  config: DockerConfig
  image: Image
  services?: readonly { name: string; image: Image }[]
}

export const originLabels = ({ config, image, services = [] }: Origin, mode: 'direct' | 'brokered'): Labels => ({
  [note.images]: [{ name: ownImage, image }, ...services].map((one) => `${one.name}=${imageDigest(one.image)}`).join(','),
  ...(mode === 'direct' && { [note.isolation]: isolationOf(config) }),
})

/** Only a direct box that has recorded its origin can get new containers. */
export const canGetContainers = (facts: Readonly<Record<string, string>>): boolean => facts['isolation'] !== undefined
