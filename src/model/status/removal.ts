/** The status of a removal, and the result that its receipt shows. */
import type { ReceiptRemovalView } from '../wire/audit.ts'
import type { ShownStatus } from '../wire/index.ts'
import type { RemovalView } from '../wire/removals.ts'

/** A blocked or stuck removal keeps its stored state, which would hide that. */
export const removalStatus = ({ state, stuck, heldBy }: Pick<RemovalView, 'state' | 'stuck' | 'heldBy'>): ShownStatus => {
  if (stuck) return { code: 'stuck', text: 'stuck', tone: 'bad' }
  if (state === 'gone') return { code: state, text: 'deleted', tone: 'good' }
  if (state === 'closed') return { code: state, text: state, tone: 'over' }
  if (heldBy !== null) return { code: 'blocked', text: 'blocked', tone: 'warn' }
  return state === 'gave-up' ? { code: state, text: 'retries exhausted', tone: 'bad' } : { code: state, text: state, tone: 'busy' }
}

const results: Record<ReceiptRemovalView['verdict'], string> = {
  deleted: 'Deleted by Leasehold.',
  hidden: 'Hidden by the provider, not deleted.',
  gone: 'Gone, but it is unknown whether a Leasehold call caused it.',
  'already-absent': 'Already gone before Leasehold requested a deletion.',
  called: 'Deletion was requested, but is not verified.',
  'not-called': 'Not deleted: no delete call was made.',
  unknown: 'Unknown: audit records are missing.',
}

const partly = 'All resources are gone. Leasehold deleted some; for those under "Unconfirmed", no delete call is confirmed.'

export const resultText = ({ verdict, absences, calls, proofs, resources, endedBefore }: ReceiptRemovalView): string => {
  if (verdict === 'already-absent' && (calls.length > 0 || endedBefore !== undefined))
    return 'Ended outside Leasehold, which deleted nothing.'
  if (verdict === 'deleted' && absences.length === 0 && endedBefore !== undefined)
    return 'The box had already ended. Leasehold deleted its remains.'
  if (verdict === 'deleted' && absences.length > 0) return partly
  const gone = new Set(proofs.map(({ resource }) => resource.immutableID))
  const isPartial = calls.every(({ resource }) => gone.has(resource.immutableID)) && resources.some((one) => !gone.has(one.immutableID))
  return verdict === 'called' && isPartial ? 'Partly deleted: some resources remain.' : results[verdict]
}
