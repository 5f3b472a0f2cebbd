/** Reports exactly which nodes were and were not checked for the volumes of a pruned release. */
import { isComplete, isCovered } from './coverage.ts'
import type { CoverageRow } from '../../../model/swarm/stored.ts'
import { nodeText, type Read } from './facts.ts'

export interface CoverageLine {
  level: 'info' | 'warn'
  text: string
}

const nodesOf = (rows: readonly CoverageRow[]): string => rows.map((one) => nodeText({ id: one.nodeId, hostname: one.hostname })).join(', ')

const openText = (one: CoverageRow): string =>
  `${nodeText({ id: one.nodeId, hostname: one.hostname })} (${one.coverage}${one.why === null ? '' : `: ${one.why}`})`

/**
 * Empty if every node was checked and none had a volume.
 * @param nodes the ids of all nodes that the Swarm lists. They are compared by id, not counted, and a failed listing is never assumed to be
 * one node
 */
export const coverageLines = (release: string, rows: readonly CoverageRow[], nodes: Read<readonly string[]>): CoverageLine[] => {
  const done = rows.filter((one) => one.deleted.length > 0)
  const deleted = done.map((one): CoverageLine => ({
    level: 'warn',
    text: `volumes of ${release} deleted on ${nodesOf([one])}: ${one.deleted.join(', ')}`,
  }))
  const acknowledged = rows.filter((one) => one.acknowledged !== null && isCovered(one))
  const given = acknowledged.map((one): CoverageLine => ({
    level: 'info',
    text: `volumes of ${release} on ${nodesOf([one])} skipped by ${one.acknowledged?.by ?? ''}: ${one.acknowledged?.reason ?? ''}`,
  }))
  const search = `check on those nodes with: docker volume ls --filter label=com.docker.stack.namespace=${release}`
  const ids = new Set(rows.map((one) => one.nodeId))
  const unlisted = nodes.read ? nodes.value.filter((id) => !ids.has(id)) : []
  if (nodes.read && unlisted.length === 0 && isComplete(rows)) {
    // An acknowledged node was not checked, so "all nodes" is reported only if there is none.
    if (deleted.length === 0) return given
    const every: CoverageLine[] =
      acknowledged.length > 0 || rows.length === 1
        ? []
        : [{ level: 'info', text: `all nodes were checked for volumes of ${release}: ${nodesOf(rows)}` }]
    return [...deleted, ...every, ...given]
  }
  const open = rows.filter((one) => !isCovered(one))
  const asked = rows.filter((one) => one.coverage === 'done' || one.coverage === 'nothing')
  const covered = asked.length === 0 ? 'no node was checked' : `checked: ${nodesOf(asked)}`
  const missed = [...open.map(openText), ...unlisted]
  const rest = missed.length === 0 ? '' : `; not covered: ${missed.join(', ')}`
  const count = nodes.read ? '' : `; the nodes could not be listed: ${nodes.why}`
  return [...deleted, ...given, { level: 'warn', text: `volumes of ${release} may remain: ${covered}${rest}${count}; ${search}` }]
}
