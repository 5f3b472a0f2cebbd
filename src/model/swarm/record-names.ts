/** The names and labels of records on a Swarm. The labels of deployed objects are in `swarm/stamp.ts`. */
declare const brand: unique symbol
/** A release's permanent id: 12 random characters, starting with a letter. */
export type ReleaseUid = string & { readonly [brand]: 'ReleaseUid' }
export type ReleaseName = string & { readonly [brand]: 'ReleaseName' }

const uidText = '[a-z][a-z0-9]{11}'
const uidPattern = new RegExp(`^${uidText}$`)
export const isReleaseUid = (text: string): text is ReleaseUid => uidPattern.test(text)
export const releaseUidLength = 12

export const recordLabels = {
  /** The record's type. Only records have this label. */
  record: 'leasehold.record',
  /** The full stamp, never blank. Absent means unowned. */
  owner: 'leasehold.owner',
  state: 'leasehold.state',
  revision: 'leasehold.revision',
  epoch: 'leasehold.epoch',
  /** On a revision: its active claims, with the ids of the created objects. */
  objects: 'leasehold.objects',
  /** On the claims record: all folded claims. */
  folded: 'leasehold.folded',
  key: 'leasehold.key',
  signature: 'leasehold.signature',
  // On a controller's registration.
  holder: 'leasehold.holder',
  beat: 'leasehold.beat',
  appSet: 'leasehold.appset',
  source: 'leasehold.source',
  reclaims: 'leasehold.reclaims',
} as const

export type RecordType = 'head' | 'revision' | 'claims' | 'controller'

export const recordName = {
  head: (uid: ReleaseUid) => `leasehold.rel.${uid}`,
  revision: (uid: ReleaseUid, number: number) => `leasehold.rev.${uid}.${number}`,
  claims: (uid: ReleaseUid) => `leasehold.claims.${uid}`,
  controller: (controllerId: string) => `leasehold.ctl.${controllerId}`,
} as const

export type ParsedName =
  | { type: 'head' | 'claims'; uid: ReleaseUid }
  | { type: 'revision'; uid: ReleaseUid; number: number }
  | { type: 'controller'; controllerId: string }

const release = new RegExp(`^leasehold\\.(rel|claims)\\.(${uidText})$`)
const revision = new RegExp(`^leasehold\\.rev\\.(${uidText})\\.([1-9][0-9]{0,8})$`)
const controller = /^leasehold\.ctl\.([A-Za-z0-9._-]*[A-Za-z0-9])$/

/** The match is exact and case-sensitive: a similar name is not a record. */
export const parseRecordName = (name: string): ParsedName | null => {
  const [, which, of] = release.exec(name) ?? []
  if (of !== undefined) return { type: which === 'rel' ? 'head' : 'claims', uid: of as ReleaseUid }
  const [, uid, number] = revision.exec(name) ?? []
  if (uid !== undefined) return { type: 'revision', uid: uid as ReleaseUid, number: Number(number) }
  const id = controller.exec(name)?.[1]
  return id === undefined ? null : { type: 'controller', controllerId: id }
}

/** Whether a config looks like a record by its name or label. If so, it is either read as one or reported. */
export const looksLikeRecord = (config: { name: string; labels: Readonly<Record<string, string>> }): boolean =>
  /^leasehold\./i.test(config.name) || Object.hasOwn(config.labels, recordLabels.record)
