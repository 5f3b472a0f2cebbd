/** Why a pod waits or has stopped, in the cluster's own words. */
import { redact } from '../../lib/redact.ts'
import { failedReadiness } from '../cloud/errors.ts'
import type { FoundResource } from '../contract.ts'

export const container = 'box'
export const guardMessage = 'its guard or backstop ended it'

interface Reason {
  reason?: string
  message?: string
}

interface ContainerStatus {
  name: string
  image: string
  ready?: boolean
  state?: { waiting?: Reason; running?: object; terminated?: Reason & { exitCode?: number } }
}

export interface PodState {
  metadata: { deletionTimestamp?: string }
  spec?: { nodeName?: string; containers?: { name: string; workingDir?: string; resources?: { limits?: Record<string, string> } }[] }
  status?: Reason & {
    phase?: string
    conditions?: (Reason & { type: string; status: string })[]
    initContainerStatuses?: ContainerStatus[]
    containerStatuses?: ContainerStatus[]
  }
}

export interface PodEvent extends Reason {
  type?: string
  lastTimestamp?: string | null
  eventTime?: string | null
  involvedObject?: { fieldPath?: string }
}

export type Readiness = Pick<FoundResource, 'readiness' | 'readinessReason' | 'readinessCode' | 'readinessRetry'>

/** In the order in which they start. */
const containersOf = ({ status }: PodState): ContainerStatus[] => [
  ...(status?.initContainerStatuses ?? []),
  ...(status?.containerStatuses ?? []),
]

export const boxState = (pod: PodState): NonNullable<ContainerStatus['state']> =>
  containersOf(pod).find(({ name }) => name === container)?.state ?? {}

/** A pod can write its own termination message, so only printable text is kept. */
const reasonText = ({ reason, message = '' }: Reason = {}): string =>
  [reason, redact(message).trim().replace(/\.$/, '')]
    .filter(Boolean)
    .join(': ')
    .replace(/\p{C}+/gu, ' ')
    .slice(0, 500)

const conditionOf = ({ status }: PodState, type: string, is: 'True' | 'False'): Reason | undefined =>
  status?.conditions?.find((one) => one.type === type && one.status === is)

const memoryLimitText = ({ spec }: PodState): string => {
  const limit = spec?.containers?.find(({ name }) => name === container)?.resources?.limits?.['memory']
  return `OOMKilled: out of memory${limit === undefined ? '' : `, with a limit of ${limit}`}; choose a larger --type`
}

const whyStopped = (pod: PodState): string => {
  const { terminated } = boxState(pod)
  if (terminated?.message?.trim() === guardMessage) return reasonText(terminated)
  const ofPod = reasonText(pod.status) || reasonText(conditionOf(pod, 'DisruptionTarget', 'True'))
  if (ofPod) return ofPod
  if (terminated) return terminated.reason === 'OOMKilled' ? memoryLimitText(pod) : reasonText(terminated)
  const { name, state } = containersOf(pod).find((one) => one.state?.terminated?.exitCode) ?? {}
  return state ? `container ${name} exited with status ${state.terminated?.exitCode}: ${reasonText(state.terminated)}` : ''
}

/** Why the pod will never run a command again; null if it runs or starts. */
export const whyDown = (pod: PodState): string | null => {
  const disruption = reasonText(conditionOf(pod, 'DisruptionTarget', 'True'))
  if (pod.metadata.deletionTimestamp) return `the pod is being deleted${disruption && ` (${disruption})`}`
  if (!boxState(pod).terminated && !/^(?:Succeeded|Failed)$/.test(pod.status?.phase ?? '')) return null
  return `the pod has stopped (${whyStopped(pod) || pod.status?.phase})`
}

const starting = (...reasons: string[]): Readiness => {
  const readinessReason = reasons.filter(Boolean).join('. ')
  return { readiness: 'starting', ...(readinessReason ? { readinessReason } : {}) }
}

const eventsOf = ({ name }: ContainerStatus, events: PodEvent[]): PodEvent[] =>
  events.filter((one) => one.involvedObject?.fieldPath?.endsWith(`{${name}}`))

/** A registry's errors reach the status only as text. */
const pullWillFail = /InvalidImageName|ErrImageNeverPull|not found|manifest unknown|access denied|unauthorized|403 Forbidden|no such host/i

/** The kubelet retries a pull by itself, so only an error that will repeat fails the pod before its boot deadline. */
const failedPull = (status: ContainerStatus, events: PodEvent[]): Readiness => {
  const { name, image, state } = status
  // During a back-off, older kubelets give the cause only in an event.
  const cause = eventsOf(status, events).findLast(({ message }) => message?.startsWith('Failed to pull')) ?? state?.waiting
  const why = `cannot pull image ${image}${name === container ? '' : ` of container ${name}`} (${reasonText(cause)})`
  const code = 'image_pull_failed'
  if (pullWillFail.test(`${cause?.reason} ${cause?.message}`))
    return failedReadiness({ why: `${why}. Check the image name and the backend's registryAuthFile`, code, retry: 'never' })
  return { ...starting(why), readinessCode: code, readinessRetry: 'never' }
}

/** The box's own readiness probe may wait for a server that a command starts, and a container that has exited never becomes ready. */
const isAwaited = ({ name, ready, state }: ContainerStatus): boolean =>
  name === container ? !state?.running : !ready && !state?.terminated

/** @param events oldest first. They add detail to a pod that is `starting`. */
export const readinessOf = (pod: PodState, events: PodEvent[] = []): Readiness => {
  const down = whyDown(pod)
  if (down !== null) return failedReadiness({ why: down, ...(down.includes('the image has no') ? { retry: 'never' } : {}) })
  const unscheduled = conditionOf(pod, 'PodScheduled', 'False')
  if (unscheduled) {
    // An autoscaler may still add a node, so the pod waits until its boot deadline. Only a smaller type can help after that.
    const ofAutoscaler = reasonText(events.findLast(({ reason }) => reason !== 'FailedScheduling'))
    const next = ofAutoscaler || "Try a smaller --type, such as 0.5cpu-1gb, or check the backend's nodeSelector and podOverlay"
    return { ...starting(reasonText(unscheduled), next), readinessCode: 'capacity', readinessRetry: 'elsewhere' }
  }
  const awaited = containersOf(pod).filter(isAwaited)
  const unpulled = awaited.find(({ state }) =>
    /^(?:ErrImage|ImagePull|InvalidImageName|RegistryUnavailable)/.test(state?.waiting?.reason ?? ''),
  )
  if (unpulled) return failedPull(unpulled, events)
  const { waiting, running } = boxState(pod)
  if (waiting?.reason?.endsWith('Error')) return failedReadiness({ why: reasonText(waiting) })
  const [first] = awaited
  if (running && !first) return { readiness: 'ready' }
  const own = first ? eventsOf(first, events) : []
  const last = own.at(-1) ?? events.at(-1)
  const event = last?.type === 'Warning' || last?.reason === 'Pulling' ? reasonText(last) : ''
  if (!first || first.name === container) return starting(event)
  return starting(`waiting for container ${first.name} (${reasonText(first.state?.waiting) || 'running'})`, event)
}
