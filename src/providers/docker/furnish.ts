/** Sets up a running box: the variables for its commands, and a volume that their user can write to. */
import { randomBytes } from 'node:crypto'
import { runExec } from '../../lib/docker/exec.ts'
import type { Api } from './api.ts'
import { furnishScript } from './scripts.ts'

/** @throws if the setup fails */
export const furnish = async (
  api: Api,
  container: string,
  what: { env: string; folder: string; user: string },
  signal: AbortSignal,
): Promise<void> => {
  const end = `# end ${randomBytes(8).toString('hex')}`
  const command = ['/bin/sh', '-c', furnishScript, 'leasehold', what.folder, what.user, end]
  const ran = await runExec(api.client, container, { command, user: '0:0', folder: '/', input: `${what.env}${end}\n` }, signal)
  if (ran.status !== 0) throw new Error(`failed to set up the box (status ${ran.status}): ${ran.stderr.trim().slice(0, 300)}`)
}
