/** Runs a command in a container. The CLI connects to the Engine itself, so no byte of a command passes through the coordinator. */
import { type Commands, holderVariables, type Open, type TransportOptions } from '../../lib/remote/transport.ts'
import type { Access } from '../../model/wire/index.ts'
import { openChannel } from './channel.ts'
import { startInContainer } from './command.ts'

const containerOf = (access: Access): Access & { kind: 'docker' } => {
  if (access.kind !== 'docker') throw new TypeError('the box is not a container')
  return access
}

export const connect = (access: Access): Promise<Open> => Promise.resolve((words) => openChannel(containerOf(access), words))

export const commands = (access: Access, options: TransportOptions): Commands => ({
  start: (spec) =>
    startInContainer(containerOf(access), { ...spec, variables: holderVariables({ ...options, variables: spec.variables }) }),
})
