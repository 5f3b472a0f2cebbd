/**
 * On which nodes the volumes of a release were taken away, and on which nobody could look (prune R46-R52; 7.4). Nodes are compared by their ids, never counted:
 * one that was taken out of the Swarm between deploy and removal lets a count be right and the data stay (R52).
 *
 * The rows are kept with the release as a residual, over restarts, and `coverageOf` is asked again in every pass, and when a node comes back.
 */
import { nodeText, type Read, type SwarmNode } from './facts.ts'

/**
 * - `done`: its volumes of the release are deleted. `nothing`: it has none.
 * - `drained`, `down`: it is there and can't be reached by a task. `left`: it is in the Swarm no more.
 * - `refused`: it was asked, and kept a volume: in use, or in doubt. `failed`: it was asked, and it went wrong.
 * - `unreached`: it was not asked.
 */
export type Coverage = (typeof coverages)[number]
export const coverages = ['done', 'nothing', 'drained', 'down', 'left', 'refused', 'failed', 'unreached'] as const

export interface RecordedNode {
  id: string
  hostname: string | null
}

/** A person says that nobody will see the volumes of a node again that has left (prune 7.4). */
export interface Acknowledged {
  by: string
  reason: string
}

export interface CoverageRow {
  nodeId: string
  hostname: string | null
  coverage: Coverage
  /** Names of volumes that were deleted there, by this answer or an earlier one. */
  deleted: readonly string[]
  /** Names of volumes that are known to be there still. */
  left: readonly string[]
  /** One sentence; null: there is nothing to add. */
  why: string | null
  acknowledged: Acknowledged | null
}

/** What a node said in this pass. */
export type NodeAnswer =
  | { kind: 'asked'; deleted: readonly string[]; kept: readonly { name: string; why: string }[] }
  | { kind: 'failed'; deleted: readonly string[]; why: string }

export type Targets = { read: true; nodes: readonly (RecordedNode & { now: SwarmNode | null })[] } | { read: false; why: string }

/** The nodes on record as having run the release, and all that the Swarm has now. No node at all is no answer (prune R49). */
export const targetNodes = (recorded: readonly RecordedNode[], current: Read<readonly SwarmNode[]>): Targets => {
  if (!current.read) return { read: false, why: `the nodes could not be listed: ${current.why}` }
  if (current.value.length === 0) return { read: false, why: 'the Swarm lists no nodes, so none was checked' }
  const now = new Map(current.value.map((one) => [one.id, one]))
  const gone = recorded.filter((one) => !now.has(one.id))
  const names = new Map(gone.map((one) => [one.id, one]))
  return {
    read: true,
    nodes: [
      ...current.value.map((one) => ({ id: one.id, hostname: one.hostname, now: one })),
      ...[...names.values()].map(({ id, hostname }) => ({ id, hostname, now: null })),
    ],
  }
}

const notAsked = (now: SwarmNode | null): { coverage: Coverage; why: string } => {
  if (now === null) return { coverage: 'left', why: 'the node has left the Swarm' }
  if (now.state !== 'ready') return { coverage: 'down', why: `the Swarm reports the node as ${now.state}` }
  if (now.availability !== 'active')
    return { coverage: 'drained', why: `the node's availability is ${now.availability}, so it runs no tasks` }
  return { coverage: 'unreached', why: 'the node is unreachable: set volumeJobImage, or set nodeEngines to a reachable address' }
}

export const isCovered = ({ coverage, acknowledged }: CoverageRow): boolean =>
  coverage === 'done' || coverage === 'nothing' || (coverage === 'left' && acknowledged !== null)

/**
 * @param before the rows of the pass before; what was done stays done, and is not forgotten when a node leaves
 * @param answers by node id; a node without one was not asked
 */
export const coverageOf = (
  targets: Extract<Targets, { read: true }>['nodes'],
  answers: ReadonlyMap<string, NodeAnswer>,
  before: readonly CoverageRow[],
): CoverageRow[] => {
  const earlier = new Map(before.map((one) => [one.nodeId, one]))
  const ids = new Set(targets.map((one) => one.id))
  // A node of an earlier row that is neither listed nor on record any more has left with what it had.
  const lost = before.filter((one) => !ids.has(one.nodeId)).map(({ nodeId, hostname }) => ({ id: nodeId, hostname, now: null }))
  return [...targets, ...lost].map((target) => rowOf(target, answers.get(target.id), earlier.get(target.id)))
}

const rowOf = (
  { id, hostname, now }: RecordedNode & { now: SwarmNode | null },
  answer: NodeAnswer | undefined,
  before: CoverageRow | undefined,
): CoverageRow => {
  const row = { nodeId: id, hostname: hostname ?? before?.hostname ?? null, acknowledged: null }
  const deleted = [...new Set([...(before?.deleted ?? []), ...(answer?.deleted ?? [])])].toSorted()
  if (answer === undefined) {
    if (before?.coverage === 'done' || before?.coverage === 'nothing') return { ...before, ...row }
    const { coverage, why } = notAsked(now)
    // What was acknowledged of a node that had left is open again once that node is back.
    const acknowledged = coverage === 'left' ? (before?.acknowledged ?? null) : null
    return { ...row, coverage, deleted, left: before?.left ?? [], why, acknowledged }
  }
  if (answer.kind === 'failed') return { ...row, coverage: 'failed', deleted, left: before?.left ?? [], why: answer.why }
  if (answer.kept.length === 0) return { ...row, coverage: deleted.length > 0 ? 'done' : 'nothing', deleted, left: [], why: null }
  const why = answer.kept.map((one) => `${one.name}: ${one.why}`).join('; ')
  return { ...row, coverage: 'refused', deleted, left: answer.kept.map((one) => one.name), why }
}

/** Every target was asked and has nothing left (prune 7.4). Of no rows nothing is said: nothing was looked at. */
export const isComplete = (rows: readonly CoverageRow[]): boolean => rows.length > 0 && rows.every(isCovered)

export const openRows = (rows: readonly CoverageRow[]): CoverageRow[] => rows.filter((one) => !isCovered(one))

export type Acknowledgement = { ok: true; rows: CoverageRow[] } | { ok: false; why: string }

/** Only of a node that has left: every other row ends by the node being asked (prune 7.4). A reason is required. */
export const acknowledge = (rows: readonly CoverageRow[], nodeId: string, said: Acknowledged): Acknowledgement => {
  const row = rows.find((one) => one.nodeId === nodeId)
  if (row === undefined) return { ok: false, why: `node ${nodeId} has no pending volume cleanup` }
  if (said.reason.trim() === '') return { ok: false, why: "a reason is required, because the node's volumes will not be checked again" }
  if (row.coverage !== 'left')
    return {
      ok: false,
      why: `node ${nodeText({ id: nodeId, hostname: row.hostname })} has not left the Swarm: its cleanup status is ${row.coverage}`,
    }
  return { ok: true, rows: rows.map((one) => (one === row ? { ...one, acknowledged: said } : one)) }
}
