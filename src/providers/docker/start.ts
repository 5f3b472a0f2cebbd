/** Starts a stopped box again. Its deadline is written first, so that it ends on time even if the caller dies. */
import { runExec } from '../../lib/docker/exec.ts'
import { cannotRun, EngineError, isStatus } from '../../lib/docker/errors.ts'
import { exportLines } from '../../lib/shell-variables.ts'
import { guardFiles, labelLines } from '../../model/direct/guard-files.ts'
import { labelTime } from '../../model/labels/index.ts'
import type { Contents } from '../../model/lease/stopped.ts'
import { setupVariable, startSetup } from '../../model/provision/setup.ts'
import type { FailedStart } from '../../model/provision/start.ts'
import type { RelabelRequest, ResourceIdentity, StartOutcome, StartRequest, StoppedState } from '../contract.ts'
import type { Api } from './api.ts'
import { relabelBox } from './direct.ts'
import { furnish } from './furnish.ts'
import { type Box, labelsIn, laterNetworkOf } from './look.ts'
import { canGetContainers } from './origin.ts'
import { createReader } from './reader.ts'
import { isServiceVolume, recordedDataVolumes } from './services/plan.ts'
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
  // An interrupted repair can leave a running box that counts as stopped. Its guard reads only labels that were written from inside.
  if (box.container?.State === 'running' && (await relabelBox(api, box, direct, signal)).kind === 'moved') return
  const container = (box.container ?? box.readers[0])?.Id ?? (await createReader(api, box, signal))
  await writeGuardFiles(api, container, deadlineFiles(box, { direct }) ?? {}, signal)
}

/** A box whose container is gone or not yet recorded counts as stopped while a repair can give it one. */
export const stoppedState = async (api: Api, { facts }: ResourceIdentity, signal: AbortSignal): Promise<StoppedState> => {
  const found = facts['container'] === undefined ? null : await api.container(facts['container'], signal)
  if (found !== null) return found.State.Status === 'running' ? 'running' : 'stopped'
  if (!canGetContainers(facts)) return 'lost'
  const names = [facts['volume'], facts['guardVolume'], ...recordedDataVolumes(facts)].filter((name) => name !== undefined)
  const volumes = await Promise.all(names.map((name) => api.volume(name, signal)))
  return volumes.includes(null) ? 'lost' : 'stopped'
}

export const lostContents = async (api: Api, { facts }: ResourceIdentity, signal: AbortSignal): Promise<Contents[]> => {
  const wereRemoved = async (names: string[]): Promise<boolean> => {
    const volumes = await Promise.all(names.map((name) => api.volume(name, signal)))
    return names.length > 0 && volumes.every((volume) => volume === null)
  }
  const lost: Contents[] = []
  if (facts['volume'] !== undefined && (await wereRemoved([facts['volume']]))) lost.push('files')
  if (await wereRemoved(recordedDataVolumes(facts).filter(isServiceVolume))) lost.push('service-data')
  return lost
}

const failedStartOf = (error: EngineError, box: Box): FailedStart => {
  const otherCause = isStatus(error, 404) ? 'missing' : 'other'
  return {
    cause: cannotRun(error) ? 'program' : otherCause,
    reason: error.message,
    needsRemovedNetwork: laterNetworkOf(box) !== undefined && box.container?.HostConfig?.NetworkMode === box.network,
  }
}

/** @param origin `repair`: an interrupted call may have started the container without preparing it */
export const startBox = async (
  api: Api,
  box: Box,
  request: StartRequest,
  origin: 'create' | 'repair',
  signal: AbortSignal,
): Promise<StartOutcome> => {
  if (box.container === null) return { refusal: 'its container was removed' }
  const id = box.container.Id
  // The Engine's list can lag behind a stop.
  const state = (await api.container(id, signal))?.State.Status
  // Another caller was faster.
  if (state === 'running' && origin === 'create') return 'restarted'
  if (state === 'paused') {
    await api.post(`/containers/${id}/unpause`, undefined, signal)
    return 'resumed'
  }
  if (state !== 'running') {
    const files = deadlineFiles(box, request)
    if (files) await writeGuardFiles(api, id, files, signal)
    try {
      await api.post(`/containers/${id}/start`, undefined, signal)
    } catch (error) {
      if (error instanceof EngineError) return { failure: failedStartOf(error, box) }
      throw error
    }
  }
  const folder = labelsIn(box)[note.folder] ?? '/'
  await furnish(
    api,
    id,
    { env: exportLines(request.secretEnvironment), folder, user: '', awaitsGuard: request.direct !== undefined },
    signal,
  )
  // The script runs again only if its record is gone: in a new container, or with a read-only root.
  if (request.setup) {
    const env = { [setupVariable]: request.setup.program }
    await runExec(api.client, id, { command: ['/bin/sh', '-c', startSetup], env, user: '0:0', folder: '/' }, signal)
  }
  return 'restarted'
}
