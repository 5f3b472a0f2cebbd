/** Resolves a recorded identity to its box, or to proof of its absence. */
import type { ScopeId } from '../../model/ids.ts'
import type { Contradiction, ResourceIdentity } from '../contract.ts'
import type { Api } from './api.ts'
import { currentNetworkOf, guardVolumeOf, isEngineId, parsePartName, refOfNativeId } from './identity.ts'
import { assemble, type Box, contradictionOf, lookAt } from './look.ts'
import { lastScopeOf, scopeNow } from './scope.ts'
import { recordedDataVolumes, recordedServices } from './services/plan.ts'
import { engineLocation, ownerKind } from './words.ts'

export type Located =
  | { kind: 'box'; box: Box; contradictions: Contradiction[] }
  | { kind: 'absent'; proof: string; contradictions: Contradiction[] }
  /** The existing object does not match the identity. */
  | { kind: 'replaced'; why: string }
  | { kind: 'unknown'; error: string }

/** Why the box cannot be acted on. */
export const notThere = (located: Exclude<Located, { kind: 'box' }>): string =>
  located.kind === 'unknown' ? located.error : located.kind === 'absent' ? located.proof : located.why

interface Named {
  ref: string
  network: string
  /** Differs from `network` after a repair. */
  currentNetwork: string
  volume: string | undefined
  container: string | undefined
  services: string[]
  dataVolumes: string[]
}

/** Null for an identity that this provider would not write. */
const named = (resource: ResourceIdentity): Named | null => {
  const { location, kind, nativeId, immutableId, facts } = resource
  const ref = refOfNativeId(nativeId)
  const { volume, container } = facts
  if (location !== engineLocation || kind !== ownerKind || ref === null || !isEngineId(immutableId)) return null
  if (volume !== undefined && parsePartName(volume)?.nativeId !== nativeId) return null
  if (container !== undefined && !isEngineId(container)) return null
  return {
    ref,
    network: immutableId,
    currentNetwork: currentNetworkOf(resource),
    volume,
    container,
    services: Object.values(recordedServices(facts)),
    dataVolumes: recordedDataVolumes(facts),
  }
}

/** Reads each recorded part by id, because a listing by label can miss one. */
const leftOf = async (
  api: Api,
  { currentNetwork, volume, container, services, dataVolumes }: Named,
  signal: AbortSignal,
): Promise<string | null> => {
  for (const id of services) if (await api.container(id, signal)) return `container ${id}`
  for (const name of dataVolumes) if (await api.volume(name, signal)) return `volume ${name}`
  const [net, vol, guard, con] = await Promise.all([
    api.network(currentNetwork, signal),
    volume === undefined ? null : api.volume(volume, signal),
    volume === undefined ? null : api.volume(guardVolumeOf(volume), signal),
    container === undefined ? null : api.container(container, signal),
  ])
  if (net !== null) return `network ${net.Name}`
  if (vol !== null) return `volume ${vol.Name}`
  if (guard !== null) return `volume ${guard.Name}`
  return con === null ? null : `container ${con.Name.replace(/^\//, '')}`
}

const isOfOtherAttempt = (box: Box, { nativeId, facts }: ResourceIdentity): boolean =>
  box.nativeId !== nativeId || (facts['attemptToken'] ?? box.token) !== box.token || (facts['volume'] ?? box.volumeName) !== box.volumeName

/** @throws if a call fails, since nothing is known then */
export const locate = async (api: Api, resource: ResourceIdentity, signal: AbortSignal): Promise<Located> => {
  const name = named(resource)
  if (name === null) return { kind: 'replaced', why: `${resource.nativeId} (${resource.immutableId}) is not a valid box identity` }
  const known = name.container === undefined ? [] : [name.container]
  const { boxes, strays } = await lookAt(api, name.ref, signal, known, name.services)
  const box = boxes.find((one) => one.network === name.network)
  const contradictions = strays.map(contradictionOf)
  const scope = await sameEngine(api, resource.scope, signal)
  if (scope !== null) return { kind: 'unknown', error: scope }
  if (box === undefined) {
    const left = await leftOf(api, name, signal)
    if (left !== null) return { kind: 'replaced', why: `${left} exists but does not belong to box ${resource.nativeId}` }
    // Checked last, to cover the earlier reads: a different Engine's answers prove nothing.
    const still = await sameEngine(api, resource.scope, signal)
    if (still !== null) return { kind: 'unknown', error: still }
    return {
      kind: 'absent',
      proof: `the Docker Engine returned "not found" for the network, volume and container of ${resource.nativeId}`,
      contradictions,
    }
  }
  if (isOfOtherAttempt(box, resource))
    return { kind: 'replaced', why: `network ${name.network} belongs to box ${box.nativeId}, which another attempt created` }
  if (name.container === undefined || box.container === null || box.container.Id === name.container)
    return { kind: 'box', box, contradictions }
  // The recorded container is not listed for this box: another one has replaced it.
  const stray = `container ${box.container.Id} has all the labels of ${resource.nativeId} but is not the container that was created`
  if ((await api.container(name.container, signal)) !== null)
    return { kind: 'replaced', why: `container ${name.container} does not belong to box ${resource.nativeId}` }
  return {
    kind: 'box',
    box: { ...box, container: null },
    contradictions: [
      ...contradictions,
      { nativeId: `container:${box.container.Id.slice(0, 12)}`, location: engineLocation, ref: box.ref, why: stray },
    ],
  }
}

/**
 * Like `locate`, but finds a running box with one call, and then reports only its container. An Engine that has replaced the last
 * one lacks the recorded random id. This is enough to use a box, and never to delete one.
 */
export const locateForUse = async (api: Api, resource: ResourceIdentity, signal: AbortSignal): Promise<Located> => {
  const name = named(resource)
  if (name?.container === undefined || lastScopeOf(api) !== resource.scope) return locate(api, resource, signal)
  const containers = await api.containers({ id: [name.container] }, signal)
  const [box] = assemble({ containers, networks: [], volumes: [] }, [name.container]).boxes
  const isRunning = box?.container?.Id === name.container && box.container.State === 'running'
  return isRunning && box.network === name.network && !isOfOtherAttempt(box, resource)
    ? { kind: 'box', box, contradictions: [] }
    : locate(api, resource, signal)
}

/** Null if it is the expected Engine. Otherwise the reason why the resource cannot be checked here. */
const sameEngine = async (api: Api, expected: ScopeId, signal: AbortSignal): Promise<string | null> => {
  const { scope } = await scopeNow(api, signal)
  return scope === expected ? null : `the responding Docker Engine is ${scope}, but the box belongs to ${expected}`
}
