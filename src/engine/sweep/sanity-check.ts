/** The inputs of the inventory sanity check: the ledger, earlier listings, exact reads and any operator override. */
import { cellKey, countsText, overriddenBy, type Expectation, type SanityOverride } from '../../model/sweep/inventory.ts'
import { tagShape, type TagsNow } from '../../model/sweep/tag-shape.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import { listedCells, recounts } from '../../model/findings/resolution.ts'
import { cellsOf } from '../../store/cells.ts'
import type { Session, Tx } from '../../store/store.ts'
import type { CleanupRow } from '../../store/cleanups.ts'
import { openAbout } from '../../store/findings.ts'
import { reportFinding, resolveAbout } from '../record.ts'
import type { ExactReads } from './exact-reads.ts'
import type { Expected } from './expected.ts'
import type { Listing } from './listing.ts'
import type { SweepWork } from './load.ts'
import type { Inspected } from './inspected.ts'

const overrideOf = (cleanup: CleanupRow): SanityOverride | null =>
  cleanup.let_pass === null ? null : (JSON.parse(cleanup.let_pass) as SanityOverride)

export const tagsIn = (listing: Listing, location: string, kind: string): Required<TagsNow> => {
  const key = cellKey(location, kind)
  const unreadable = listing.unreadable.get(key) ?? []
  const bare = listing.bare.get(key) ?? []
  return { readable: (listing.resources.get(key) ?? 0) - unreadable.length - bare.length, unreadable, bare }
}

/** Compares the readable tags in each complete cell with those of its last plausible listing. */
const tagsOf = async (session: Session, work: SweepWork, scope: string, listing: Listing) => {
  const rows = await cellsOf(session, { project: work.backend.project, backend: work.backend.name, scope })
  const before = new Map(rows.map((row) => [cellKey(row.location, row.kind), row]))
  const sum = { hadTags: 0, unreadable: 0 }
  const complete = listing.coverage.filter((cell) => cell.state.kind === 'complete')
  for (const { location, kind } of new Map(complete.map((cell) => [cellKey(cell.location, cell.kind), cell])).values()) {
    const row = before.get(cellKey(location, kind))
    const then =
      row === undefined || row.readable === null
        ? null
        : { readable: row.readable, unreadable: new Set(JSON.parse(row.unreadable) as string[]) }
    const shape = tagShape(tagsIn(listing, location, kind), then)
    sum.hadTags += shape.hadTags
    sum.unreadable += shape.unreadable
  }
  return sum
}

export const expectationOf = async (
  session: Session,
  work: SweepWork,
  scope: string,
  listing: Listing,
  expected: Expected,
  reads: ExactReads,
): Promise<Expectation> => {
  const counts = {
    expected: expected.expected,
    seen: expected.seen,
    explained: [...reads.values()].filter((read) => read === 'absent').length,
    ...(await tagsOf(session, work, scope, listing)),
  }
  return { ...counts, overriddenBy: overriddenBy(overrideOf(work.cleanup), counts) }
}

const backendTarget = (work: SweepWork) => ({
  type: 'backend',
  id: `${work.backend.project}/${work.backend.name}`,
  name: work.backend.name,
})

/** Reports a failed check with its exact counts. An override applies only to those counts. */
export const recordSanityCheck = async (tx: Tx, work: SweepWork, inspected: Inspected): Promise<void> => {
  const { inventory } = inspected
  const { guard } = inventory
  const target = backendTarget(work)
  if (guard.kind !== 'tripped') {
    const open = await openAbout(tx, 'counts-implausible', 'backend', target.id)
    if (open && recounts(inventory, readEvidenceOf('counts-implausible', open).cells))
      await resolveAbout(tx, 'backend', [target.id], 'counts-implausible')
    return
  }
  const { overriddenBy: _, ...counts } = inspected.counts
  await reportFinding(tx, {
    code: 'counts-implausible',
    project: work.backend.project,
    scope: inspected.scope,
    target,
    message: `${guard.why}, so no resource is treated as absent`,
    evidence: { rule: guard.rule, ...counts, cells: listedCells(inventory) },
    fingerprint: countsText(counts),
  })
}
