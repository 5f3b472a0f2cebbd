/** Reads of one object, of an attempt's group, and of the whole namespace. */
import { eachBounded } from '../../lib/bounded.ts'
import type { ScopeId } from '../../model/ids.ts'
import { CloudError, hasCode, listingFailure } from '../cloud/errors.ts'
import { allPages, listCell, listUnreferenced, pagesOf } from '../cloud/pages.ts'
import { ownerTag, productLabel } from '../cloud/tags.ts'
import type * as Contract from '../contract.ts'
import { claimReader, type ClaimReader } from './claims.ts'
import type { Cluster } from './client.ts'
import { location, type KubernetesConfig } from './config.ts'
import { companionsOf, container, describe, kinds, nameOf, parseName, type Kind, type KubeObject, type KubeList } from './resources.ts'
import { boxState, readinessOf, type PodEvent, type Readiness } from './status.ts'

const pageSize = 250

export const getObject = (cluster: Cluster, kind: Kind, name: string): Promise<KubeObject | null> =>
  cluster.lookUp({ verb: 'get', resource: `${kind}s`, name })

export type Exact = { is: 'present'; kind: Kind; object: KubeObject } | { is: 'absent' } | { is: 'replaced'; why: string }

export const readExact = async (cluster: Cluster, identity: Contract.ResourceIdentity): Promise<Exact> => {
  const { scope, nativeId, immutableId } = identity
  const kind = kinds.find((one) => one === identity.kind)
  if (!kind || identity.location !== location || !parseName(kind, nativeId))
    throw new Error(`${nativeId} in ${identity.location} is not the name of a Leasehold ${identity.kind}`)
  const object = await getObject(cluster, kind, nativeId)
  const uid = object?.metadata.uid
  // A matching UID shows by itself that the right cluster answered.
  if (uid !== immutableId || cluster.lastScope() !== scope) await cluster.confirm(scope)
  if (!object) return { is: 'absent' }
  if (uid === immutableId) return { is: 'present', kind, object }
  return { is: 'replaced', why: `${kind} ${nativeId} has UID ${uid}, not ${immutableId}` }
}

/** The context, the server and the kubeconfig's path only help the CLI to choose among its own credentials. */
const addressOf = async (cluster: Cluster, config: KubernetesConfig, scope: string, pod: KubeObject): Promise<Contract.ExecAddress> => {
  const { namespace, server, context } = await cluster.credentials()
  const { kubeconfig } = config
  const hints = { server, ...(context === null ? {} : { context }), ...(kubeconfig === null ? {} : { kubeconfig }) }
  const folder = pod.spec?.containers?.find(({ name }) => name === container)?.workingDir ?? config.folder
  return { target: { scope, namespace, pod: pod.metadata.name, uid: pod.metadata.uid, ...hints }, folder }
}

/** Oldest first. */
const listEvents = async (cluster: Cluster, uid: string): Promise<PodEvent[]> => {
  const query = { fieldSelector: `involvedObject.uid=${uid}` }
  const { items } = await cluster.send<{ items: PodEvent[] | null }>({ verb: 'list', resource: 'events', query })
  const secondOf = (event: PodEvent): string => (event.lastTimestamp ?? event.eventTime ?? '').slice(0, 19)
  return (items ?? []).toSorted((a, b) => secondOf(a).localeCompare(secondOf(b)))
}

/** A pod normally starts within this time, so there is nothing to explain yet. */
const quietMs = 5000

/** Events only add detail, so a Role without them still works. */
const readReadiness = async (cluster: Cluster, pod: KubeObject): Promise<Readiness> => {
  const plain = readinessOf(pod)
  if (plain.readiness !== 'starting' || cluster.serverTime() - Date.parse(pod.metadata.creationTimestamp ?? '') < quietMs) return plain
  const state = boxState(pod).waiting?.reason ?? pod.status?.phase ?? 'Pending'
  try {
    return { readinessReason: state, ...readinessOf(pod, await listEvents(cluster, pod.metadata.uid)) }
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    return { readinessReason: `${state}; its events cannot be read (${error.message})`, ...plain }
  }
}

export const readResource = async (
  cluster: Cluster,
  config: KubernetesConfig,
  identity: Contract.ResourceIdentity,
  { skipsDependents }: Contract.CallContext,
): Promise<Contract.ReadOutcome> => {
  const exact = await readExact(cluster, identity)
  if (exact.is === 'replaced') return { kind: 'replaced', why: exact.why, isOriginalGone: true }
  if (exact.is === 'absent')
    return { kind: 'absent', proof: `${identity.kind} ${identity.nativeId} was not found, and its namespace exists`, contradictions: [] }
  const { kind, object } = exact
  const boot = kind === 'pod' ? await readReadiness(cluster, object) : {}
  const address = boot.readiness === 'ready' ? { address: await addressOf(cluster, config, identity.scope, object) } : {}
  const claims = skipsDependents ? {} : await claimReader(cluster)(object)
  return { kind: 'present', found: { ...describe(identity.scope, kind, object), ...boot, ...address, ...claims }, contradictions: [] }
}

export const listPage = (cluster: Cluster, kind: Kind, query: Record<string, string>): Promise<KubeList> =>
  cluster.send({ verb: 'list', resource: `${kind}s`, query })

/** If its continue token expires, the listing starts again once, and pages may repeat. It ends only if the namespace is still the same. */
async function* labelled(
  cluster: Cluster,
  kind: Kind,
  labelSelector: string,
  claimsOf?: ClaimReader,
): AsyncGenerator<Contract.ListedResource[]> {
  const scope = await cluster.identify()
  const pages = (): AsyncGenerator<Contract.ListedResource[]> =>
    pagesOf(async (token) => {
      const { items, metadata } = await listPage(cluster, kind, { labelSelector, limit: String(pageSize), continue: token ?? '' })
      const described = await eachBounded(items ?? [], 8, async (object) => ({
        ...describe(scope, kind, object),
        ...(await claimsOf?.(object)),
      }))
      return { items: described, next: metadata.continue }
    })
  try {
    yield* pages()
  } catch (error) {
    if (!hasCode(error, /^Expired$/)) throw error
    yield* pages()
  }
  await cluster.confirm(scope)
}

/** The pods with the ref's label, and the attempt's pod by its name, which survives the loss of its labels. */
export const findPods = async (cluster: Cluster, ref: string, attemptToken: string | undefined): Promise<Contract.FoundResource[]> => {
  const own = attemptToken === undefined ? null : await getObject(cluster, 'pod', nameOf('pod', ref, attemptToken))
  const found = await allPages(labelled(cluster, 'pod', `${ownerTag.ref}=${ref}`))
  if (own) found.unshift(describe(cluster.lastScope() as ScopeId, 'pod', own))
  return [...new Map(found.map((one) => [one.resource.immutableId, one])).values()]
}

/** The members are the objects with the attempt's names. Only the kinds that the attempt could have created are read. */
export const inspectGroup = async (
  cluster: Cluster,
  config: KubernetesConfig,
  { ref, attemptToken, known, recordedKinds = companionsOf(config) }: Contract.InspectRequest,
): Promise<Contract.FoundResource[]> => {
  const wanted = kinds.filter((kind) => kind === 'pod' || recordedKinds.includes(kind) || known.some((one) => one.kind === kind))
  const read = await Promise.all(
    wanted.map(async (kind) => ({ kind, object: await getObject(cluster, kind, nameOf(kind, ref, attemptToken)) })),
  )
  const scope = known[0]?.scope ?? (await cluster.identify())
  if (known.length > 0) await cluster.confirm(scope)
  const members = read.flatMap(({ kind, object }) => (object ? [{ kind, object }] : []))
  const dependentsOf = ({ metadata: { uid } }: KubeObject): string[] =>
    members.flatMap(({ object: { metadata } }) => (metadata.ownerReferences?.some((owner) => owner.uid === uid) ? [metadata.name] : []))
  const claimsOf = claimReader(cluster)
  return Promise.all(
    members.map(async ({ kind, object }) => ({
      ...describe(scope, kind, object),
      takesAlong: dependentsOf(object),
      ...(await claimsOf(object)),
    })),
  )
}

export async function* listNamespace(cluster: Cluster, { skipsDependents }: Contract.CallContext): AsyncGenerator<Contract.ListingItem> {
  const claimsOf = skipsDependents ? undefined : claimReader(cluster)
  for (const kind of kinds) yield* listCell({ location, kind }, labelled(cluster, kind, ownerTag.ref, claimsOf), listingFailure)
  yield await listUnreferenced(() => allPages(labelled(cluster, 'pod', `${productLabel},!${ownerTag.ref}`)))
}
