/** Runs a command in a container. The CLI connects to the Engine itself, so no byte of a command passes through the coordinator. */
import type { ChildProcess } from 'node:child_process'
import { type DoorOptions, spawnDoor } from '../../lib/door/spawn.ts'
import type { Access } from '../../model/wire/index.ts'

export { signalDoor as signalInBox } from '../../lib/door/spawn.ts'

export interface EnterOptions extends DoorOptions {
  /** The lease of a fleet's box: set inside as `LEASEHOLD_LEASE_ID`, with the token in `env`. */
  lease?: string
}

/** The exit status is the command's, 126 if it is not executable, 127 if it is not found, or 125 if the box cannot be reached. */
export const spawnInBox = (access: Access, command: string[], options: EnterOptions = {}): ChildProcess => {
  if (access.kind !== 'docker') throw new TypeError('the box is not a container')
  const token = (options.env ?? process.env)['LEASEHOLD_LEASE_TOKEN']
  const holder = options.lease && token ? { LEASEHOLD_LEASE_ID: options.lease, LEASEHOLD_LEASE_TOKEN: token } : {}
  return spawnDoor(import.meta.url, access, command, { ...options, variables: { ...options.variables, ...holder } })
}
