/**
 * The identity of a box. Its **network** is created first, and the Engine never reuses a network id, so that is the box's immutable id. The
 * volume and the container carry it from creation, so any remaining part identifies its box. The network and the volume have the attempt's
 * token in their immutable names, and the container is created with both. These attributes are the second proof of ownership, beside the
 * labels. A network that replaces a pruned one carries the first one's id too, so a repair keeps the identity.
 *
 * A volume has no id, and its creation time changes when it is written to (seen on 20.10). It is identified by its labels and its name,
 * which contains the token.
 */
import type { ScopeId } from '../../model/ids.ts'
import type { CreateRequest, ResourceIdentity } from '../contract.ts'
import type { Labels } from './api.ts'
import { dataSuffix, planLabel, type PlannedService } from './services/plan.ts'
import { engineLocation, guardFolder, note, ownerKind, tag } from './words.ts'

/** `leasehold-<ref>-<attempt number>`: the container's name, and the box's. */
export const nativeIdOf = (ref: string, attemptNumber: number | string): string => `leasehold-${ref}-${attemptNumber}`

/** The name of the network and the volume. */
export const partName = (request: Pick<CreateRequest, 'ref' | 'attemptNumber' | 'attemptToken'>): string =>
  `${nativeIdOf(request.ref, request.attemptNumber)}-${request.attemptToken}`

const guardSuffix = '.guard'
/** The second volume of a direct box is named after its first. */
export const guardVolumeOf = (volume: string): string => `${volume}${guardSuffix}`
/** The name of a box's first volume, from that of any. */
export const firstVolumeOf = (volume: string): string =>
  volume.endsWith(guardSuffix) ? volume.slice(0, -guardSuffix.length) : volume.replace(dataSuffix, '')

export interface PartName {
  nativeId: string
  ref: string
  token: string
}

const partPattern = /^(leasehold-([a-z][a-z0-9]{11})-\d{1,9})-([A-Za-z0-9_.-]{16,64})$/

/** Null for a name that no attempt would give. */
export const parsePartName = (name: string): PartName | null => {
  const [, nativeId, ref, token] = partPattern.exec(name) ?? []
  return nativeId && ref && token ? { nativeId, ref, token } : null
}

/** Null for text that this provider never wrote. */
export const refOfNativeId = (nativeId: string): string | null => /^leasehold-([a-z][a-z0-9]{11})-\d{1,9}$/.exec(nativeId)?.[1] ?? null

/** Whether this is an Engine id of a network or container. */
export const isEngineId = (text: string): boolean => /^[0-9a-f]{64}$/.test(text)

/** The id of the network that the box was last recorded with. */
export const currentNetworkOf = ({ immutableId, facts }: ResourceIdentity): string => facts['network'] ?? immutableId

export interface BoxFacts {
  token: string
  volume: string
  /** Null unless it is a direct box. */
  guardVolume: string | null
  /** Null: it was never seen, or is gone. */
  container: string | null
  folder: string | null
  user: string | null
}

export const identityOf = (scope: ScopeId, nativeId: string, network: string, facts: BoxFacts): ResourceIdentity => ({
  scope,
  location: engineLocation,
  kind: ownerKind,
  nativeId,
  immutableId: network,
  facts: {
    attemptToken: facts.token,
    volume: facts.volume,
    ...(facts.guardVolume === null ? {} : { guardVolume: facts.guardVolume }),
    ...(facts.container === null ? {} : { container: facts.container }),
    ...(facts.folder === null ? {} : { folder: facts.folder }),
    ...(facts.user === null ? {} : { user: facts.user }),
  },
})

/** @param folders the `VOLUME` folders of the box's own image that get a volume */
export const volumeLabels = (folders: readonly string[]): Labels =>
  folders.length === 0 ? {} : { [note.volumes]: String(folders.length), [note.volumeFolders]: JSON.stringify(folders) }

/** The labels of every object of one create. Objects created after the network also get its id. */
export const labelsOf = (
  request: CreateRequest,
  made: { network: string | null; folder: string; user: string; services?: readonly PlannedService[]; volumeFolders?: readonly string[] },
): Record<string, string> => ({
  ...request.labels,
  [tag.ref]: request.ref,
  [tag.installation]: request.installation,
  [tag.attempt]: request.attemptToken,
  ...(request.mac === null ? {} : { [tag.mac]: request.mac }),
  [note.name]: request.name,
  [note.folder]: made.folder,
  [note.user]: made.user,
  ...(made.services?.length ? { [note.services]: planLabel(made.services) } : {}),
  ...volumeLabels(made.volumeFolders ?? []),
  ...(request.direct ? { [note.guard]: guardFolder } : {}),
  ...(made.network === null ? {} : { [note.network]: made.network }),
})

/** Whether the labels match the name. */
export const agree = (name: PartName, labels: Labels | null): boolean =>
  labels?.[tag.ref] === name.ref && labels[tag.attempt] === name.token
