/** The contents of release records, and their parsers. A record that is only partly valid is rejected. */
import { type Json, canonical } from './canonical.ts'
import { type Claim, type ClaimObjects, type BoundClaim, isSwarmKind } from './claims.ts'
import { type ReleaseName, type ReleaseUid, isReleaseUid } from '../../model/swarm/record-names.ts'

/** The format version. Records of another version are neither read nor modified. */
export const recordVersion = 1

/** Measured: an Engine accepts 1,023,999 bytes of data (older ones half of that), and at least 300 kB in a label. */
export const mostDataBytes = 500_000
export const mostLabelBytes = 300_000
/** Leasehold never writes a record that is larger than this when decompressed. */
export const mostPlainBytes = 16_000_000

/** Immutable. */
export interface HeadBody {
  uid: ReleaseUid
  clusterId: string
  release: ReleaseName
  /** The controller that created it. */
  createdBy: string
  /** ms. */
  createdAt: number
}

export interface RevisionBody {
  uid: ReleaseUid
  clusterId: string
  release: ReleaseName
  /** Its application's owner id. With the release name, it forms the full stamp. */
  owner: string
  number: number
  epoch: number
  /** ms. */
  createdAt: number
  /** SHA-256 of the manifest, in hex. */
  manifestHash: string
  manifest: string
  /** The git commit that it was rendered from. Missing if an older version wrote it or it had no repository. */
  commit?: string
  /** The wave that it was deployed in. Missing if an older version wrote it. */
  wave?: number
  claims: readonly Claim[]
  carried: readonly BoundClaim[]
}

export interface ClaimsBody {
  uid: ReleaseUid
  clusterId: string
  release: ReleaseName
}

export interface AppSetSource {
  /** A hash of repository, path and branch. It changes when the controller is pointed at another app set. */
  fingerprint: string
  /** For display, without credentials. */
  source: string
}

export interface ControllerBody {
  controllerId: string
  instanceUid: string
  /** SPKI, DER, base64. */
  publicKey: string
  clusterId: string
  appSet: AppSetSource
  /** ms. */
  createdAt: number
}

export interface Bodies {
  head: HeadBody
  revision: RevisionBody
  claims: ClaimsBody
  controller: ControllerBody
}

/** A release is `removing` while it is being deleted, and `residual` if something could not be deleted. */
export type HeadState = 'active' | 'removing' | 'residual'
export const headStates: readonly HeadState[] = ['active', 'removing', 'residual']

/** The mutable part of a head. It is stored in labels and updated conditionally on the version that was read. */
export interface HeadLabels {
  /** The full stamp. */
  stamp: string
  state: HeadState
  /** The current revision; 0: none was committed yet. */
  revision: number
  epoch: number
}

/** The mutable part of a revision. */
export interface RevisionLabels {
  state: 'intent' | 'committed'
  objects: ClaimObjects
}

export const envelopeText = (type: keyof Bodies, body: unknown, key: string): string =>
  canonical({ version: recordVersion, type, key, body: body as Json })

export const headLabelsText = (body: HeadBody, labels: HeadLabels): string =>
  canonical({ type: 'head-labels', uid: body.uid, clusterId: body.clusterId, ...labels })

/** @param data SHA-256 of the record's bytes, so that one revision's labels are never valid for another */
export const revisionLabelsText = (body: RevisionBody, data: string, labels: RevisionLabels): string =>
  canonical({ type: 'revision-labels', uid: body.uid, clusterId: body.clusterId, number: body.number, data, ...labels })

export const foldedText = (body: ClaimsBody, folded: string): string =>
  canonical({ type: 'claims-labels', uid: body.uid, clusterId: body.clusterId, folded })

export const reclaimText = (body: ControllerBody, reclaim: { epoch: number; instanceUid: string; publicKey: string }): string =>
  canonical({
    type: 'reclaim',
    controllerId: body.controllerId,
    clusterId: body.clusterId,
    epoch: reclaim.epoch,
    instanceUid: reclaim.instanceUid,
    publicKey: reclaim.publicKey,
  })

// --- parsing ------------------------------------------------------------------------------------------------------

type Fields = Readonly<Record<string, unknown>>
export const fieldsOf = (value: unknown): Fields => (typeof value === 'object' && value !== null ? (value as Fields) : {})
const isText = (value: unknown): value is string => typeof value === 'string' && value !== ''
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0
const isHash = (value: unknown): value is string => typeof value === 'string' && /^[0-9a-f]{64}$/.test(value)

const isClaim = (value: unknown): value is Claim => {
  const { id, kind, name } = fieldsOf(value)
  return isText(id) && isSwarmKind(kind) && isText(name)
}
const isBoundClaim = (value: unknown): value is BoundClaim => {
  const { object } = fieldsOf(value)
  return isClaim(value) && (object === null || isText(object))
}
const isRelease = ({ uid, clusterId, release }: Fields): boolean =>
  typeof uid === 'string' && isReleaseUid(uid) && isText(clusterId) && isText(release)

const parsers: { [T in keyof Bodies]: (fields: Fields) => boolean } = {
  head: (f) => isRelease(f) && isText(f['createdBy']) && isCount(f['createdAt']),
  revision: (f) =>
    isRelease(f) &&
    isText(f['owner']) &&
    isCount(f['number']) &&
    f['number'] > 0 &&
    isCount(f['epoch']) &&
    isCount(f['createdAt']) &&
    isHash(f['manifestHash']) &&
    typeof f['manifest'] === 'string' &&
    (f['commit'] === undefined || isText(f['commit'])) &&
    (f['wave'] === undefined || Number.isSafeInteger(f['wave'])) &&
    Array.isArray(f['claims']) &&
    f['claims'].every(isClaim) &&
    Array.isArray(f['carried']) &&
    f['carried'].every(isBoundClaim),
  claims: isRelease,
  controller: (f) =>
    isText(f['controllerId']) &&
    isText(f['instanceUid']) &&
    isText(f['publicKey']) &&
    isText(f['clusterId']) &&
    isText(fieldsOf(f['appSet'])['fingerprint']) &&
    isText(fieldsOf(f['appSet'])['source']) &&
    isCount(f['createdAt']),
}

/** Null if the value is not a valid body of that type. */
export const parseBody = <T extends keyof Bodies>(type: T, value: unknown): Bodies[T] | null =>
  parsers[type](fieldsOf(value)) ? (value as Bodies[T]) : null

/** Parses a count in a label; null if it is malformed. */
export const countIn = (text: string | undefined): number | null =>
  text !== undefined && /^(0|[1-9][0-9]{0,14})$/.test(text) ? Number(text) : null

/** Null if the map is malformed or contains a claim that the revision does not have. */
export const parseObjects = (value: unknown, body: RevisionBody): ClaimObjects | null => {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null
  const own = new Set([...body.claims, ...body.carried].map((claim) => claim.id))
  const entries = Object.entries(value)
  return entries.every(([id, object]) => own.has(id) && typeof object === 'string') ? (Object.fromEntries(entries) as ClaimObjects) : null
}

export const parseFolded = (value: unknown): BoundClaim[] | null => (Array.isArray(value) && value.every(isBoundClaim) ? value : null)
