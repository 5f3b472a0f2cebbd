/** Runs a command in a container. The CLI connects to the Engine itself, so no byte of a command passes through the coordinator. */
import type { ChildProcess } from 'node:child_process'
import type { Open } from '../../lib/remote/marked.ts'
import { type DoorOptions, holderVariables, spawnDoor } from '../../lib/remote/spawn.ts'
import type { Access } from '../../model/wire/index.ts'

export { signalDoor as signalInBox } from '../../lib/remote/spawn.ts'

export const connect = async (access: Access): Promise<Open> => {
  if (access.kind !== 'docker') throw new TypeError('the box is not a container')
  const { openChannel } = await import('./channel.ts')
  return (words) => openChannel(access, words)
}

/** The exit status is the command's, 126 if it is not executable, 127 if it is not found, or 125 if the box cannot be reached. */
export const spawnInBox = (access: Access, command: string[], options: DoorOptions = {}): ChildProcess => {
  if (access.kind !== 'docker') throw new TypeError('the box is not a container')
  return spawnDoor(import.meta.url, access, command, { ...options, variables: holderVariables(options) })
}
