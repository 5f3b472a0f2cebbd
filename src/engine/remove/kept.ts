/** Reports a removal that is kept from finishing, with its owner, reason and cost. */
import { iso } from '../../lib/iso-time.ts'
import { costText, keptFinding, remedyText, hostCostText } from '../../model/keeping/report.ts'
import type { Sign } from '../../model/keeping/signs.ts'
import { remainingMachine } from '../../model/removal/backstop.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { findProject } from '../../store/projects.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { recordKeptIds } from '../../store/watch.ts'
import { reportKeptFinding } from '../keeping/findings.ts'
import { instanceTarget, leaseTarget } from '../record.ts'
import type { Pass } from './pass.ts'

/** Sweeps report orphans themselves. */
export const reportKept = async (
  tx: Tx,
  pass: Pass,
  row: RemovalRow,
  lease: LeaseRow | undefined,
  signs: readonly Sign[],
): Promise<void> => {
  await recordKeptIds(tx, pass.attempt, signs)
  if (pass.facts.removal.kind === 'orphan') return
  const since = row.kept_since ?? tx.now
  const allowsRetain = signs.length === 0 || (await findProject(tx, row.project))?.allow_retain !== 0
  const code = keptFinding(signs, { keptForMs: tx.now - since, allowsRetain })
  if (code === null) return
  const owner = lease ? `lease ${lease.id} (owner ${lease.owner_name ?? lease.owner})` : `project ${row.project}`
  const hasMachine = remainingMachine(pass.facts) !== null && pass.attempt.machine_ended_at === null
  const codes = signs.map((sign) => sign.code)
  const foreignIds = signs.flatMap((sign) => sign.foreignId ?? [])
  const cost = pass.attempt.kind === pass.provider?.hosts?.kind ? hostCostText : costText(pass.attempt, hasMachine)
  const kept = `${row.name} of ${owner} has been kept since ${iso(since)} (${row.held_by})`
  await reportKeptFinding(tx, {
    code,
    project: row.project,
    scope: row.scope,
    target: instanceTarget({ id: row.instance_id, name: row.name }),
    alsoTargets: lease ? [leaseTarget(lease)] : [],
    message: `${kept}. ${cost} ${remedyText(codes, lease?.id ?? row.instance_id, foreignIds)}`,
    evidence: {
      ref: row.ref,
      removal: row.id,
      owner: lease?.owner ?? null,
      by: row.held_by,
      signs: codes,
      foreignIds,
      hasMachine,
    },
  })
}
