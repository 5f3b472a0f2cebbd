/** One pass over `/proc`: each process's box and ref. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { errorText } from '../../lib/redact.ts'
import { coalesce } from '../../lib/coalesce.ts'
import { type ProcessStat, isDenial, kernelThreads, listPids, pidNamespaceInode, processEnvironment, processStat } from '../../lib/host.ts'
import { tag } from './words.ts'

export interface TableEntry extends ProcessStat {
  /** Null where it may not be read. */
  namespace: string | null
  /** The tags that it was started with; null where it has none, or may not be read. */
  ref: string | null
  attempt: string | null
}

export interface ProcessTable {
  entries: Map<number, TableEntry>
  /**
   * Processes whose environment may not be read: other users', or guarded ones. Boxes are found by their folders and namespaces, so all
   * that could go unseen in them is a copied tag.
   */
  denied: number
  /** Why the pass is incomplete, or null. Absence is never concluded from an incomplete table. */
  incomplete: string | null
}

/** Reads between two turns of the event loop, so that a big machine does not hold up the API. */
const batch = 64

const pass = async (): Promise<ProcessTable> => {
  const pids = listPids()
  const entries = new Map<number, TableEntry>()
  if (pids === null) return { entries, denied: 0, incomplete: 'cannot list /proc' }
  // Kernel threads are in no box, and often most of /proc. They are listed after the pids, so a reused pid hides no process that still runs.
  const skipped = kernelThreads()
  let denied = 0
  for (const [index, pid] of pids.filter((one) => !skipped.has(one)).entries()) {
    if (index % batch === batch - 1) await nextTurn()
    try {
      const namespace = pidNamespaceInode(pid)
      const environment = processEnvironment(pid)
      const stat = processStat(pid)
      if (stat === null) continue
      if (environment.kind === 'denied' && stat.alive) denied += 1
      const values = environment.kind === 'read' ? environment.values : null
      entries.set(pid, { ...stat, namespace, ref: values?.get(tag.ref) ?? null, attempt: values?.get(tag.attempt) ?? null })
    } catch (error) {
      if (!isDenial(error)) return { entries, denied, incomplete: `cannot read process ${pid}: ${errorText(error)}` }
      denied += 1
    }
  }
  return { entries, denied, incomplete: null }
}

/** Calls that wait at the same time share one pass; it begins after the last of them was made, so it is fresh for all. */
const sharedPass = coalesce<null, ProcessTable>(
  async (calls) => {
    const table = await pass()
    return calls.map(() => table)
  },
  { largest: Number.MAX_SAFE_INTEGER },
)

/** Throws `signal.reason` when aborted. */
export const readTable = async (signal: AbortSignal): Promise<ProcessTable> => {
  signal.throwIfAborted()
  const table = await sharedPass(null)
  signal.throwIfAborted()
  return table
}

/** Like `readTable`, but throws if the pass is incomplete, so a process missing from the result is proven absent. */
export const readWholeTable = async (signal: AbortSignal): Promise<ProcessTable> => {
  const table = await readTable(signal)
  if (table.incomplete !== null) throw new Error(table.incomplete)
  return table
}

/**
 * All processes of a namespace, dead ones that nobody has collected included. One in a nested namespace has an ancestor here, because a
 * process never leaves its PID namespace upwards and orphans go to its first process.
 */
export const namespaceMembers = (table: ProcessTable, inode: string): Set<number> => {
  const verdicts = new Map<number, boolean>()
  for (const pid of table.entries.keys()) {
    // Iterative, because a box controls the depth of its process tree.
    const path: number[] = []
    let verdict: boolean | undefined
    for (let at = pid; verdict === undefined; at = table.entries.get(at)?.parent ?? 0) {
      const entry = table.entries.get(at)
      verdict =
        verdicts.get(at) ?? (entry === undefined || path.length > table.entries.size ? false : entry.namespace === inode || undefined)
      path.push(at)
    }
    for (const one of path) if (!verdicts.has(one)) verdicts.set(one, verdict)
  }
  return new Set([...table.entries.keys()].filter((pid) => verdicts.get(pid)))
}

export interface RecordedSession {
  sid: number
  start: string
}

export interface SessionLook {
  members: Set<number>
  /** Live processes of a recorded session with no other evidence of ownership. Reported, never signalled. */
  strays: number[]
}

/**
 * The members of a session box. A recorded session counts as a whole while its leader is the recorded process and has the box's tags.
 * Otherwise only its tagged processes count, because session ids are reused and a box can forge a record. A recorded leader without the
 * tags (after `env -i`) is a stray, as are the untagged processes in its session.
 */
export const lookAtSessions = (
  table: ProcessTable,
  sessions: readonly RecordedSession[],
  own: { ref: string; token: string },
): SessionLook => {
  const carries = (entry: TableEntry): boolean => entry.ref === own.ref && entry.attempt === own.token
  const recorded = new Map(sessions.map((session) => [session.sid, session.start]))
  const members = new Set<number>()
  const strays: number[] = []
  for (const entry of table.entries.values()) {
    const start = recorded.get(entry.session)
    if (start === undefined) continue
    const leader = table.entries.get(entry.session)
    if (leader !== undefined && leader.start !== start) continue
    if ((leader !== undefined && carries(leader)) || carries(entry)) members.add(entry.pid)
    else if (leader !== undefined && entry.alive) strays.push(entry.pid)
  }
  return { members, strays }
}
