/**
 * Deletes the volumes of one release whose stack is gone, on every reachable node. Every sweep calls it until it is complete. A failing
 * node delays no other.
 */
import { mayExpandTo } from '../../model/swarm/templates.ts'
import { coverageOf, isComplete, mayAcknowledge, openRows, targetNodes } from '../model/sweep/coverage.ts'
import type { CoverageRow } from '../../model/swarm/stored.ts'
import { coverageLines, type CoverageLine } from '../model/sweep/coverage-text.ts'
import { known, nodeText } from '../model/sweep/facts.ts'
import { nextRetryAt, isRetry } from '../model/sweep/node-volumes.ts'
import type { StageInput } from '../model/sweep/removal-stage.ts'
import { coverageOfRemoval, lockCoverage, placesOn, saveCoverage } from '../../store/swarm/volumes.ts'
import { nodesOn } from './nodes.ts'
import { type Purge, requireSameSwarm, visitNodes, whyStillWanted } from './visit.ts'

export interface Purged {
  stage: Exclude<StageInput['volumes'], 'not-begun'>
  /** The log lines that are new since the previous call. */
  lines: CoverageLine[]
  /** Lasting notes, to be stored with the removal. */
  notes: string[]
}

const skipText = (release: string, nodeId: string): string =>
  `; to stop waiting for it, run "leasehold swarm acknowledge ${release} ${nodeId} --reason TEXT"`

const stageOf = (release: string, rows: readonly CoverageRow[]): Purged['stage'] =>
  isComplete(rows)
    ? { complete: true }
    : {
        complete: false,
        open: openRows(rows).map(({ nodeId, hostname, left, coverage, why }) => ({
          kind: 'volume',
          name: `${left.join(', ') || '(any)'} on ${nodeText({ id: nodeId, hostname })}`,
          why: `${coverage}: ${why ?? ''}${mayAcknowledge(coverage) ? skipText(release, nodeId) : ''}`,
        })),
      }

/** @throws the journal's errors, the signal's reason, or if the address points to another Swarm */
export const purgeVolumes = async (purge: Purge): Promise<Purged> => {
  const { store, context, owner, removalId, reach } = purge
  const { clusterId } = context
  const places = await store.read((session) => placesOn(session, clusterId, [owner.uid]))
  if (owner.names.length === 0 && places.length === 0) return { stage: { complete: true }, lines: [], notes: [] }
  const stored = await store.read((session) => coverageOfRemoval(session, removalId))
  const nodes = await nodesOn(context)
  const targets = targetNodes(
    places.map(({ nodeId, hostname }) => ({ id: nodeId, hostname })),
    nodes,
  )
  if (!targets.read) return { stage: { unread: targets.why }, lines: [], notes: [] }
  await requireSameSwarm(context)
  const current = targets.nodes.flatMap((one) => one.now ?? [])

  const now = await context.now()
  const due = stored === undefined || now >= nextRetryAt(stored.begunAt, stored.askedAt)
  const resting = due ? [] : stored.nodes.filter((row) => isRetry(row) && current.some((one) => one.id === row.nodeId))
  const rests = (id: string): CoverageRow | undefined => resting.find((row) => row.nodeId === id)
  const wanted = openRows(coverageOf(targets.nodes, new Map(), stored?.nodes ?? [])).filter((row) => !rests(row.nodeId))
  const ask = reach.open(context, current, (volume) => whyStillWanted(purge, volume))
  const { answers, reported } = await visitNodes(purge, ask, wanted)

  const linesOf = (rows: readonly CoverageRow[]): CoverageLine[] => coverageLines(owner.release, rows, known(current.map((one) => one.id)))
  return purge.journal.write(async (tx) => {
    // Read again: an operator may have acknowledged a node meanwhile.
    const before = await lockCoverage(tx, removalId)
    const rows = coverageOf(targets.nodes, answers, before?.nodes ?? []).map((row) => {
      const recorded = places
        .filter((one) => one.nodeId === row.nodeId && !row.deleted.some((name) => mayExpandTo(one.volume, name)))
        .map((one) => one.volume)
      const unseen = row.why !== null && row.left.length === 0
      return rests(row.nodeId) ?? (unseen ? { ...row, left: recorded } : row)
    })
    const news = reported.filter((text) => !before?.reported.includes(text))
    await saveCoverage(tx, {
      removalId,
      clusterId,
      release: owner.release,
      nodes: rows,
      reported: [...(before?.reported ?? []), ...news],
      begunAt: before?.begunAt ?? tx.now,
      askedAt: before === undefined || answers.size > 0 ? tx.now : before.askedAt,
    })
    const said = new Set(before === undefined ? [] : linesOf(before.nodes).map((one) => one.text))
    const lines = [...linesOf(rows).filter((one) => !said.has(one.text)), ...news.map((text): CoverageLine => ({ level: 'warn', text }))]
    const notes = [...(before?.reported ?? []), ...news, ...(isComplete(rows) ? linesOf(rows).map((one) => one.text) : [])]
    return { stage: stageOf(owner.release, rows), lines, notes }
  })
}
