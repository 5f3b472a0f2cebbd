/** What this installation knows about itself when it classifies a listing, and how it detects that its ledger was rewound. */
import type { ObservedResource } from './observed-resource.ts'
import type { Group } from './group.ts'
import type { MacVerdict } from '../labels/mac.ts'
import type { VerdictReason } from './verdict-reasons.ts'

export interface OwnIdentity {
  /** This database's installation ids before forks. Resources with them belong to another installation. */
  former: readonly string[]
  /** Refs issued before this time belong to a former installation, in ms; 0 if it was never forked. */
  heldSince: number
  /** The latest epoch that this database has issued. */
  epoch: number
  /** When the database was last adopted, in ms; null if never. */
  adoptedAt: number | null
  /** Since when created resources have a signed tag, in ms; null if the provider has no room for it. */
  macSince: number | null
  verifyMac(tags: ObservedResource['tags'], scope: string): MacVerdict
}

/** Whether the resource would have a signed tag if this installation had created it. False if its age is unknown. */
export const macExpected = (own: OwnIdentity, observed: ObservedResource): boolean =>
  own.macSince !== null && observed.createdAt !== null && observed.createdAt > own.macSince

/** Evidence of resources that this installation created and its ledger lacks. */
export interface Rewind {
  ref: string
  reason: VerdictReason
  /** From a valid signed tag; null if there is none. */
  epoch: number | null
  createdAt: number | null
}

/** Only a resource from after the last adoption, or of a newer epoch, shows that another database still uses this installation's id. */
export const outlivesAdoption = ({ epoch, createdAt }: Rewind, own: Pick<OwnIdentity, 'epoch' | 'adoptedAt'>): boolean =>
  own.adoptedAt === null || (epoch !== null && epoch > own.epoch) || (createdAt !== null && createdAt > own.adoptedAt)

const rewindReasons: readonly VerdictReason[] = [
  'contradiction.unknown-ref-of-ours',
  'contradiction.unknown-attempt',
  'contradiction.newer-epoch',
]

/** Whether this group shows that the ledger was rewound. Null for a resource that predates an adoption. */
export const rewindOf = (reason: VerdictReason, group: Group, own: OwnIdentity): Rewind | null => {
  if (!rewindReasons.includes(reason)) return null
  const epochs = group.members.flatMap((member) => {
    const mac = own.verifyMac(member.tags, member.resource.scope)
    return mac.kind === 'valid' ? [mac.epoch] : []
  })
  const made = group.members.flatMap((member) => (member.createdAt === null ? [] : [member.createdAt]))
  const epoch = epochs.length === 0 ? null : Math.max(...epochs)
  const createdAt = made.length === 0 ? null : Math.max(...made)
  // Without a valid signature, an unknown attempt may be anyone's.
  if (reason === 'contradiction.unknown-attempt' && epoch === null) return null
  const rewind = { ref: group.ref ?? '', reason, epoch, createdAt }
  return outlivesAdoption(rewind, own) ? rewind : null
}
