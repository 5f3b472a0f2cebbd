/**
 * The identity of a box: boot id, namespace, and its first process's pid and start time. A pid is reused within days and a namespace's
 * inode within moments, so neither counts alone.
 */
import type { ResourceIdentity } from '../contract.ts'
import { innermostPid, pidNamespaceInode, processEnvironment, processStat, bootId } from '../../lib/host.ts'
import { tag } from './words.ts'

/** The facts that a box's first process writes of itself. `inode` is null for a session box. */
export interface InitFacts {
  boot: string
  inode: string | null
  pid: number
  start: string
}

const initLine = /^([0-9a-f-]{36})[ :](\d+|session)[ :](\d+)[ :](\d+)$/

const parse = (text: string): InitFacts | null => {
  const [, boot, inode, pid, start] = initLine.exec(text) ?? []
  if (!boot || !inode || !pid || !start || Number(pid) < 2) return null
  return { boot, inode: inode === 'session' ? null : inode, pid: Number(pid), start }
}

/** Reads the box's `init` file; null when it is not what an init writes. */
export const parseInitFile = (text: string): InitFacts | null => parse(text.trim())

export const immutableIdOf = (init: InitFacts): string => `${init.boot}:${init.inode ?? 'session'}:${init.pid}:${init.start}`

const unstarted = 'unstarted:'
/** The id of a box whose first process never reported. It has only its token, which is unique. */
export const unstartedId = (token: string): string => `${unstarted}${token}`

export type BoxIdentity = { kind: 'started'; init: InitFacts } | { kind: 'unstarted'; token: string }

/** Null for text that this provider never wrote. */
export const parseImmutableId = (text: string): BoxIdentity | null => {
  if (text.startsWith(unstarted) && text.length > unstarted.length) return { kind: 'unstarted', token: text.slice(unstarted.length) }
  const init = parse(text)
  return init === null ? null : { kind: 'started', init }
}

/** `<ref>-<attempt number>` */
export const parseNativeId = (text: string): { ref: string; attemptNumber: number } | null => {
  const [, ref, number] = /^([a-z][a-z0-9]{11})-(\d{1,9})$/.exec(text) ?? []
  return ref && number ? { ref, attemptNumber: Number(number) } : null
}

/**
 * `alive`: this exact process runs.
 * `ending`: the kernel is terminating it and the rest of its namespace.
 * `dead`: it is gone, and so is its namespace, whose first process always ends last.
 * `foreign`: the numbers match a process that is not the first of a box with these tags. The record is wrong, and the process must not be
 * touched.
 */
export type InitState = 'alive' | 'ending' | 'dead' | 'foreign'

/** `expected`: the ref, and the attempt's token where it is known, that the process must have been started with. */
export const initState = (init: InitFacts, expected: { ref: string; token: string | null }): InitState => {
  const boot = bootId()
  if (boot === null) throw new Error('this machine has no boot id, so processes cannot be distinguished from those of an earlier boot')
  if (init.boot !== boot) return 'dead'
  const stat = processStat(init.pid)
  if (stat === null || stat.start !== init.start || (!stat.alive && stat.state === 'Z')) return 'dead'
  if (!stat.alive) return 'ending'
  const environment = processEnvironment(init.pid)
  const inode = pidNamespaceInode(init.pid)
  // What was read counts only if the process was still the same one afterwards.
  const after = processStat(init.pid)
  if (after === null || after.start !== init.start) return 'dead'
  if (!after.alive) return after.state === 'Z' ? 'dead' : 'ending'
  if (environment.kind !== 'read' || environment.values.get(tag.ref) !== expected.ref) return 'foreign'
  if (expected.token !== null && environment.values.get(tag.attempt) !== expected.token) return 'foreign'
  if (init.inode === null) return 'alive'
  const ownNamespace = inode === null || inode === pidNamespaceInode('self')
  return inode === init.inode && !ownNamespace && innermostPid(init.pid) === 1 ? 'alive' : 'foreign'
}

/** Immutable facts, used as evidence and for entering the box. */
export const factsOf = (
  identity: BoxIdentity,
  box: { folder: string; token: string; userNamespace: boolean; observer?: string },
): Record<string, string> => {
  const common = { folder: box.folder, attemptToken: box.token, ...(box.observer ? { observer: box.observer } : {}) }
  if (identity.kind === 'unstarted') return common
  const { boot, inode, pid, start } = identity.init
  const process = { ...common, bootID: boot, pid: String(pid), startTicks: start }
  if (inode === null) return { ...process, mode: 'session' }
  return { ...process, mode: 'namespace', pidNamespaceInode: inode, userNamespace: String(box.userNamespace) }
}

/**
 * Why the box cannot be inspected from here, or null. Pids are meaningful only in the PID namespace of the coordinator that created it, and
 * two coordinators may share a machine id and a data folder. `observer` is that namespace's inode. A box from another boot is dead
 * everywhere.
 */
export const seenFromElsewhere = ({ observer, bootID }: { observer?: string | undefined; bootID: string }): string | null =>
  observer === undefined || observer === pidNamespaceInode('self') || bootID !== bootId()
    ? null
    : 'this coordinator sees a different process table than the one that created the box'

/** Checks scope, location and kind, which must match before an identity's ids are used. */
export const isOurKind = (resource: ResourceIdentity, own: Pick<ResourceIdentity, 'scope' | 'location' | 'kind'>): boolean =>
  resource.scope === own.scope && resource.location === own.location && resource.kind === own.kind
