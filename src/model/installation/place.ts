/**
 * Identifies where a database is stored, and compares two observations of that. A missing field proves nothing. Any differing field means a
 * different location, because a deletion by the wrong copy cannot be undone.
 */
export interface FilePlace {
  kind: 'file'
  /** `/etc/machine-id`; null where there is none. */
  machineId: string | null
  bootId: string | null
  device: string
  inode: string
  /** The file's creation time in ns; null if the file system does not report it. */
  bornAt: string | null
}
export interface ServerPlace {
  kind: 'server'
  /** The cluster's immutable system identifier; null if this user may not read it. */
  systemId: string | null
  /** Increases with a failover or a point-in-time restore. */
  timeline: number | null
  /** oid of the database in the cluster. */
  databaseOid: string
  /** The commit mark that the database had when its last failover was accepted. */
  failoverMark?: number
}
export type Place = FilePlace | ServerPlace

export type PlaceVerdict =
  | { kind: 'same' }
  | { kind: 'elsewhere'; why: string }
  /** Nothing differs, but the identifying fields could not be read. */
  | { kind: 'unknown'; why: string }

const elsewhere = (why: string): PlaceVerdict => ({ kind: 'elsewhere', why })
const differ = <T>(a: T | null, b: T | null): boolean => a !== null && b !== null && a !== b

const compareFiles = (then: FilePlace, now: FilePlace): PlaceVerdict => {
  if (differ(then.machineId, now.machineId)) return elsewhere('the database was last used on another machine')
  // A copy has a new inode. A rename, a VACUUM and a moved folder keep it.
  if (then.inode !== now.inode || differ(then.bornAt, now.bornAt))
    return elsewhere('the database file is not the one that was last used, so it was copied or restored')
  // The same inode and creation time identify the file, even if a remount changed the device number.
  if (then.bornAt !== null && then.bornAt === now.bornAt) return { kind: 'same' }
  // Device numbers are reassigned at boot, so they identify a file system only within one boot.
  if (then.device !== now.device && then.bootId !== null && then.bootId === now.bootId)
    return elsewhere('the database file is on a different file system than when it was last used')
  return { kind: 'same' }
}

const compareServers = (then: ServerPlace, now: ServerPlace): PlaceVerdict => {
  if (differ(then.systemId, now.systemId)) return elsewhere('the database was last used in another PostgreSQL cluster')
  if (then.databaseOid !== now.databaseOid)
    return elsewhere('this is not the PostgreSQL database that was last used, so it was copied or restored')
  if (differ(then.timeline, now.timeline))
    return elsewhere(
      `the PostgreSQL cluster went from timeline ${then.timeline} to ${now.timeline} after a failover or a point-in-time restore, so recent transactions may be lost`,
    )
  const unread = [now.systemId === null ? 'system identifier' : '', now.timeline === null ? 'timeline' : ''].filter((one) => one !== '')
  return unread.length === 0
    ? { kind: 'same' }
    : { kind: 'unknown', why: `this database user cannot read the ${unread.join(' and the ')} of the PostgreSQL cluster` }
}

export const comparePlaces = (then: Place, now: Place): PlaceVerdict => {
  if (then.kind === 'file' && now.kind === 'file') return compareFiles(then, now)
  if (then.kind === 'server' && now.kind === 'server') return compareServers(then, now)
  return elsewhere('the data was last used in another kind of database')
}

/** What a running coordinator committed last, and on which timeline. */
export interface LastCommit {
  timeline: number | null
  mark: number
}

/**
 * A failover lost nothing if only the timeline advanced and the new primary has this coordinator's last commit.
 * A coordinator that started after the failover has nothing to compare, and cannot accept it.
 */
export const survivedFailover = (then: Place, now: Place, last: LastCommit | null, mark: number): { from: number; to: number } | null => {
  if (then.kind !== 'server' || now.kind !== 'server' || last === null || then.timeline === null || now.timeline === null) return null
  const sameCluster = now.systemId !== null && now.systemId === then.systemId && now.databaseOid === then.databaseOid
  return sameCluster && now.timeline > then.timeline && mark >= last.mark ? { from: then.timeline, to: now.timeline } : null
}

/** Another coordinator accepted a failover, but this one had committed something newer. */
export const lostInFailover = (then: Place, last: LastCommit | null): boolean =>
  then.kind === 'server' && last !== null && last.timeline !== then.timeline && (then.failoverMark ?? last.mark) < last.mark

/** Merges a new observation of the same location into the known one, keeping the fields that cannot be read right now. */
export const remember = (then: Place | null, now: Place): Place => {
  if (then === null || then.kind !== now.kind) return now
  const said = Object.fromEntries(Object.entries(now).filter(([, value]) => value !== null))
  return { ...then, ...said } as Place
}

/** One readable line, without secrets. */
export const describePlace = (place: Place): string =>
  place.kind === 'file'
    ? `file inode ${place.inode} on device ${place.device} of machine ${place.machineId ?? '(no machine id)'}`
    : `database oid ${place.databaseOid} of PostgreSQL cluster ${place.systemId ?? '(not readable)'}, timeline ${place.timeline ?? '(not readable)'}`
