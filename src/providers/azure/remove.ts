/** Deletes one resource. Azure has no conditional delete for these kinds, so the immutable id is compared immediately before. */
import { errorText } from '../../lib/redact.ts'
import { hasCode } from '../cloud/errors.ts'
import type { RemoveOutcome, ResourceIdentity } from '../contract.ts'
import { isNotFound, type Arm } from './client.ts'
import { readExact } from './read.ts'

/** A member can seem to be in use for some minutes after the one before it was deleted. */
const isBusy = (error: unknown): boolean =>
  hasCode(
    error,
    /InUse|^(?:NicReservedForAnotherVm|PublicIPAddressCannotBeDeleted|Disk\w*Attached\w*|CannotDeleteDisk|AnotherOperationInProgress)$/,
  ) ||
  (hasCode(error, /^OperationNotAllowed$/) && /retry after|attached to/i.test(errorText(error)))

export const removeResource = async (arm: Arm, identity: ResourceIdentity): Promise<RemoveOutcome> => {
  const exact = await readExact(arm, identity)
  if (exact.is === 'absent') return { kind: 'gone', requestId: null, request: 'none' }
  if (exact.is === 'replaced') return { kind: 'blocked', by: `a different resource with its name: ${exact.why}` }
  try {
    const { status, operation } = await arm.send('delete', exact.id)
    // Azure answers 204 if the resource did not exist.
    if (status === 204) return { kind: 'gone', requestId: null, request: 'redundant' }
    const wasEnding = exact.resource.properties.provisioningState === 'Deleting'
    return {
      kind: 'accepted',
      requestId: null,
      ...(wasEnding && { request: 'redundant' }),
      ...(operation === undefined ? {} : { operation }),
    }
  } catch (error) {
    if (isNotFound(error, exact.id)) return { kind: 'gone', requestId: null, request: 'redundant' }
    if (hasCode(error, /^ScopeLocked$/)) return { kind: 'blocked', by: `a resource lock (${errorText(error)})` }
    if (isBusy(error)) return { kind: 'retryLater', why: errorText(error), afterSeconds: 15 }
    throw error
  }
}
