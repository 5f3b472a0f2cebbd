/** Makes a container ready for commands. */
import { once } from 'node:events'
import { runExec } from '../../lib/docker/exec.ts'
import type { Api } from './api.ts'
import { outputFolderScript, reportedScript } from './direct-scripts.ts'
import { furnishScript } from './scripts.ts'

/** Stores the variables for its commands, and gives their user the volume. @throws if that fails */
export const furnish = async (
  api: Api,
  container: string,
  what: { env: string; folder: string; user: string; awaitsGuard?: boolean },
  signal: AbortSignal,
): Promise<void> => {
  const command = [
    '/bin/sh',
    '-c',
    furnishScript + (what.awaitsGuard ? outputFolderScript + reportedScript : ''),
    'leasehold',
    what.folder,
    what.user,
  ]
  const ran = await runExec(api.client, container, { command, user: '0:0', folder: '/', env: { _lh_env: what.env } }, signal)
  if (ran.status !== 0) throw new Error(`failed to set up the box (status ${ran.status}): ${ran.stderr.trim().slice(0, 300)}`)
}

const reportMs = 2000

/** Starts a direct box, and waits for the line that its guard prints after its first report. @returns false if none came in time */
export const startUntilReport = async (
  api: Api,
  container: string,
  start: () => Promise<unknown>,
  signal: AbortSignal,
): Promise<boolean> => {
  const attach = { method: 'POST', path: `/containers/${container}/attach`, query: { stream: true, stdout: true }, signal } as const
  const output = await api.client.hijack(attach).catch(() => null)
  output?.on('error', () => {})
  try {
    await start()
    if (output === null) return false
    const [first]: unknown[] = await once(output, 'data', { signal: AbortSignal.timeout(reportMs) }).catch(() => [])
    return String(first).includes('leasehold guard: armed')
  } finally {
    output?.destroy()
  }
}
