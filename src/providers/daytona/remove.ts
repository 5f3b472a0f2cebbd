/** Deletes one sandbox by its id, which Daytona never reuses. */
import { errorText } from '../../lib/redact.ts'
import { hasCode, wasRefused } from '../cloud/errors.ts'
import type { OperationOutcome, RemoveOutcome, ResourceIdentity } from '../contract.ts'
import type { Daytona } from './client.ts'
import { get, isMissing, listed, locate } from './read.ts'
import { deletionFailed, isGoing, tokenOf, type Described } from './resources.ts'

/** Daytona has no operations. Naming one makes the engine call `pollRemoval`, which reports a failed deletion. */
const accepted: RemoveOutcome = { kind: 'accepted', requestId: null, operation: 'delete' }

const wait = (why: string): RemoveOutcome => ({ kind: 'notBefore', why, afterSeconds: 2 })

/** Only the listing shows a failed deletion. If it had never shown the sandbox, that failure would look like absence. */
const awaitsListing = async (daytona: Daytona, { id, createdAt = '' }: Described): Promise<boolean> => {
  const { visibilitySeconds, marginSeconds } = daytona.config
  return Date.now() - Date.parse(createdAt) < (visibilitySeconds + marginSeconds) * 1000 && !(await listed(daytona, id))
}

export const removeSandbox = async (daytona: Daytona, resource: ResourceIdentity): Promise<RemoveOutcome> => {
  const seen = await locate(daytona, resource)
  if (seen.kind === 'absent') return { kind: 'gone', requestId: null, request: 'none' }
  if (seen.kind === 'replaced') return { kind: 'blocked', by: `a different identity: ${seen.why}` }
  const { sandbox } = seen
  if (tokenOf(sandbox) === null) return { kind: 'blocked', by: `the name ${sandbox.name}, which Leasehold did not give it` }
  if (deletionFailed(sandbox))
    return { kind: 'blocked', by: `a deletion that failed in Daytona (${sandbox.errorReason ?? 'no reason given'}); ask Daytona's support` }
  if (isGoing(sandbox)) return { ...accepted, request: 'none' }
  if (seen.kind === 'onlyListed') return wait('the sandbox cannot be read, but Daytona still lists it')
  if (await awaitsListing(daytona, sandbox)) return wait('Daytona does not list the new sandbox yet')
  try {
    await daytona.send('delete', ({ sandboxes }) => sandboxes.deleteSandbox(sandbox.id))
    return accepted
  } catch (error) {
    const why = errorText(error)
    if (isMissing(error, sandbox.id)) return wait('the sandbox disappeared before it could be deleted')
    if (hasCode(error, /^Conflict$/) || /state change in progress/i.test(why)) return wait(why)
    if (hasCode(error, /^BadRequest$/) && /\bfork/i.test(why)) return { kind: 'blocked', by: 'its forks, which must be deleted first' }
    if (wasRefused(error)) throw error
    // The request may have arrived although its answer did not.
    const after = await get(daytona, sandbox.id)
    if (after && !isGoing(after)) throw error
    return accepted
  }
}

export const pollRemoval = async (daytona: Daytona, resource: ResourceIdentity): Promise<OperationOutcome> => {
  const seen = await locate(daytona, resource)
  if (!('sandbox' in seen)) return { kind: 'done' }
  return deletionFailed(seen.sandbox) ? { kind: 'failed', why: seen.sandbox.errorReason ?? 'no reason given' } : { kind: 'running' }
}
