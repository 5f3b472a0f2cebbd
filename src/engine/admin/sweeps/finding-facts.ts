/** The owner, resource kinds and labels of findings, for report filters. */
import { byId } from '../../../lib/by-id.ts'
import type { ReportFacts } from '../../../model/reports/filter.ts'
import { membersOf, readEvidence } from '../../../model/findings/evidence.ts'
import { rowsIn } from '../../../store/bulk.ts'
import type { FindingRow } from '../../../store/findings.ts'
import { instancesOf } from '../../../store/instances.ts'
import type { LeaseRow } from '../../../store/leases.ts'
import type { Session } from '../../../store/store.ts'

export const nothingKnown: ReportFacts = { owner: null, kinds: null, labels: null }

const refOf = (row: FindingRow): string | null => row.ref ?? readEvidence(row).ref ?? null

/** Finds each finding's lease through the ledger, which never forgets a ref's lease, or else through the finding's target. */
const leasesOf = async (session: Session, rows: readonly FindingRow[]): Promise<Map<string, LeaseRow>> => {
  const refs = rows.flatMap((row) => refOf(row) ?? [])
  const owners = rows.filter((row) => row.target_type === 'instance').map((row) => row.target_id)
  const ledger = [...(await rowsIn(session, 'ledger', 'ref', refs)), ...(await rowsIn(session, 'ledger', 'owner_id', owners))]
  const leaseOfRef = new Map<string, string>()
  const leaseOfOwner = new Map<string, string>()
  for (const row of ledger) {
    const { lease } = JSON.parse(row.parents) as { lease?: string }
    if (lease === undefined) continue
    leaseOfRef.set(row.ref, lease)
    leaseOfOwner.set(row.owner_id, lease)
  }
  const named = new Map(
    rows.flatMap((row): [string, string][] => {
      const id = row.target_type === 'lease' ? row.target_id : (leaseOfRef.get(refOf(row) ?? '') ?? leaseOfOwner.get(row.target_id))
      return id === undefined ? [] : [[row.id, id]]
    }),
  )
  const leases = byId(await rowsIn(session, 'leases', 'id', [...named.values()]))
  return new Map(
    rows.flatMap((row): [string, LeaseRow][] => {
      const lease = leases.get(named.get(row.id) ?? '')
      // A ref of another project must not reveal that project's owners.
      return lease === undefined || lease.project !== row.project ? [] : [[row.id, lease]]
    }),
  )
}

const kindsOf = async (
  session: Session,
  rows: readonly FindingRow[],
  leases: ReadonlyMap<string, LeaseRow>,
): Promise<Map<string, string>> => {
  const instances = await instancesOf(session, [...leases.values()])
  const bound = new Map(instances.map((row): [string, string | null] => [row.id, row.attempt_id]))
  const attemptOf = (row: FindingRow): string | null => row.attempt_id ?? bound.get(leases.get(row.id)?.instance_id ?? '') ?? null
  const attemptIds = rows.flatMap((row) => attemptOf(row) ?? [])
  const attempts = byId(await rowsIn(session, 'attempts', 'id', attemptIds))
  return new Map(
    rows.flatMap((row): [string, string][] => {
      const kind = attempts.get(attemptOf(row) ?? '')?.kind ?? null
      return kind === null ? [] : [[row.id, kind]]
    }),
  )
}

/** Listed resources take precedence over database records, because a finding describes what exists. */
export const findingFacts = async (session: Session, rows: readonly FindingRow[]): Promise<Map<string, ReportFacts>> => {
  const leases = await leasesOf(session, rows)
  const kinds = await kindsOf(session, rows, leases)
  return new Map(
    rows.map((row) => {
      const members = membersOf(row)
      const lease = leases.get(row.id)
      const kind = kinds.get(row.id)
      // Older versions recorded no labels.
      const seen = members.length > 0 && members.every((member) => member.labels !== undefined)
      const ofLease = lease === undefined || members.length > 0 ? null : [JSON.parse(lease.labels) as Record<string, string>]
      return [
        row.id,
        {
          owner: lease?.owner ?? null,
          ownerName: lease?.owner_name,
          kinds: members.length > 0 ? members.flatMap((member) => member.kind ?? []) : kind === undefined ? null : [kind],
          labels: seen ? members.map((member) => member.labels ?? null) : ofLease,
        },
      ]
    }),
  )
}
