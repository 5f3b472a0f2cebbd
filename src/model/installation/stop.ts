/**
 * Stops block removals because this database may not be the authoritative one. They are set automatically, and only an admin lifts them.
 */

import { counted, someOf } from '../../lib/counted.ts'

/** `elsewhere`: the database was started in a different location. `rewound`: a listing shows managed resources that its ledger lacks. */
export type StopCode = 'elsewhere' | 'rewound'

export interface Stop {
  /** `*`: all. */
  scope: string
  /** The text that reports the block. */
  by: string
  /** Applies only to resources created before this time, in ms; to all if it is missing. */
  madeBefore?: number
  /** Since when this database may be a copy, in ms. Missing for a fork's stop, where ownership is certain. */
  since?: number
}

/** No other copy of the database knows a ref that was issued after the stop, so its resources are removed as usual. */
export const isIssuedAfter = ({ since }: Pick<Stop, 'since'>, issuedAt: number | undefined): boolean =>
  since !== undefined && issuedAt !== undefined && issuedAt > since

const hint = 'see "leasehold admin installation"'

export const stopText = (code: StopCode, scope: string): string =>
  code === 'elsewhere'
    ? `a pause on deletions, because this database may be a copy (${hint})`
    : `a pause on deletions in ${scope}, because this database lacks records of managed resources (${hint})`

export const unlistedBoxesText =
  'boxes that are newer than a backup or copy are not listed or counted; find them with "leasehold sweep --all-projects", then "leasehold findings"'

export const unrecordedText = (count: number): string =>
  `there is no record of ${counted(count, 'machine')} that this installation created; "leasehold findings" lists each as a contradiction`

export const recordedElsewhereText = (count: number): string =>
  `another project has the record of ${counted(count, 'box', 'boxes')} from after the restored backup that may be this project's; ask an operator of all projects for "leasehold findings"`

/** For the holder of a lease that the coordinator does not know. Nothing expires it, and `stop` cannot find it. */
export const unknownLeaseText = (id: string): string =>
  `the coordinator has no record of lease ${id}, perhaps because its database was restored. Its box may still exist: ask an operator to find it with "leasehold findings"`

const leftTo = 'the fork of this database: it belongs to installation'

/**
 * Whether a block's text is that of a fork. The resource then belongs to the other installation permanently, and not even its backstop is
 * extended.
 */
export const isLeftByFork = (by: string): boolean => by.startsWith(leftTo)

/**
 * The stop under which another database may have leased or deleted this box, so that it must not be leased here, and only a hold, freeze or
 * retention postpones its backstop. Null if there is none, or the box was created after it. The stop's own millisecond counts as before it.
 * @param made `at` is in ms; an unknown `scope` matches any stop
 */
export const stopForPossibleCopy = (made: { scope: string | null; at: number }, stops: readonly Stop[]): string | null =>
  stops.find(
    ({ scope, madeBefore, since }) =>
      (scope === '*' || made.scope === null || scope === made.scope) &&
      (madeBefore === undefined ? since === undefined || made.at <= since : made.at < madeBefore),
  )?.by ?? null

const mostNamed = 20

/** Names the boxes that only a forked copy knew. If the copy is a backup of a stopped database, that database knows them too. */
export const leftByForkText = (left: readonly string[]): string => {
  const more = left.length > mostNamed ? ', listed in the installation.forked event' : ''
  return `boxes created while removals were stopped may still exist: ${someOf(left, mostNamed)}${more}. Unless the original installation lists them, delete them at the provider`
}

/** A fork stores this as the error of each attempt that began while removals were stopped. Stored rows are matched by it, so do not edit it. */
export const abandonedByForkText =
  'this database created the box as a copy and was then forked, so neither installation will delete it. Unless the original lists the box, delete it at the provider'

export const isAbandonedByFork = (attempt: { error: string | null } | undefined): boolean => attempt?.error === abandonedByForkText

/** After a fork, everything created earlier belongs permanently to the original installation. */
export const forkStop = (former: readonly string[], heldSince: number): Stop[] =>
  heldSince === 0 ? [] : [{ scope: '*', by: `${leftTo} ${former.at(-1) ?? '?'}`, madeBefore: heldSince }]
