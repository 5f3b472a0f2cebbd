/** Changes to the TTL and the labels of a sandbox. */
import { isDirect } from '../../model/direct/labels.ts'
import { LifespanError } from '../../model/provision/lifespan.ts'
import type { RearmContext, RelabelOutcome, RelabelRequest, ResourceIdentity } from '../contract.ts'
import type { Daytona } from './client.ts'
import { locate } from './read.ts'
import { guardMinutes, hasFailed, isGoing, whyDown, type Described } from './resources.ts'

const destroyedAt = ({ autoDestroyAt }: Described): number => (autoDestroyAt ? Date.parse(autoDestroyAt) : Infinity)

/**
 * Zero disables the TTL.
 * @returns when the sandbox is destroyed, in ms, if the organization's maximum lifespan shortened the TTL
 */
const setTtl = async ({ send, config }: Daytona, { id }: Described, minutes: number): Promise<number | null> => {
  const wanted = minutes === 0 ? Infinity : Date.now() + minutes * 60_000
  const at = destroyedAt(await send('write', ({ sandboxes }) => sandboxes.setTtl(id, minutes)))
  return at < wanted - (config.marginSeconds + config.callDeadlineSeconds) * 1000 ? at : null
}

/** Daytona has no conditional write, so this only ever postpones the TTL: a late call then cannot shorten a later holder's time. */
export const rearm = async (daytona: Daytona, resource: ResourceIdentity, seconds: number, context: RearmContext): Promise<void> => {
  const seen = await locate(daytona, resource)
  if (seen.kind !== 'read') throw new Error(seen.kind === 'replaced' ? seen.why : `sandbox ${resource.nativeId} was not found`)
  if (!context.stands()) throw new Error(`the caller no longer owns sandbox ${resource.nativeId}`)
  const at = destroyedAt(seen.sandbox)
  if (at === Infinity ? context.onlyIfArmed : at >= Date.now() + seconds * 1000) return
  const limit = await setTtl(daytona, seen.sandbox, Math.max(1, Math.ceil(seconds / 60)))
  if (limit !== null) throw new LifespanError(limit)
}

export const relabel = async (daytona: Daytona, resource: ResourceIdentity, request: RelabelRequest): Promise<RelabelOutcome> => {
  const seen = await locate(daytona, resource)
  if (seen.kind === 'replaced') return seen
  if (seen.kind === 'absent') return { kind: 'ended', why: `sandbox ${resource.nativeId} no longer exists` }
  const { sandbox } = seen
  if (!isDirect(sandbox.labels ?? {})) return { kind: 'replaced', why: `${resource.nativeId} is not a direct sandbox` }
  const why = whyDown(sandbox)
  const hasFiles = !isGoing(sandbox) && !hasFailed(sandbox)
  if (why !== null && !(request.evenIfStopped && hasFiles)) return { kind: 'ended', why }
  const labels = { ...sandbox.labels, ...request.labels }
  // The TTL goes first, so that the labels never promise more time than Daytona allows.
  const limit = await setTtl(daytona, sandbox, guardMinutes(daytona.config, labels, request.nowMs))
  if (limit !== null && !request.evenIfLimited) throw new LifespanError(limit)
  await daytona.send('write', ({ sandboxes }) => sandboxes.replaceLabels(sandbox.id, { labels }))
  return { kind: 'moved', ...(limit !== null && { destroyedAt: limit }) }
}
