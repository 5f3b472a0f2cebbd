/** A sandbox has no boot hook. Its setup program is in a variable, and is started through the toolbox API once the sandbox runs. */
import { startSetup } from '../../model/provision/setup.ts'
import type { OperationOutcome, ResourceIdentity } from '../contract.ts'
import type { Daytona } from './client.ts'
import { locate } from './read.ts'
import { describe } from './resources.ts'

export const setupOperation = 'setup'

/** If this throws, the box still becomes ready, and the CLI starts the script before the first command. */
export const pollSetup = async (daytona: Daytona, resource: ResourceIdentity): Promise<OperationOutcome> => {
  const seen = await locate(daytona, resource)
  if (seen.kind !== 'read') throw new Error(`sandbox ${resource.nativeId} cannot be read`)
  const { readiness } = describe(daytona, seen.sandbox)
  if (readiness !== 'ready') return { kind: readiness === 'starting' ? 'running' : 'done' }
  const { id, toolboxProxyUrl = '' } = seen.sandbox
  const url = `${toolboxProxyUrl.replace(/\/$/, '')}/${id}/process/execute`
  await daytona.send('write', ({ post }) => post(url, { command: startSetup }))
  return { kind: 'done' }
}
