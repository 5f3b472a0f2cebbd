/** The evidence stored with an orphan removal. Its receipt needs it after findings and events have expired. */
import { redact } from '../../lib/redact.ts'
import { snapshotOf } from '../../model/removal/fresh-protection.ts'
import type { Inventory } from '../../model/sweep/inventory.ts'
import type { FoundEvidence } from '../../model/removal/evidence.ts'
import type { Topology } from '../../model/removal/topology.ts'
import { rowsIn } from '../../store/bulk.ts'
import type { Session } from '../../store/store.ts'
import type { PlanEntry } from '../../model/sweep/limits.ts'
import type { RecordedFinding } from './findings.ts'

export interface RemovalBasis {
  project: string
  scope: string
  sweepId: string
  inventory: Inventory
  /** The shapes of groups that the provider can delete; undefined if it declares none. */
  topology: Topology | undefined
  ownerKind: string
  /** The plan's id and number of groups; null: no plan. */
  plan: FoundEvidence['plan']
}

const mostFacts = 20

/** The open orphan findings about these resources, by target. */
export const findingsOf = async (
  session: Session,
  entries: readonly OrphanEntry[],
  owner: { project: string; scope: string },
): Promise<Map<string, string>> => {
  const targets = entries.map((entry) => entry.target)
  const rows = (await rowsIn(session, 'findings', 'target_id', targets)).filter(
    (row) =>
      row.code === 'orphan' &&
      row.state === 'open' &&
      row.target_type === 'resource' &&
      row.project === owner.project &&
      row.scope === owner.scope,
  )
  return new Map(rows.map((row) => [row.target_id, row.id]))
}

export const orphanEvidence = (entry: OrphanEntry, finding: string | null, basis: RemovalBasis): FoundEvidence | undefined => {
  const { classified, quarantine } = entry.recorded
  const { verdict, group } = classified
  if (verdict.kind !== 'orphan' || quarantine === null) return undefined
  const power = classified.power === undefined ? {} : { power: classified.power }
  return {
    reason: verdict.reason,
    finding,
    fingerprint: quarantine.fingerprint,
    firstSeenAt: quarantine.firstSeenAt,
    lastSeenAt: quarantine.lastSeenAt,
    timesSeen: quarantine.timesSeen,
    sweep: basis.sweepId,
    listedAt: basis.inventory.startedAt,
    coverage: basis.inventory.cells
      .filter((cell) => cell.location === group.location)
      .map((cell) => ({ location: cell.location, kind: cell.kind, state: cell.state.kind, resources: cell.resources })),
    plan: basis.plan,
    ...(entry.restarted ? { restarted: true } : {}),
    members: group.members.map((member) => ({
      ...snapshotOf(member),
      ...(member === group.owner ? { state: member.providerState, ...power } : {}),
    })),
    proofs: verdict.proofs,
    facts: verdict.facts.slice(0, mostFacts).map(({ fact, source, at }) => ({ fact: redact(fact), source, at })),
  }
}

export interface OrphanEntry extends PlanEntry {
  recorded: RecordedFinding
}
