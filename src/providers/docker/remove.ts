/**
 * Deletes a box: services, container, volumes and network, each by its identity after a fresh read. Absent parts are skipped, so it can be repeated
 * from any point.
 */
import { errorText } from '../../lib/redact.ts'
import { EngineError, isStatus } from '../../lib/docker/errors.ts'
import type { RemoveOutcome } from '../contract.ts'
import { type Api, orNull } from './api.ts'
import { agree, firstVolumeOf, parsePartName } from './identity.ts'
import { type Box, madeWith } from './look.ts'
import { note } from './words.ts'

type Ended = RemoveOutcome | null

const blocked = (by: string): RemoveOutcome => ({ kind: 'blocked', by })

/** Podman refuses to delete a container whose namespaces are in use, so the services go first. All are checked before any is deleted. */
const removeServices = async (api: Api, box: Box, signal: AbortSignal): Promise<Ended> => {
  for (const { Id } of box.services) {
    const now = await api.container(Id, signal)
    const joined = `container:${box.container?.Id ?? now?.Config.Labels?.[note.box]}`
    if (now && (now.HostConfig.NetworkMode !== joined || now.HostConfig.PidMode !== joined))
      return blocked(`container ${now.Name.replace(/^\//, '')}, which is not a service of ${box.nativeId}`)
  }
  try {
    await Promise.all(box.services.map(({ Id }) => api.delete(`/containers/${Id}`, signal, { force: true, v: true })))
    return null
  } catch (error) {
    if (!isStatus(error, 409)) throw error
    return { kind: 'retryLater', why: errorText(error), afterSeconds: 1 }
  }
}

const removeDataVolumes = async (api: Api, box: Box, signal: AbortSignal): Promise<Ended> => {
  for (const { Name } of box.dataVolumes) {
    const failed = await removeVolume(api, box, Name, signal)
    if (failed !== null) return failed
  }
  return null
}

const removeContainer = async (api: Api, box: Box, graceSeconds: number, signal: AbortSignal): Promise<Ended> => {
  if (box.container === null) return removeServices(api, box, signal)
  const id = box.container.Id
  const now = await api.container(id, signal)
  if (now === null) return removeServices(api, box, signal)
  const made = madeWith({ ...now, Labels: now.Config.Labels }, [id])
  if (now.Id !== id || made?.token !== box.token || now.Config.Labels?.[note.network] !== box.network)
    return blocked(`container ${now.Name.replace(/^\//, '')}, which does not belong to ${box.nativeId}`)
  if (now.State.Running)
    // The first process forwards the TERM, and its exit kills whatever is left.
    await orNull(api.post(`/containers/${id}/stop`, undefined, signal, { t: Math.ceil(graceSeconds) + 1 }))
  const failed = await removeServices(api, box, signal)
  if (failed !== null) return failed
  try {
    // Also deletes the image's anonymous volumes. The box's own volume is named.
    await api.delete(`/containers/${id}`, signal, { force: true, v: true })
  } catch (error) {
    if (!isStatus(error, 409)) throw error
    return { kind: 'retryLater', why: errorText(error), afterSeconds: 1 }
  }
  return (await api.container(id, signal)) === null
    ? null
    : { kind: 'retryLater', why: `container ${box.nativeId} still exists`, afterSeconds: 1 }
}

const removeNetwork = async (api: Api, box: Box, id: string, signal: AbortSignal): Promise<Ended> => {
  const now = await api.network(id, signal)
  if (now === null) return null
  const name = parsePartName(now.Name)
  if (now.Id !== id || name?.token !== box.token || !agree(name, now.Labels))
    return blocked(`network ${now.Name}, which does not belong to ${box.nativeId}`)
  try {
    await api.delete(`/networks/${id}`, signal)
    return null
  } catch (error) {
    if (error instanceof EngineError && /active endpoints|in use/i.test(error.answer))
      return blocked(`an endpoint attached to its network: ${error.answer}`)
    throw error
  }
}

const removeVolume = async (api: Api, box: Box, volume: string, signal: AbortSignal): Promise<Ended> => {
  const now = await api.volume(volume, signal)
  if (now === null) return null
  const name = parsePartName(firstVolumeOf(now.Name))
  if (name?.token !== box.token || !agree(name, now.Labels) || now.Labels?.[note.network] !== box.network)
    return blocked(`volume ${now.Name}, which does not belong to ${box.nativeId}`)
  try {
    await api.delete(`/volumes/${encodeURIComponent(volume)}`, signal)
    return null
  } catch (error) {
    if (isStatus(error, 409)) return blocked(`a container that uses its volume: ${error.answer}`)
    throw error
  }
}

/** `box` must have just been located by its identity. */
export const removeBox = async (api: Api, box: Box, graceSeconds: number, signal: AbortSignal): Promise<RemoveOutcome> => {
  try {
    for (const { Id } of box.readers) await api.delete(`/containers/${Id}`, signal)
    const failed =
      (await removeContainer(api, box, graceSeconds, signal)) ??
      (await removeDataVolumes(api, box, signal)) ??
      (box.guardVolume && (await removeVolume(api, box, box.guardVolume.Name, signal))) ??
      (await removeNetworks(api, box, signal)) ??
      (await removeVolume(api, box, box.volumeName, signal))
    return failed ?? { kind: 'gone', requestId: null }
  } catch (error) {
    if (signal.aborted)
      return { kind: 'retryLater', why: `the removal of ${box.nativeId} was interrupted and will resume`, afterSeconds: null }
    if (isStatus(error, 401, 403)) return { kind: 'denied', permission: error.message }
    return { kind: 'unknown', error: errorText(error) }
  }
}

const removeNetworks = async (api: Api, box: Box, signal: AbortSignal): Promise<Ended> => {
  for (const { Id: id } of box.networks) {
    const failed = await removeNetwork(api, box, id, signal)
    if (failed !== null) return failed
  }
  return null
}
