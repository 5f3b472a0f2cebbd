/** The disposition of a stored finding, under this process's sweep settings. */
import { readEvidence, type AnyEvidence } from '../../model/findings/evidence.ts'
import { dispositionOf, type Disposition } from '../../model/reports/disposition.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { EngineContext } from '../context.ts'

export const dispositionOfRow = (context: EngineContext, row: FindingRow, evidence: AnyEvidence = readEvidence(row)): Disposition => {
  const [provider = ''] = row.target_id.split('/')
  const mode = evidence.verdict === undefined ? 'off' : context.sweepSettings(provider).mode.value
  return dispositionOf({ kind: 'finding', code: row.code, evidence, mode, firstSeenAt: row.first_seen_at })
}
