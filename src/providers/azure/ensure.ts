/** Creates a resource unless it exists. A PUT would overwrite one, so an existing resource is only read. */
import { setTimeout as sleep } from 'node:timers/promises'
import { CloudError, hasCode, isFailure } from '../cloud/errors.ts'
import { getExact, type Arm } from './client.ts'
import { hasSettled, type ArmResource } from './resources.ts'

export interface Ensured {
  resource: ArmResource
  operation?: string | undefined
}

export const ensure = async (arm: Arm, id: string, body: object): Promise<Ensured> => {
  const existing = await getExact<ArmResource>(arm, id)
  if (existing) return { resource: existing }
  try {
    const answer = await arm.send<ArmResource>('put', id, { location: arm.location, ...body }, { 'if-none-match': '*' })
    return { resource: answer.body, operation: answer.operation }
  } catch (error) {
    if (!hasCode(error, /^(?:PreconditionFailed|AnotherOperationInProgress|Conflict)$/)) throw error
    const resource = await getExact<ArmResource>(arm, id).catch(() => null)
    if (!resource) throw new CloudError('failed', 'NotVisible', `${id} is being created by another request, and cannot be read yet`)
    return { resource }
  }
}

/** Polls until provisioning has succeeded or failed. A new resource may be missing from the first reads. */
export const settled = async (arm: Arm, id: string, first: ArmResource): Promise<ArmResource> => {
  let resource = first
  const longest = arm.config.pollMilliseconds
  for (let ms = longest / 8; !hasSettled(resource); ms = Math.min(longest, ms * 2)) {
    if (resource.properties.provisioningState === 'Deleting') throw new Error(`${resource.name} is being deleted`)
    await sleep(ms, undefined, { signal: arm.signal })
    try {
      resource = (await getExact<ArmResource>(arm, id)) ?? resource
    } catch (error) {
      if (!isFailure(error, 'throttled')) throw error
      await sleep(error.retryAfterMs ?? longest, undefined, { signal: arm.signal })
    }
  }
  return resource
}

/** Azure refuses a reference to a resource that is not provisioned. */
export const provisioned = async (arm: Arm, id: string, first: ArmResource): Promise<ArmResource> => {
  const resource = await settled(arm, id, first)
  if (resource.properties.provisioningState !== 'Failed') return resource
  throw new CloudError('refused', 'provisioning_failed', `Azure failed to provision ${id}. Check the activity log of the resource group`)
}
