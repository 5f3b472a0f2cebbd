/** What a sweep shows about its backend's health. */
import type { Observation } from '../../model/health.ts'
import { cellKey, listingFailure } from '../../model/sweep/inventory.ts'
import { unreadAccount } from '../backends/health.ts'
import type { EngineContext } from '../context.ts'
import type { Inspected } from './inspected.ts'
import type { SweepWork } from './load.ts'
import type { Inspection } from './run.ts'

/** A denied kind among several is no failure: it has its own finding. */
const ofListing = ({ inventory, listing: { coverage } }: Inspected): Observation | null => {
  const failure = listingFailure(inventory)
  if (failure?.cause === 'denied') return { kind: 'failed', work: 'sweeps', error: failure.text, isCertain: true }
  const partial = inventory.cells.flatMap(({ location, kind, state }) =>
    state.kind === 'partial' ? [{ key: cellKey(location, kind), text: `${location} could not be listed completely: ${state.why}` }] : [],
  )
  if (partial.length === 0) return { kind: 'swept' }
  const throttled = new Set(coverage.filter(({ rate }) => rate?.throttled).map(({ location, kind }) => cellKey(location, kind)))
  const failed = partial.filter(({ key }) => !throttled.has(key))
  if (failed[0] === undefined) return null
  const isCertain = failed.length > 1 || coverage.some(({ isUnauthenticated }) => isUnauthenticated)
  const extent = failure ? { error: failure.text } : { error: failed[0].text, cells: failed.map(({ key }) => key) }
  return { kind: 'failed', work: 'sweeps', isCertain, ...extent }
}

export const healthOfSweep = (context: EngineContext, { backend }: SweepWork, inspection: Inspection): Observation | null => {
  switch (inspection.kind) {
    case 'inspected':
      return ofListing(inspection)
    case 'stranded':
      return { kind: 'failed', work: 'sweeps', error: `the account is now ${inspection.reached}`, isCertain: true }
    case 'raised':
      return unreadAccount(context, backend, 'sweeps', { why: inspection.error, reached: null, cause: inspection.cause })
  }
}
