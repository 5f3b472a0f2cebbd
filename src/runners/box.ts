/** The runner's program in a box: installing it, starting it and reading how it ended. */
import { stripVTControlCharacters } from 'node:util'
import type { Connection } from '../box/connection.ts'
import { outputStart, readDetached, startDetached } from '../box/detached/index.ts'
import { runScript as runInBox } from '../box/script.ts'
import { isProcessBox } from '../box/transport.ts'
import { messageOf } from '../client/errors.ts'
import type { Download } from './github/index.ts'
import { deprecatedStatus, findScript, imageFolders, installScript, runScript } from './scripts.ts'

/** Installs the runner unless the box has it. @returns its folder */
export const installRunner = async (connection: Connection, downloads: () => Promise<Download[]>, signal: AbortSignal): Promise<string> => {
  const { access } = connection
  const box = connection.shell(signal)
  // Process boxes share the host's folders, and two runners cannot share one.
  const [own, ...others] = isProcessBox(access) ? [`${access.folder}/home/actions-runner`] : ['actions-runner', ...imageFolders]
  const find = async (): Promise<string> => (await runInBox(box, findScript, [own, ...others])).trim()
  let found = await find()
  const [state, os, architecture] = found.split(' ')
  if (state === 'missing') {
    const download = (await downloads()).find((one) => one.os === os && one.architecture === architecture)
    if (!download?.sha256_checksum)
      throw new Error(`GitHub lists no runner with a checksum for ${os} ${architecture}. Use an image that has the runner`)
    const token = download.temp_download_token
    const input = `url = ${JSON.stringify(download.download_url)}\n${token ? `header = ${JSON.stringify(`Authorization: Bearer ${token}`)}\n` : ''}`
    await runInBox(box, installScript, [own, download.sha256_checksum.toLowerCase()], { input }).catch((error: unknown) => {
      throw new Error(`failed to install the runner: ${messageOf(error)}`)
    })
    found = await find()
  }
  if (!found.startsWith('found ')) throw new Error('failed to install the runner: the archive has no run.sh')
  return found.slice('found '.length)
}

export const startRunner = (connection: Connection, folder: string, secret: string, signal: AbortSignal): Promise<void> =>
  startDetached(connection, { words: ['/bin/sh', '-c', runScript, 'leasehold', folder], input: `${secret}\n`, signal })

/** @returns how the runner ended; null while it runs. @throws if the box cannot be read */
export const runnerEnd = async (connection: Connection, signal: AbortSignal): Promise<string | null> => {
  if ((await readDetached(connection, { signal }))?.state === 'running') return null
  const detached = await readDetached(connection, { signal, from: outputStart })
  if (detached?.state === 'running') return null
  if (!detached?.ended) return 'the runner is not running in its box'
  const { exitStatus } = detached.ended
  if (exitStatus === deprecatedStatus) return 'GitHub no longer accepts this version of the runner. Update the image'
  // The runner exits with 0 after most errors, so only its output gives the cause. A long word may be its secret.
  const lines = stripVTControlCharacters(detached.output.toString())
    .replaceAll(/[\w+/=-]{100,}/g, '***')
    .trim()
    .split(/\s*\n\s*/)
  return `the runner exited with status ${exitStatus}: ${lines.slice(-4).join(' | ').slice(-600) || 'no output'}`
}
