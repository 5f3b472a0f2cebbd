/** Tells a data folder that this user's Leasehold filled from one whose files arrived in a clone or an archive. */
import { lstatSync, readFileSync, rmSync, writeFileSync, type BigIntStats } from 'node:fs'
import { join } from 'node:path'
import { bootId, findMachineId } from '../../lib/host.ts'
import { parseMapping } from '../../lib/mapping.ts'
import { sha256 } from '../../lib/sha256.ts'

export interface DataOrigin {
  /** It has a database that was created there, and nothing foreign. */
  isOwn: boolean
  /** Identifies each file that selects a coordinator or a backend and that this user's Leasehold did not write there. */
  foreign: string[]
}

const databases = ['leasehold.db', 'direct/leasehold.db']
/** Leasehold creates these for their owner only. A checkout normally does not. */
const privateEntries = ['login.json', 'serve.url', 'serve.last', 'admin.token', 'direct', 'claims']

const statOf = (path: string): BigIntStats | null => {
  try {
    return lstatSync(path, { bigint: true })
  } catch {
    return null
  }
}

const isUsers = (stat: BigIntStats): boolean => Number(stat.uid) === process.getuid?.()

/** The location that the database recorded for itself. Empty if it is unreadable. */
const recordedPlace = (file: string): string => {
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
  let database: InstanceType<typeof DatabaseSync> | undefined
  try {
    database = new DatabaseSync(file, { readOnly: true })
    database.exec('pragma busy_timeout = 5000')
    return String(database.prepare('select place from installation').get()?.['place'] ?? '')
  } catch {
    return ''
  } finally {
    database?.close()
  }
}

/** The author of a database can know neither the creation time that a copy of it will get, nor this machine's boot id. */
const wasCreatedThere = (place: string, stat: BigIntStats): boolean => {
  const { inode, bornAt, bootId: boot, machineId } = parseMapping(place) ?? {}
  if (!isUsers(stat) || inode !== String(stat.ino)) return false
  if (boot != null && boot === bootId()) return true
  return stat.birthtimeNs > 0n ? bornAt === String(stat.birthtimeNs) : machineId != null && machineId === findMachineId()
}

const restoreRecord = (data: string): string => join(data, 'restored.json')

/** A restored database names the original's location until it is adopted, so its own is recorded beside it. A rename does not change it. */
export const recordRestore = (data: string, file: string): void => {
  const { ino, birthtimeNs } = lstatSync(file, { bigint: true })
  const place = { inode: String(ino), bornAt: String(birthtimeNs), bootId: bootId(), machineId: findMachineId() }
  rmSync(restoreRecord(data), { force: true })
  writeFileSync(restoreRecord(data), JSON.stringify(place), { flag: 'wx' })
}

const wasRestoredThere = (data: string, stat: BigIntStats): boolean => {
  try {
    return lstatSync(restoreRecord(data)).isFile() && wasCreatedThere(readFileSync(restoreRecord(data), 'utf8'), stat)
  } catch {
    return false
  }
}

const contentHash = (file: string): string => {
  try {
    return sha256(readFileSync(file, 'utf8'))
  } catch {
    return 'unreadable'
  }
}

export const dataOrigin = (data: string): DataOrigin => {
  const foreign: string[] = []
  let hasDatabase = false
  for (const name of databases) {
    const stat = statOf(join(data, name))
    if (stat === null) continue
    hasDatabase = true
    const place = stat.isFile() ? recordedPlace(join(data, name)) : ''
    if (!wasCreatedThere(place, stat) && !wasRestoredThere(data, stat)) foreign.push(`${name} ${stat.ino}`)
  }
  for (const name of privateEntries) {
    const stat = statOf(join(data, name))
    if (stat === null || (isUsers(stat) && (stat.mode & 0o077n) === 0n)) continue
    foreign.push(`${name} ${stat.isFile() ? contentHash(join(data, name)) : stat.ino}`)
  }
  return { isOwn: hasDatabase && foreign.length === 0, foreign }
}
