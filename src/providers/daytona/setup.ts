/** A sandbox has no boot hook. Its setup program is in a variable, and is started through the toolbox API once the sandbox runs. */
import { quote } from '../../lib/shell-variables.ts'
import { startSetup } from '../../model/provision/setup.ts'
import type { OperationOutcome, ResourceIdentity } from '../contract.ts'
import type { Daytona } from './client.ts'
import { locate } from './read.ts'
import { describe } from './resources.ts'

export const setupOperation = 'setup'

const execute = (
  daytona: Daytona,
  { id, toolboxProxyUrl = '' }: { id: string; toolboxProxyUrl?: string },
  command: string,
): Promise<unknown> => daytona.send('write', ({ post }) => post(`${toolboxProxyUrl.replace(/\/$/, '')}/${id}/process/execute`, { command }))

export const outputOf = async (daytona: Daytona, resource: ResourceIdentity, words: string[]): Promise<string> => {
  const seen = await locate(daytona, resource)
  if (seen.kind !== 'read') throw new Error(`sandbox ${resource.nativeId} cannot be read`)
  const { result = '' } = (await execute(daytona, seen.sandbox, words.map(quote).join(' '))) as { result?: string }
  return result
}

/** If this throws, the box still becomes ready, and the CLI starts the script before the first command. */
export const pollSetup = async (daytona: Daytona, resource: ResourceIdentity): Promise<OperationOutcome> => {
  const seen = await locate(daytona, resource)
  if (seen.kind !== 'read') throw new Error(`sandbox ${resource.nativeId} cannot be read`)
  const { readiness } = describe(daytona, seen.sandbox)
  if (readiness !== 'ready') return { kind: readiness === 'starting' ? 'running' : 'done' }
  await execute(daytona, seen.sandbox, startSetup)
  return { kind: 'done' }
}
