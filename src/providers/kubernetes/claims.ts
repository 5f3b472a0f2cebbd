/** Reports the claims of a pod's ephemeral volumes, which Kubernetes deletes with the pod. Other pods cost no request. */
import { isFailure } from '../cloud/errors.ts'
import { allPages, pagesOf } from '../cloud/pages.ts'
import type { Tags } from '../cloud/tags.ts'
import type { Dependent, FoundResource } from '../contract.ts'
import type { Cluster } from './client.ts'
import type { KubeList, KubeObject, Volume } from './resources.ts'

export const claimsResource = 'persistentvolumeclaims'

export const ephemeralVolumes = (pod: Pick<KubeObject, 'spec'> | null): Volume[] =>
  [pod?.spec?.volumes ?? []].flat().filter((volume) => volume?.ephemeral)

const addedTo = (template: Tags = {}, current: Tags = {}): Tags =>
  Object.fromEntries(Object.entries(current).filter(([key, value]) => template[key] !== value))

const unfinishedPods = (cluster: Cluster): Promise<KubeObject[]> =>
  allPages(
    pagesOf(async (token) => {
      const query = { fieldSelector: 'status.phase!=Succeeded,status.phase!=Failed', limit: '250', continue: token ?? '' }
      const { items, metadata } = await cluster.send<KubeList>({ verb: 'list', resource: 'pods', query })
      return { items: items ?? [], next: metadata.continue }
    }),
  )

export type ClaimReader = (pod: KubeObject) => Promise<Pick<FoundResource, 'dependents' | 'unchecked'>>

/** One reader lists the namespace's pods at most once. */
export const claimReader = (cluster: Cluster): ClaimReader => {
  let pods: Promise<KubeObject[]> | undefined
  const read = async ({ metadata: pod }: KubeObject, volume: Volume): Promise<Dependent[] | 'denied'> => {
    const name = `${pod.name}-${volume.name}`
    const claim = await cluster.lookUp<KubeObject>({ verb: 'get', resource: claimsResource, name }).catch((error: unknown) => {
      if (isFailure(error, 'denied')) return 'denied' as const
      throw error
    })
    if (claim === 'denied') return claim
    if (!claim?.metadata.ownerReferences?.some(({ uid }) => uid === pod.uid)) return []
    pods ??= unfinishedPods(cluster)
    const users = (await pods).filter(({ spec }) => spec?.volumes?.some((one) => one.persistentVolumeClaim?.claimName === name))
    const template = volume.ephemeral?.volumeClaimTemplate?.metadata
    const labels = addedTo(template?.labels, claim.metadata.labels)
    const annotations = addedTo(template?.annotations, claim.metadata.annotations)
    return [{ kind: 'claim', nativeId: name, labels, annotations, usedBy: users.map(({ metadata }) => `pod ${metadata.name}`) }]
  }
  return async (pod) => {
    const volumes = pod.metadata.deletionTimestamp ? [] : ephemeralVolumes(pod)
    const claims = await Promise.all(volumes.map((volume) => read(pod, volume)))
    const dependents = claims.filter((one) => one !== 'denied').flat()
    // A pod must still be deleted if the Role lacks this permission.
    const unchecked = `the claims of ${pod.metadata.name} were not checked for keep labels: grant "get ${claimsResource}"`
    return claims.includes('denied') ? { dependents, unchecked } : { dependents }
  }
}
