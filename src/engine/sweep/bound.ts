/**
 * An in-memory table of the resources of active instances. It is filled in one scan before the listing, and updated before each page.
 * Providers do not list in ref order, so a lookup per resource would cost many times the scan.
 */
import { randomBytes } from 'node:crypto'
import { giveWay } from '../../lib/turns.ts'
import { createBoundTable, type BoundTable } from '../../model/sweep/bound-table.ts'
import { boundPageSize, boundWordsOf, changedInstances } from '../../store/bound-instances.ts'
import type { EngineContext } from '../context.ts'
import type { SweepWork } from './load.ts'

/**
 * The allowance for the time between a transaction's timestamp and its commit. A slower transaction is after the watermark, so the next
 * sweep sees it.
 */
const commitLagMs = 5_000
/** Refs counted per statement. */
const refsAStretch = 10 * boundPageSize

export interface BoundView {
  readonly table: BoundTable
  /** Invalidates the entries that changed since the last call. Call it after a page arrives and before classifying it. */
  refresh(): Promise<void>
  /** Refs that split the ledger into ranges small enough to count in one statement. */
  readonly cuts: readonly string[]
}

/** @throws the signal's reason */
export const viewBound = async (context: EngineContext, work: SweepWork, startedAt: number, signal: AbortSignal): Promise<BoundView> => {
  const { store } = context
  const { project, name } = work.backend
  const table = createBoundTable(randomBytes(4).readInt32LE())
  const cuts: string[] = []
  let walked = 0
  for (let after = ''; ;) {
    signal.throwIfAborted()
    const from = after
    const rows = await store.read((session) => boundWordsOf(session, project, name, from))
    for (const row of rows) table.add(row)
    walked += rows.length
    const last = rows.at(-1)
    if (!last || rows.length < boundPageSize) break
    after = last.ref
    if (walked % refsAStretch === 0) cuts.push(after)
    await giveWay()
  }
  let asked = startedAt
  return {
    table,
    cuts,
    async refresh() {
      const now = await store.now()
      const since = asked - commitLagMs
      for (const ref of await store.read((session) => changedInstances(session, project, since))) table.doubt(ref)
      asked = now
    },
  }
}
