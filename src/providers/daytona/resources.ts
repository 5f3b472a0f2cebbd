/** The name of an attempt's sandbox, and what a sandbox's description means to the engine. */
import type { Sandbox } from '@daytona/api-client'
import type { GuardState } from '../../model/direct/guard-files.ts'
import { isDirect } from '../../model/direct/labels.ts'
import { directDeadlineMs } from '../../model/direct/lifetime.ts'
import { ownershipOf, type Tags } from '../cloud/tags.ts'
import type { ListedResource } from '../contract.ts'
import { scopeOf, type Daytona } from './client.ts'
import type { DaytonaConfig } from './config.ts'

export const kind = 'sandbox'
export const nameLabel = 'leasehold_name'

/** The fields that both reads and listings have. */
export type Described = Pick<
  Sandbox,
  'id' | 'organizationId' | 'name' | 'target' | 'state' | 'desiredState' | 'errorReason' | 'createdAt' | 'autoDestroyAt'
> & { labels?: Tags | null; toolboxProxyUrl?: string }

/** Names are unique in an organization, and only a deletion changes one. */
export const nameOf = (attemptToken: string): string => `leasehold-${attemptToken}`

/** The name before any deletion, which wraps it in a prefix and a time. */
const originalName = ({ name, desiredState }: Described): string =>
  desiredState === 'destroyed' ? name.replace(/^DESTROYED_(.+)_\d+$/, '$1') : name

export const tokenOf = (sandbox: Described): string | null => /^leasehold-([0-9a-f]{32})$/.exec(originalName(sandbox))?.[1] ?? null

export const hasFailed = ({ state }: Described): boolean => state === 'error' || state === 'build_failed'
/**
 * Daytona never deletes a sandbox that has failed, before or during its deletion. It hides it from reads and ordinary listings, stops
 * metering it, and purges its record days later.
 */
export const isHidden = (sandbox: Described): boolean => sandbox.desiredState === 'destroyed' && hasFailed(sandbox)
export const isGoing = (sandbox: Described): boolean =>
  (sandbox.desiredState === 'destroyed' || sandbox.state === 'destroying') && !hasFailed(sandbox)

const downStates: readonly unknown[] = ['stopping', 'stopped', 'archiving', 'archived', 'pausing', 'paused']

/** Why the sandbox is neither running nor about to; null if it is. */
export const whyDown = (sandbox: Described): string | null => {
  const name = `sandbox ${originalName(sandbox)}`
  const reason = sandbox.errorReason ?? 'no reason given'
  if (hasFailed(sandbox)) return `${name} failed: ${reason}`
  if (isGoing(sandbox)) return `${name} is being deleted`
  return downStates.includes(sandbox.state) ? `${name} is ${sandbox.state}` : null
}

/** Daytona's TTL is the guard of a direct sandbox: it is set to when the labels say that the lease is over. Zero disables it. */
export const guardMinutes = ({ backstopSeconds }: DaytonaConfig, labels: Readonly<Tags>, nowMs: number): number => {
  const deadline = directDeadlineMs(labels)
  return deadline === null ? 0 : Math.max(1, Math.ceil((Math.max(0, deadline - nowMs) / 1000 + backstopSeconds) / 60))
}

const guardOf = (sandbox: Described, labels: Tags): GuardState => {
  const why = whyDown(sandbox)
  if (why !== null) return { kind: 'ended', why }
  return sandbox.autoDestroyAt || directDeadlineMs(labels) === null ? { kind: 'armed' } : { kind: 'unarmed', why: 'the sandbox has no TTL' }
}

export const describe = ({ config }: Daytona, sandbox: Described): ListedResource => {
  const { id, organizationId, target, state = 'unknown' } = sandbox
  if (!id || !organizationId || !sandbox.name || !target) throw new Error('Daytona described a sandbox without its id, name or region')
  const labels = sandbox.labels ?? {}
  const [nativeId, fixedAttemptToken, down] = [originalName(sandbox), tokenOf(sandbox), whyDown(sandbox)]
  return {
    resource: { scope: scopeOf(organizationId), location: target, kind, nativeId, immutableId: id, facts: {} },
    tags: ownershipOf(labels),
    labels,
    name: (fixedAttemptToken !== null && labels[nameLabel]) || nativeId,
    createdAt: Date.parse(sandbox.createdAt ?? '') || null,
    backstopAt: Date.parse(sandbox.autoDestroyAt ?? '') || undefined,
    fixedAttemptToken,
    providerState: state,
    existence: isGoing(sandbox) ? 'going' : 'exists',
    attachedTo: [],
    reportOnly: null,
    ...(state === 'started' || state === 'starting' ? { power: 'running' } : {}),
    ...(state === 'stopped' || state === 'archived' ? { power: 'stopped' } : {}),
    readiness: down !== null ? 'failed' : state === 'started' ? 'ready' : 'starting',
    ...(down === null ? {} : { readinessReason: down }),
    // The same image would fail to build again.
    ...(state === 'build_failed' ? { readinessCode: 'image_pull_failed', readinessRetry: 'never' } : {}),
    // A new token revokes the previous one, so only `refreshAccess` asks for one.
    address: { target: { id }, expiresAt: new Date(0).toISOString(), folder: config.folder },
    ...(isDirect(labels) ? { guard: guardOf(sandbox, labels) } : !sandbox.autoDestroyAt && { backstopLost: 'the sandbox has no TTL' }),
  }
}
