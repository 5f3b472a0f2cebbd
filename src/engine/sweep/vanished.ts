/** Detects vanished boxes. A box counts as missing only after two complete inventories and an exact read have not found it. */
import { completeCell, type Inventory } from '../../model/sweep/inventory.ts'
import { advanceAbsence, missing, type Absence } from '../../model/sweep/missing.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { AttemptId, InstanceId, Ref } from '../../model/ids.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import { coversMachine } from '../../model/findings/resolution.ts'
import { attemptById } from '../../store/attempts.ts'
import { lockInstances } from '../../store/instances.ts'
import { lockLeases } from '../../store/leases.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { readLeftovers } from '../leases/leftovers.ts'
import { applyLost } from '../leases/lost.ts'
import { reportFinding, resolveAbout } from '../record.ts'
import { identityOf, readExactly, type ExactReads } from './exact-reads.ts'
import type { Expected, Unseen } from './expected.ts'
import type { SweepWork } from './load.ts'

export interface Vanished {
  unseen: Unseen
  absence: Absence | null
  proved: boolean
  /** Its leftovers, once it is verified as gone. */
  left: Awaited<ReturnType<typeof readLeftovers>>
}

const absenceOf = (row: FindingRow | undefined): Absence | null =>
  row === undefined || row.standing_since === null || row.last_complete_at === null
    ? null
    : { firstAt: row.standing_since, lastAt: row.last_complete_at, count: row.complete_sightings }

/** Evaluates resources that the ledger expects and the listing lacks. The machine of an active lease is left to the lease check. */
export const classifyVanished = async (
  context: EngineContext,
  work: SweepWork,
  expected: Expected,
  inventory: Inventory,
  /** The reads that the inventory sanity check already made. */
  reads: ExactReads,
  signal: AbortSignal,
): Promise<Vanished[]> => {
  if (expected.unseen.length === 0) return []
  const open = await context.store.read(({ db }) =>
    db
      .selectFrom('findings')
      .selectAll()
      .where('project', '=', work.backend.project)
      .where('backend', '=', work.backend.name)
      .where('code', '=', 'not-seen')
      .where('state', '=', 'open')
      .execute(),
  )
  const before = new Map(open.map((row) => [row.target_id, row]))
  const policy = { visibilityMs: work.provider.visibilitySeconds * 1000, marginMs: work.marginMs }
  const classified: Vanished[] = []
  for (const unseen of expected.unseen) {
    const absence = advanceAbsence(
      absenceOf(before.get(unseen.instance.id)),
      unseen,
      false,
      completeCell(inventory, unseen.location, unseen.kind),
      policy,
    )
    const first = missing(unseen, unseen.leased ? null : absence, null, policy)
    const decision =
      first.kind === 'read'
        ? missing(unseen, absence, reads.get(unseen.instance.id) ?? (await readExactly(work, unseen, signal)), policy)
        : first
    const proved = decision.kind === 'missing'
    const attempt = proved && (await context.store.read((session) => attemptById(session, unseen.attemptId)))
    classified.push({
      unseen,
      absence,
      proved,
      left: attempt ? await readLeftovers(work, attempt, identityOf(unseen), signal) : { tagged: [], untagged: [] },
    })
  }
  return classified
}

const end = async (tx: Tx, work: SweepWork, { unseen, left }: Vanished): Promise<void> => {
  const [lease] = unseen.leaseId ? await lockLeases(tx, [unseen.leaseId]) : []
  const [instance] = await lockInstances(tx, [unseen.instance.id])
  // If the instance changed meanwhile, the next sweep evaluates it again.
  if (!instance || instance.changed_at !== unseen.instance.changedAt || instance.state !== unseen.instance.state) return
  const attempt = await attemptById(tx, unseen.attemptId)
  if (attempt) await applyLost(tx, { lease: lease ?? null, instance, attempt, reason: null }, { left, mode: work.settings.mode.value })
}

export const recordVanished = async (tx: Tx, work: SweepWork, inventory: Inventory, vanished: readonly Vanished[]): Promise<void> => {
  for (const one of vanished) {
    const { unseen, absence, proved } = one
    if (proved) await end(tx, work, one)
    else if (absence !== null)
      await reportFinding(tx, {
        code: 'not-seen',
        project: work.backend.project,
        scope: unseen.scope,
        target: { type: 'instance', id: unseen.instance.id, name: unseen.name },
        message: `${unseen.kind} ${unseen.nativeId} was not in the last complete inventory`,
        evidence: { ref: unseen.ref, resource: resourceKey(work.backend.provider, unseen.location, unseen.nativeId) },
        fingerprint: unseen.immutableId,
        sweep: {
          backend: work.backend.name,
          ref: unseen.ref as Ref,
          attempt_id: unseen.attemptId as AttemptId,
          standing_since: absence.firstAt,
          complete_sightings: absence.count,
          last_complete_at: absence.lastAt,
          sweep_id: null,
        },
      })
  }
  // A machine that is listed again starts from zero, here and in the lease check.
  const still = new Set(vanished.map((one) => one.unseen.instance.id as InstanceId))
  const open = await tx.db
    .selectFrom('findings')
    .select(['code', 'target_id', 'evidence'])
    .where('project', '=', work.backend.project)
    .where('backend', '=', work.backend.name)
    .where('code', '=', 'not-seen')
    .where('state', '=', 'open')
    .execute()
  const covered = open.filter((row) => coversMachine(inventory, readEvidenceOf('not-seen', row).resource, work.provider.ownerKind))
  const seen = covered.map((row) => row.target_id as InstanceId).filter((id) => !still.has(id))
  if (seen.length > 0) await tx.db.updateTable('instances').set({ not_found_since: null }).where('id', 'in', seen).execute()
  await resolveAbout(tx, 'instance', seen, 'not-seen')
}
