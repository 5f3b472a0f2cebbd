/**
 * Where a database lives, as far as it can be told from inside, and whether two looks saw the same place (decisions 6). What a place does not say proves
 * nothing either way; what it says and differs is another place, because a removal by the wrong copy can't be taken back.
 */
export interface FilePlace {
  kind: 'file'
  /** `/etc/machine-id`; null where there is none. */
  machineId: string | null
  bootId: string | null
  device: string
  inode: string
  /** When the file was made, in ns; null where the file system does not say. */
  bornAt: string | null
}
export interface ServerPlace {
  kind: 'server'
  /** Of the cluster, fixed when it was made; null where it may not be read. */
  systemId: string | null
  /** Grows when a standby takes over, and when a cluster is restored to an earlier time. */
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
  /** Nothing differs, and what would tell could not be read. */
  | { kind: 'unknown'; why: string }

const elsewhere = (why: string): PlaceVerdict => ({ kind: 'elsewhere', why })
const differ = <T>(a: T | null, b: T | null): boolean => a !== null && b !== null && a !== b

const compareFiles = (then: FilePlace, now: FilePlace): PlaceVerdict => {
  if (differ(then.machineId, now.machineId)) return elsewhere('the database was last used on another machine')
  // A copy is another file; a rename, a VACUUM and a moved folder keep it.
  if (then.inode !== now.inode || differ(then.bornAt, now.bornAt))
    return elsewhere('the database file is not the one that was last used, so it was copied or restored')
  // The same file by number and birth: a mount may be made anew, and its device then has another number.
  if (then.bornAt !== null && then.bornAt === now.bornAt) return { kind: 'same' }
  // Numbers of devices are given anew at each boot; within one they say which file system it is.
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

/** What is known of a place after one more look at it: what can't be read just now is not forgotten. The two are the same place, as far as it can be told. */
export const remember = (then: Place | null, now: Place): Place => {
  if (then === null || then.kind !== now.kind) return now
  const said = Object.fromEntries(Object.entries(now).filter(([, value]) => value !== null))
  return { ...then, ...said } as Place
}

/** One line for people; nothing secret is in it. */
export const describePlace = (place: Place): string =>
  place.kind === 'file'
    ? `file inode ${place.inode} on device ${place.device} of machine ${place.machineId ?? '(no machine id)'}`
    : `database oid ${place.databaseOid} of PostgreSQL cluster ${place.systemId ?? '(not readable)'}, timeline ${place.timeline ?? '(not readable)'}`
