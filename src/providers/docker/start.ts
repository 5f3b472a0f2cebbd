/** Starts a stopped box again. Its deadline is written first, so that it ends on time even if the caller dies. */
import { runExec } from '../../lib/docker/exec.ts'
import { exportLines } from '../../lib/shell-variables.ts'
import { guardFiles, labelLines } from '../../model/direct/guard-files.ts'
import { labelTime } from '../../model/labels/index.ts'
import { setupVariable, startSetup } from '../../model/provision/setup.ts'
import type { RelabelRequest, StartRequest } from '../contract.ts'
import type { Api } from './api.ts'
import { furnish } from './furnish.ts'
import { type Box, labelsIn } from './look.ts'
import { createReader } from './reader.ts'
import { tarOf } from './tar.ts'
import { guardFolder, note } from './words.ts'

const deadlineFiles = (
  box: Box,
  { direct, lifetimeSeconds }: Pick<StartRequest, 'direct' | 'lifetimeSeconds'>,
): Record<string, string> | null => {
  if (direct) {
    const labels = `clock start ${labelTime(direct.nowMs)}\n${labelLines({ ...labelsIn(box), ...direct.labels })}`
    return { [guardFiles.labels]: labels, [guardFiles.status]: '' }
  }
  return lifetimeSeconds === undefined || box.guardVolume === null
    ? null
    : { expiry: `${labelTime(Date.now() + lifetimeSeconds * 1000)}\n` }
}

const writeGuardFiles = (api: Api, container: string, files: Record<string, string>, signal: AbortSignal): Promise<unknown> =>
  api.client.call({ method: 'PUT', path: `/containers/${container}/archive`, query: { path: guardFolder }, body: tarOf(files), signal })

export const relabelStopped = async (api: Api, box: Box, direct: RelabelRequest, signal: AbortSignal): Promise<void> => {
  if (box.guardVolume === null) return
  const container = (box.container ?? box.readers[0])?.Id ?? (await createReader(api, box, signal))
  await writeGuardFiles(api, container, deadlineFiles(box, { direct }) ?? {}, signal)
}

export const startBox = async (api: Api, box: Box, request: StartRequest, signal: AbortSignal): Promise<'restarted' | 'resumed'> => {
  if (box.container === null) throw new Error('its container was removed')
  const id = box.container.Id
  // The Engine's list can lag behind a stop.
  const state = (await api.container(id, signal))?.State.Status
  // Another caller was faster.
  if (state === 'running') return 'restarted'
  if (state === 'paused') {
    await api.post(`/containers/${id}/unpause`, undefined, signal)
    return 'resumed'
  }
  const files = deadlineFiles(box, request)
  if (files) await writeGuardFiles(api, id, files, signal)
  await api.post(`/containers/${id}/start`, undefined, signal)
  const folder = labelsIn(box)[note.folder] ?? '/'
  await furnish(
    api,
    id,
    { env: exportLines(request.secretEnvironment), folder, user: '', awaitsGuard: request.direct !== undefined },
    signal,
  )
  // The script runs again only if its record was in memory, as with a read-only root.
  if (request.setup) {
    const env = { [setupVariable]: request.setup.program }
    await runExec(api.client, id, { command: ['/bin/sh', '-c', startSetup], env, user: '0:0', folder: '/' }, signal)
  }
  return 'restarted'
}
