/** Deletes one sandbox by its id, which Daytona never reuses. */
import { errorText } from '../../lib/redact.ts'
import { hasCode, wasRefused } from '../cloud/errors.ts'
import type { RemoveOutcome, ResourceIdentity } from '../contract.ts'
import type { Daytona } from './client.ts'
import { get, isMissing, listed, locate } from './read.ts'
import { isGoing, tokenOf, type Described } from './resources.ts'

const accepted: RemoveOutcome = { kind: 'accepted', requestId: null }

const wait = (why: string): RemoveOutcome => ({ kind: 'notBefore', why, afterSeconds: 2 })

/** Only the listing shows a failed deletion. If it had never shown the sandbox, that failure would look like a deletion. */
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
