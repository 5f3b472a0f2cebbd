/**
 * What a listing proves. An inventory is sealed once, when its listing ends, with one cell per location and kind. Absence is concluded only
 * from a `CompleteCell`, which only this file can create (I5). The resources are not stored here: the caller classifies them page by page.
 */

declare const sealed: unique symbol
declare const complete: unique symbol

export type CellState = { kind: 'complete' } | { kind: 'partial'; why: string } | { kind: 'denied'; permission: string }

/** As a provider reports it. */
export interface CoverageReport {
  location: string
  kind: string
  state: CellState
  pages: number
}

export interface Cell extends CoverageReport {
  resources: number
}

/** A fully listed cell of an inventory that passed the sanity check. It is the only evidence of absence. */
export interface CompleteCell {
  readonly location: string
  readonly kind: string
  /** The start of the whole listing, not of a page, in ms. */
  readonly startedAt: number
  readonly endedAt: number
  readonly [complete]: true
}

export type Guard =
  | { kind: 'passed' }
  | { kind: 'tripped'; rule: 'refs' | 'tags'; why: string }
  /** The check failed, and an operator overrode it. */
  | { kind: 'let-pass'; by: string; why: string }

/** What the ledger expects of this listing. It counts only the cells that the provider reported as complete. */
export interface Expectation {
  /** Refs that should exist: bound, not ended, and past the consistency window. */
  expected: number
  seen: number
  /** How many of the unlisted refs a lookup by id has since verified as absent. */
  explained: number
  /**
   * Resources whose tags were readable in their cell's last plausible listing, capped at what this listing can have shown again
   * (`tag-shape.ts`).
   */
  hadTags: number
  /** Of these, how many have unreadable tags now. */
  unreadable: number
  /** The operator who overrides a failed check; null if there is no override. */
  overriddenBy: string | null
}

export interface Inventory {
  readonly startedAt: number
  readonly endedAt: number
  readonly cells: readonly Cell[]
  readonly guard: Guard
  readonly pages: number
  readonly resources: number
  readonly [sealed]: true
}

export interface ListingReport {
  /** Taken before the first provider call, in ms. */
  startedAt: number
  endedAt: number
  /** Every location and kind that was requested. A cell without a report is partial. */
  locations: readonly string[]
  kinds: readonly string[]
  coverage: readonly CoverageReport[]
  /** How many distinct resources were seen, by `cellKey`. */
  resources: ReadonlyMap<string, number>
  expectation: Expectation
}

export const cellKey = (location: string, kind: string): string => `${location}\n${kind}`

/** An operator's override for one sweep, valid only for the counts that were shown. */
export interface SanityOverride {
  by: string
  reason: string
  /** The `countsText` of those counts. */
  numbers: string
}

export const countsText = (counts: Omit<Expectation, 'overriddenBy'>): string =>
  JSON.stringify([counts.expected, counts.seen, counts.explained, counts.hadTags, counts.unreadable])

/** Who overrode the check for these counts; null if there is no override, or it is for other counts. */
export const overriddenBy = (pass: SanityOverride | null, counts: Omit<Expectation, 'overriddenBy'>): string | null =>
  pass !== null && pass.numbers === countsText(counts) ? pass.by : null

/** With fewer expected refs than this, missing refs do not fail the check. */
const checkedFrom = 5

/** How many unlisted refs a lookup by id must verify as absent for the check on refs to pass. */
export const readsNeeded = ({ expected, seen }: Pick<Expectation, 'expected' | 'seen'>): number =>
  expected < checkedFrom ? 0 : Math.max(0, Math.ceil((expected * 4) / 5) - seen)

/** The inventory sanity check. Unreadable tags are not the same as absent tags. */
export const checkCounts = (counts: Expectation): Guard => {
  const accounted = counts.seen + counts.explained
  const implausible: { rule: 'refs' | 'tags'; why: string } | null =
    counts.expected >= checkedFrom && accounted * 5 < counts.expected * 4
      ? { rule: 'refs', why: `only ${accounted} of the ${counts.expected} refs in the ledger were listed or verified absent` }
      : counts.unreadable * 5 > counts.hadTags
        ? {
            rule: 'tags',
            why: `the tags of ${counts.unreadable} of ${counts.hadTags} resources are no longer readable`,
          }
        : null
  if (implausible === null) return { kind: 'passed' }
  if (counts.overriddenBy !== null) return { kind: 'let-pass', by: counts.overriddenBy, why: implausible.why }
  return { kind: 'tripped', ...implausible }
}

const worse: Record<CellState['kind'], number> = { complete: 0, partial: 1, denied: 2 }

/** A cell that is reported as complete without any page was not really listed. */
const plausible = (report: CoverageReport): CellState =>
  report.state.kind === 'complete' && !(report.pages >= 1)
    ? { kind: 'partial', why: 'reported complete although no page was read' }
    : report.state

/** Finishes a listing. The worst report of a cell counts, and a cell without a report is partial. */
export const sealInventory = (listing: ListingReport): Inventory => {
  const cells = new Map<string, Cell>()
  for (const report of listing.coverage) {
    const key = cellKey(report.location, report.kind)
    const state = plausible(report)
    const before = cells.get(key)
    const pages = report.pages + (before?.pages ?? 0)
    const worst = before && worse[before.state.kind] >= worse[state.kind] ? before.state : state
    cells.set(key, { location: report.location, kind: report.kind, state: worst, pages, resources: listing.resources.get(key) ?? 0 })
  }
  for (const location of listing.locations)
    for (const kind of listing.kinds) {
      const key = cellKey(location, kind)
      if (!cells.has(key))
        cells.set(key, {
          location,
          kind,
          state: { kind: 'partial', why: 'the listing did not cover it' },
          pages: 0,
          resources: listing.resources.get(key) ?? 0,
        })
    }
  const list = [...cells.values()]
  const inventory: Omit<Inventory, typeof sealed> = {
    startedAt: listing.startedAt,
    endedAt: listing.endedAt,
    cells: list,
    guard: checkCounts(listing.expectation),
    pages: list.reduce((sum, cell) => sum + cell.pages, 0),
    resources: list.reduce((sum, cell) => sum + cell.resources, 0),
  }
  // The brands exist only as types and the index is stored separately, so the value can be written to a sweep report as it is.
  const value = Object.freeze(inventory) as Inventory
  indexes.set(value, cells)
  return value
}

const indexes = new WeakMap<Inventory, ReadonlyMap<string, Cell>>()

export const cellOf = (inventory: Inventory, location: string, kind: string): Cell | undefined =>
  indexes.get(inventory)?.get(cellKey(location, kind))

/** Whether this inventory can prove absence at all. */
export const provesAbsence = (inventory: Inventory): boolean => inventory.guard.kind !== 'tripped'

/** Null if the cell cannot prove absence (I5). */
export const completeCell = (inventory: Inventory, location: string, kind: string): CompleteCell | null => {
  if (cellOf(inventory, location, kind)?.state.kind !== 'complete' || !provesAbsence(inventory)) return null
  return { location, kind, startedAt: inventory.startedAt, endedAt: inventory.endedAt } as CompleteCell
}

export const cellsNot = (inventory: Inventory, kind: CellState['kind']): Cell[] =>
  inventory.cells.filter((cell) => cell.state.kind !== kind)

/**
 * A listing in which no page arrived and no cell was denied has failed; it is not merely incomplete.
 * @returns the first cell's reason; null if the listing did not fail
 */
export const nothingListed = (inventory: Inventory): string | null => {
  const [first] = inventory.cells
  if (first?.state.kind !== 'partial' || !inventory.cells.every((cell) => cell.state.kind === 'partial' && cell.pages === 0)) return null
  return first.state.why
}

/** Why nothing at all was listed. `denied`: only permissions are missing, which says nothing about the account's other backends. */
export const listingFailure = (inventory: Inventory): { cause: 'failed' | 'denied'; text: string } | null => {
  const { cells } = inventory
  if (cells.length === 0 || cells.some(({ state, pages }) => state.kind === 'complete' || (state.kind === 'partial' && pages > 0)))
    return null
  const [why] = cells.flatMap(({ state }) => (state.kind === 'partial' ? [state.why] : []))
  if (why !== undefined) return { cause: 'failed', text: `nothing could be listed: ${why}` }
  const permissions = new Set(cells.flatMap(({ state }) => (state.kind === 'denied' ? [state.permission] : [])))
  return { cause: 'denied', text: `every listing was denied: grant the credentials ${[...permissions].join(', ')}` }
}

/**
 * Whether this inventory advances the quarantines in a location. The owner kind must be complete and no cell there partial, so that groups
 * are whole. A denied kind blocks only itself.
 */
export const countsFor = (inventory: Inventory, location: string, ownerKind: string): boolean =>
  completeCell(inventory, location, ownerKind) !== null &&
  inventory.cells.every((cell) => cell.location !== location || cell.state.kind !== 'partial')
