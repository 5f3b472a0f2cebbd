/** The members of a lease: their names, and what each object means to the engine. */
import { sha256 } from '../../lib/sha256.ts'
import { isDirect } from '../../model/direct/labels.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { Topology } from '../../model/removal/topology.ts'
import { failedReadiness } from '../cloud/errors.ts'
import { backstopOf } from '../cloud/guest-tags.ts'
import { labelsOf, ownershipOf, type Tags } from '../cloud/tags.ts'
import type { FoundResource, ListedResource } from '../contract.ts'
import { location, type KubernetesConfig } from './config.ts'

export const kinds = ['pod', 'service', 'secret'] as const
export type Kind = (typeof kinds)[number]

export const topology: Topology = {
  order: kinds,
  companions: [],
  maybeUnlisted: ['service', 'secret'],
  edges: [
    ['service', 'pod'],
    ['secret', 'pod'],
  ],
}

export const companionsOf = ({ ports, registryAuthFile }: KubernetesConfig): Kind[] => [
  ...(ports.length > 0 ? (['service'] as const) : []),
  ...(registryAuthFile === null ? [] : (['secret'] as const)),
]

export const container = 'box'
export const nameAnnotation = 'leasehold_name'

const suffixes: Record<Kind, string> = { pod: '', service: '-service', secret: '-registry' }

/** An object cannot be renamed, so its name is evidence of the attempt token. The longest has 57 characters; a service may have 63. */
export const nameOf = (kind: Kind, ref: string, attemptToken: string): string => `lh-${ref}-${attemptToken}${suffixes[kind]}`

export const parseName = (kind: Kind, name: string): { pod: string; token: string } | null => {
  const [, pod, token, suffix] = /^(lh-[a-z\d]+-([a-z\d]+))(-[a-z]+|)$/.exec(name) ?? []
  return pod && token && suffix === suffixes[kind] ? { pod, token } : null
}

interface Reason {
  reason?: string
  message?: string
}

/** The fields that Leasehold reads, of all kinds. */
export interface KubeObject {
  metadata: {
    name: string
    uid: string
    resourceVersion: string
    creationTimestamp?: string
    /** The end of the grace period. */
    deletionTimestamp?: string
    labels?: Tags
    annotations?: Tags
    finalizers?: string[]
    ownerReferences?: { kind: string; name: string; uid: string }[]
  }
  spec?: { nodeName?: string; containers?: { name: string; workingDir?: string }[] }
  status?: Reason & {
    phase?: string
    conditions?: (Reason & { type: string; status: string })[]
    containerStatuses?: { name: string; image: string; state?: { waiting?: Reason; running?: object; terminated?: Reason } }[]
  }
}

const boxOf = ({ status }: KubeObject) => status?.containerStatuses?.find(({ name }) => name === container)

/** A pod can write its own termination message, so only printable text is kept. */
const reasonText = ({ reason, message }: Reason = {}): string =>
  [reason, message?.trim()]
    .filter(Boolean)
    .join(': ')
    .replace(/\p{C}+/gu, ' ')
    .slice(0, 500)

const conditionOf = ({ status }: KubeObject, type: string, is: 'True' | 'False'): Reason | undefined =>
  status?.conditions?.find((one) => one.type === type && one.status === is)

/** Why the pod will never run a command again; null if it runs or starts. */
export const whyDown = (pod: KubeObject): string | null => {
  const disruption = reasonText(conditionOf(pod, 'DisruptionTarget', 'True'))
  if (pod.metadata.deletionTimestamp) return `the pod is being deleted${disruption && ` (${disruption})`}`
  const { terminated } = boxOf(pod)?.state ?? {}
  if (!terminated && !/^(?:Succeeded|Failed)$/.test(pod.status?.phase ?? '')) return null
  return `the pod has stopped (${reasonText(pod.status) || reasonText(terminated) || pod.status?.phase})`
}

export const readinessOf = (pod: KubeObject): Pick<FoundResource, 'readiness' | 'readinessReason' | 'readinessCode' | 'readinessRetry'> => {
  const down = whyDown(pod)
  if (down !== null) return failedReadiness({ why: down, ...(down.includes('the image has no') ? { retry: 'never' } : {}) })
  const box = boxOf(pod)
  const { waiting, running } = box?.state ?? {}
  if (/^(?:ErrImage|ImagePull|InvalidImageName)/.test(waiting?.reason ?? '')) {
    const next = "Check the image name and the backend's registryAuthFile"
    const why = `cannot pull image ${box?.image} (${reasonText(waiting)}). ${next}`
    const willRepeat = /InvalidImageName|ErrImageNeverPull|not found|manifest unknown|access denied|unauthorized/i.test(reasonText(waiting))
    return failedReadiness({ why, code: 'image_pull_failed', ...(willRepeat ? { retry: 'never' } : {}) })
  }
  if (waiting?.reason?.endsWith('Error')) return { readiness: 'failed', readinessReason: reasonText(waiting) }
  const unscheduled = conditionOf(pod, 'PodScheduled', 'False')
  if (unscheduled) {
    // An autoscaler may still add a node, so the pod waits until its boot deadline. Only a smaller type can help after that.
    const readinessReason = `${reasonText(unscheduled).replace(/\.$/, '')}. Check the type, and the backend's nodeSelector and podOverlay`
    return { readiness: 'starting', readinessReason, readinessCode: 'capacity', readinessRetry: 'elsewhere' }
  }
  return { readiness: running ? 'ready' : 'starting' }
}

export const describe = (scope: ScopeId, kind: Kind, object: KubeObject): ListedResource & { version: string } => {
  const { name, uid, labels: tags = {}, annotations, ownerReferences = [], creationTimestamp, deletionTimestamp } = object.metadata
  const parsed = parseName(kind, name)
  const labels = labelsOf(tags)
  const attachedTo = ownerReferences.map((owner) =>
    kind !== 'pod' && owner.kind === 'Pod' && owner.name === parsed?.pod ? owner.name : `${owner.kind}/${owner.name}`,
  )
  const down = kind === 'pod' ? whyDown(object) : null
  return {
    resource: { scope, location, kind, nativeId: name, immutableId: uid, facts: {} },
    tags: ownershipOf(tags),
    labels,
    name: annotations?.[nameAnnotation] ?? name,
    createdAt: Date.parse(creationTimestamp ?? '') || null,
    backstopAt: backstopOf(tags, Date.parse(creationTimestamp ?? '') || null),
    fixedAttemptToken: parsed?.token ?? null,
    providerState: deletionTimestamp ? 'Terminating' : (object.status?.phase ?? 'Active'),
    existence: deletionTimestamp ? 'going' : 'exists',
    attachedTo,
    reportOnly: null,
    // Not the resourceVersion, which also changes with each status report.
    version: sha256(JSON.stringify([Object.entries(labels).map(String).toSorted(), attachedTo])).slice(0, 16),
    ...(kind === 'pod' && isDirect(tags) ? { guard: down === null ? { kind: 'armed' } : { kind: 'ended', why: down } } : {}),
  }
}
