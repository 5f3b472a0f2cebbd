/**
 * Tracks on which nodes a release's volumes were deleted, and which nodes could not be checked. Nodes are compared by id, never counted: if
 * a node left the Swarm between deploy and removal, the count could match while data remains.
 *
 * The rows are stored with the residual release and survive restarts. `coverageOf` runs again in every reconciliation and when a node
 * returns.
 */
import { nodeText, type Read, type SwarmNode } from './facts.ts'
import type { Coverage, Acknowledged, CoverageRow } from '../../../model/swarm/stored.ts'

export interface RecordedNode {
  id: string
  hostname: string | null
}

/** A node's result in this reconciliation. */
export type NodeAnswer =
  | { kind: 'asked'; deleted: readonly string[]; kept: readonly { name: string; why: string }[] }
  | { kind: 'failed'; deleted: readonly string[]; why: string }

export type Targets = { read: true; nodes: readonly (RecordedNode & { now: SwarmNode | null })[] } | { read: false; why: string }

/** The nodes recorded as having run the release, plus all current nodes. An empty node list counts as a failed read. */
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
  if (now.rejoinedAs !== undefined)
    return {
      coverage: 'down',
      why: `the node is down, and the newer node ${now.rejoinedAs} has its hostname: if the machine has rejoined, run "docker node rm ${now.id}"`,
    }
  if (now.state !== 'ready') return { coverage: 'down', why: `the Swarm reports the node as ${now.state}` }
  if (now.availability !== 'active')
    return { coverage: 'drained', why: `the node's availability is ${now.availability}, so it runs no tasks` }
  return {
    coverage: 'unreached',
    why: 'Leasehold has no access to the node: set volumeJobImage, or set nodeEngines to a reachable address',
  }
}

export const isCovered = ({ coverage, acknowledged }: CoverageRow): boolean =>
  coverage === 'done' || coverage === 'nothing' || acknowledged !== null

/** Waiting helps neither for a node that left the Swarm nor for one without an access method. */
export const mayAcknowledge = (coverage: Coverage): boolean => coverage === 'left' || coverage === 'unreached'

/**
 * @param before the previous rows; a finished node stays finished, even after it leaves the Swarm
 * @param answers by node id; a node without one was not checked
 */
export const coverageOf = (
  targets: Extract<Targets, { read: true }>['nodes'],
  answers: ReadonlyMap<string, NodeAnswer>,
  before: readonly CoverageRow[],
): CoverageRow[] => {
  const earlier = new Map(before.map((one) => [one.nodeId, one]))
  const ids = new Set(targets.map((one) => one.id))
  // A node of an earlier row that is neither listed nor recorded has left the Swarm with its volumes.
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
    // An acknowledgement lapses when the node rejoins.
    const hasRejoined = before?.coverage === 'left' && coverage !== 'left'
    const acknowledged = hasRejoined ? null : (before?.acknowledged ?? null)
    return { ...row, coverage, deleted, left: before?.left ?? [], why, acknowledged }
  }
  if (answer.kind === 'failed') return { ...row, coverage: 'failed', deleted, left: before?.left ?? [], why: answer.why }
  if (answer.kept.length === 0) return { ...row, coverage: deleted.length > 0 ? 'done' : 'nothing', deleted, left: [], why: null }
  const why = answer.kept.map((one) => `${one.name}: ${one.why}`).join('; ')
  return { ...row, coverage: 'refused', deleted, left: answer.kept.map((one) => one.name), why }
}

/** Whether every node is covered. Without rows, nothing was checked, so the result is false. */
export const isComplete = (rows: readonly CoverageRow[]): boolean => rows.length > 0 && rows.every(isCovered)

export const openRows = (rows: readonly CoverageRow[]): CoverageRow[] => rows.filter((one) => !isCovered(one))

export type Acknowledgement = { ok: true; rows: CoverageRow[] } | { ok: false; why: string }

/** A reason is required. */
export const acknowledge = (rows: readonly CoverageRow[], nodeId: string, acknowledgement: Acknowledged): Acknowledgement => {
  const row = rows.find((one) => one.nodeId === nodeId)
  if (row === undefined) return { ok: false, why: `node ${nodeId} has no pending volume cleanup` }
  if (acknowledgement.reason.trim() === '')
    return { ok: false, why: "a reason is required, because the node's volumes will not be checked again" }
  if (!mayAcknowledge(row.coverage))
    return {
      ok: false,
      why: `node ${nodeText({ id: nodeId, hostname: row.hostname })} has not left the Swarm: its cleanup status is ${row.coverage}`,
    }
  return { ok: true, rows: rows.map((one) => (one === row ? { ...one, acknowledged: acknowledgement } : one)) }
}
