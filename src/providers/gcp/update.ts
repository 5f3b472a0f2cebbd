/** Changes to a running instance. Each sends the fingerprint of what it read, so it fails instead of overwriting a concurrent change. */
import { isDirect } from '../../model/direct/labels.ts'
import { guardTags } from '../cloud/guest-tags.ts'
import type { Tags } from '../cloud/tags.ts'
import type { CallContext, RefreshOutcome, RelabelOutcome, RelabelRequest, ResourceIdentity } from '../contract.ts'
import { change, type Gcp } from './client.ts'
import { keyAttribute } from './guest.ts'
import { ensureRule, managesRule, ruleName, rulePrefix } from './network.ts'
import { get, locate, renamed } from './read.ts'
import { describe, isUp, stateText, type Described } from './resources.ts'

/** The instance if it is up or has one of the `accepted` states, or else why it is not. */
const running = async (
  gcp: Gcp,
  resource: ResourceIdentity,
  context: CallContext,
  accepted: readonly string[] = [],
): Promise<Described | string> => {
  const instance = await get(gcp, locate(gcp, resource), context)
  if (!instance) return `instance ${resource.nativeId} no longer exists`
  const mismatch = renamed(resource, instance)
  if (mismatch !== null) throw new Error(mismatch)
  return isUp(instance) || accepted.includes(instance.status) ? instance : stateText(instance)
}

const set = (gcp: Gcp, resource: ResourceIdentity, what: 'Labels' | 'Metadata' | 'Tags', body: object, context: CallContext) => {
  const { zone, path, kind } = locate(gcp, resource)
  return change(gcp, zone, { permission: `compute.${kind}s.set${what}`, method: 'POST', path: `${path}/set${what}`, body }, context)
}

export const relabel = async (
  gcp: Gcp,
  resource: ResourceIdentity,
  { labels, nowMs, evenIfStopped }: RelabelRequest,
  context: CallContext,
): Promise<RelabelOutcome> => {
  const instance = await running(gcp, resource, context, evenIfStopped ? ['TERMINATED', 'SUSPENDED'] : [])
  if (typeof instance === 'string') return { kind: 'ended', why: instance }
  if (!isDirect(instance.labels ?? {})) return { kind: 'replaced', why: `${resource.nativeId} is not a direct machine` }
  const body = { labels: { ...instance.labels, ...guardTags(labels, nowMs) }, labelFingerprint: instance.labelFingerprint }
  await set(gcp, resource, 'Labels', body, context)
  return { kind: 'moved' }
}

export const addLabels = async (gcp: Gcp, resource: ResourceIdentity, labels: Tags, context: CallContext): Promise<void> => {
  const item = await get(gcp, locate(gcp, resource), context)
  if (!item) throw new Error(`${resource.kind} ${resource.nativeId} no longer exists`)
  await set(gcp, resource, 'Labels', { labels: { ...item.labels, ...labels }, labelFingerprint: item.labelFingerprint }, context)
}

export const grant = async (gcp: Gcp, resource: ResourceIdentity, publicKey: string, context: CallContext): Promise<void> => {
  const instance = await running(gcp, resource, context)
  if (typeof instance === 'string') throw new Error(`cannot authorize the key: ${instance}`)
  const { items = [], fingerprint } = instance.metadata ?? {}
  const others = items.filter(({ key }) => key !== keyAttribute)
  await set(gcp, resource, 'Metadata', { fingerprint, items: [...others, { key: keyAttribute, value: publicKey.trim() }] }, context)
}

/** Restores a deleted SSH rule, and moves the instance to the current rule if `sshCidrs` has changed. */
export const refreshAccess = async (gcp: Gcp, resource: ResourceIdentity, context: CallContext): Promise<RefreshOutcome> => {
  const instance = await running(gcp, resource, context)
  if (typeof instance === 'string') return { warning: instance }
  const { address } = describe(gcp, 'instance', instance)
  if (!address) return { warning: `instance ${instance.name} has no public address; set privateAddress on the backend` }
  if (!managesRule(gcp.config)) return { warning: null, address }
  const { items = [], fingerprint } = instance.tags ?? {}
  const others = items.filter((tag) => !tag.startsWith(rulePrefix))
  // Removing the tag is how an operator isolates a machine, so it is not put back.
  if (others.length === items.length)
    return { warning: `instance ${instance.name} has no ${rulePrefix}* network tag, so SSH may be blocked`, address }
  const name = ruleName(gcp.config)
  const { disabled } = await ensureRule(gcp, context)
  if (!items.includes(name)) await set(gcp, resource, 'Tags', { fingerprint, items: [...others, name] }, context)
  return { warning: disabled ? `firewall rule ${name} is disabled, so SSH may be blocked` : null, address }
}
