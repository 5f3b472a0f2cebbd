/** The discards in a receipt: who allowed the deletion of something that was kept, and why. */
import { iso } from '../../lib/iso-time.ts'
import type { ReceiptDiscardView, ReceiptRecordView } from '../../model/wire/audit.ts'
import { bodyOf, operatorRecordsOfRefs, type RefRange } from '../../store/audit.ts'
import type { Session } from '../../store/store.ts'
import { textIn } from './record-fields.ts'
import { chainedRecords } from './verify-chain.ts'

export const readDiscards = async (session: Session, range: RefRange): Promise<ReceiptDiscardView[]> => {
  const actions = await operatorRecordsOfRefs(session, range)
  const discards = actions.filter((record) => bodyOf(record)['action'] === 'discard')
  const chained = await chainedRecords(session, discards)
  return discards.map((record) => ({
    at: iso(record.at),
    by: record.actor,
    reason: textIn(bodyOf(record), 'reason') ?? 'unreadable',
    record: chained.get(record.id) as ReceiptRecordView,
  }))
}
