/** Moves a box's backstop from outside the box. */
import { runExec } from '../../lib/docker/exec.ts'
import type { RearmContext } from '../contract.ts'
import type { Api } from './api.ts'
import type { Box } from './look.ts'
import { rearmScript } from './scripts.ts'

/** The script's exit status for an outdated request. */
const tooLate = 9

/** Sets the backstop to this many seconds from now. @throws if the box is not running or the backstop cannot be moved */
export const moveClock = async (api: Api, box: Box, lifetimeSeconds: number, { signal, stands, order }: RearmContext): Promise<void> => {
  if (box.container?.State !== 'running') throw new Error(`cannot extend the expiry of ${box.nativeId}: the box is not running`)
  const command = ['/bin/sh', '-c', rearmScript, 'leasehold', String(Math.max(1, Math.ceil(lifetimeSeconds))), String(order)]
  if (!stands()) throw new Error(`the expiry of ${box.nativeId} was not extended: the caller may no longer own the box`)
  const ran = await runExec(api.client, box.container.Id, { command, user: '0:0', folder: '/' }, signal)
  if (ran.status === tooLate) throw new Error(`the expiry of ${box.nativeId} was not extended: it was already set for a later lease`)
  if (ran.status !== 0)
    throw new Error(`failed to extend the expiry of ${box.nativeId} (status ${ran.status}): ${ran.stderr.trim().slice(0, 300)}`)
}
