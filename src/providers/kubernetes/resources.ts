/** The members of a lease: their names, and what each object means to the engine. */
import { sha256 } from '../../lib/sha256.ts'
import type { GuardState } from '../../model/direct/guard-files.ts'
import { isDirect } from '../../model/direct/labels.ts'
import type { ScopeId } from '../../model/ids.ts'
import { explicitKeepLabels } from '../../model/keeping/explicit-label.ts'
import type { Topology } from '../../model/removal/topology.ts'
import { backstopFields } from '../cloud/guest-tags.ts'
import { labelsOf, ownershipOf, type Tags } from '../cloud/tags.ts'
import type { ListedResource } from '../contract.ts'
import { location, type KubernetesConfig } from './config.ts'
import { container, whyDown, type PodState, boxState } from './status.ts'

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

export { container, whyDown }
export const nameAnnotation = 'leasehold_name'

const suffixes: Record<Kind, string> = { pod: '', service: '-service', secret: '-registry' }

/** An object cannot be renamed, so its name is evidence of the attempt token. The longest has 57 characters; a service may have 63. */
export const nameOf = (kind: Kind, ref: string, attemptToken: string): string => `lh-${ref}-${attemptToken}${suffixes[kind]}`

export const parseName = (kind: Kind, name: string): { pod: string; token: string } | null => {
  const [, pod, token, suffix] = /^(lh-[a-z\d]+-([a-z\d]+))(-[a-z]+|)$/.exec(name) ?? []
  return pod && token && suffix === suffixes[kind] ? { pod, token } : null
}

export interface Volume {
  name: string
  persistentVolumeClaim?: { claimName: string }
  ephemeral?: { volumeClaimTemplate?: { metadata?: { labels?: Tags; annotations?: Tags } } }
}

/** The fields that Leasehold reads, of all kinds. */
export interface KubeObject extends PodState {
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
  spec?: NonNullable<PodState['spec']> & { volumes?: Volume[] }
}

export interface KubeList {
  items: KubeObject[] | null
  metadata: { continue?: string }
}

const guardOf = (pod: KubeObject): GuardState => {
  const down = whyDown(pod)
  if (down !== null) return { kind: 'ended', why: down }
  return boxState(pod).running ? { kind: 'armed' } : { kind: 'unarmed', why: "the pod's box container has not started", neverStarted: true }
}

export const describe = (scope: ScopeId, kind: Kind, object: KubeObject): ListedResource & { version: string } => {
  const { name, uid, labels: tags = {}, annotations, ownerReferences = [], creationTimestamp, deletionTimestamp } = object.metadata
  const parsed = parseName(kind, name)
  const labels = labelsOf(tags)
  const ended = kind === 'pod' ? whyDown(object) : null
  const attachedTo = ownerReferences.map((owner) =>
    kind !== 'pod' && owner.kind === 'Pod' && owner.name === parsed?.pod ? owner.name : `${owner.kind}/${owner.name}`,
  )
  // The others hold the pod's scripts, and controllers keep changing theirs.
  const keepAnnotations = Object.fromEntries(explicitKeepLabels(annotations ?? {}).map((key) => [key, annotations?.[key] ?? '']))
  return {
    resource: { scope, location, kind, nativeId: name, immutableId: uid, facts: {} },
    tags: ownershipOf(tags),
    labels,
    annotations: keepAnnotations,
    name: annotations?.[nameAnnotation] ?? name,
    createdAt: Date.parse(creationTimestamp ?? '') || null,
    ...(kind === 'pod' && backstopFields(tags, Date.parse(creationTimestamp ?? '') || null)),
    ...(ended !== null && { ended }),
    fixedAttemptToken: parsed?.token ?? null,
    providerState: deletionTimestamp ? 'Terminating' : (object.status?.phase ?? 'Active'),
    existence: deletionTimestamp ? 'going' : 'exists',
    attachedTo,
    reportOnly: null,
    // Not the resourceVersion, which also changes with each status report.
    version: sha256(JSON.stringify([Object.entries(labels).map(String).toSorted(), attachedTo, ...Object.keys(keepAnnotations)])).slice(
      0,
      16,
    ),
    ...(kind === 'pod' && isDirect(tags) ? { guard: guardOf(object) } : {}),
  }
}
