/** Ends a backend's ties to its account, for a move or at the end of its removal. Nothing is recorded as deleted. */
import { sql } from 'kysely'
import type { RemovalTarget } from '../../model/removal/blocks.ts'
import { memberText, resourceKey } from '../../model/removal/identity.ts'
import { remainingOf, stoppedOf } from '../../model/removal/record.ts'
import { readEvidence, membersOf } from '../../model/findings/evidence.ts'
import { companionsOf, identityOf } from '../../store/attempts.ts'
import { listBackends, type BackendRow } from '../../store/backends.ts'
import { rowsIn } from '../../store/bulk.ts'
import { dropCells } from '../../store/cells.ts'
import { closeCircuit } from '../../store/circuits.ts'
import type { FindingRow } from '../../store/findings.ts'
import { readInstallation } from '../../store/installation.ts'
import type { Session, Tx } from '../../store/store.ts'
import { resolveAbout } from '../record.ts'

interface Unverified {
  text: string
  target: RemovalTarget
}

const sweepFindings = ({ db }: Session, { project, name }: BackendRow): Promise<FindingRow[]> =>
  db
    .selectFrom('findings')
    .selectAll()
    .where((where) => where.and({ project, backend: name, state: 'open' }))
    .execute()

const ofRemovals = async (session: Session, { project, name, provider, scope }: BackendRow): Promise<Unverified[]> => {
  const rows = await session.db
    .selectFrom('removals')
    .selectAll()
    .where((where) => where.and({ project, backend: name }))
    .where('scope', '=', scope)
    .where('state', '<>', 'gone')
    .where('opened_at', '>=', (await readInstallation(session))?.held_since ?? 0)
    .execute()
  const attemptIds = rows.map((row) => row.attempt_id)
  const attempts = new Map((await rowsIn(session, 'attempts', 'id', attemptIds)).map((row) => [row.id, row]))
  return rows.flatMap((row) => {
    const attempt = attempts.get(row.attempt_id)
    if (!attempt || (attempt.outcome === 'absent' && row.planned === null)) return []
    const remaining = remainingOf(row, identityOf(attempt))
    if (remaining.length === 0 && stoppedOf(row)?.seen?.unknown === null) return []
    const resourceKeys = [...remaining, ...companionsOf(attempt)].map(({ location, nativeId }) => resourceKey(provider, location, nativeId))
    const text = remaining.map(memberText).join(', ') || `resources with ref ${row.ref} in ${row.location}`
    return [{ text, target: { resourceKeys, instanceId: row.instance_id, leaseId: row.lease_id, project, scope: row.scope } }]
  })
}

/** The resources of the backend's unverified removals, and the orphans that its sweeps have reported. */
export const unverifiedOf = async (session: Session, backend: BackendRow): Promise<Unverified[]> => {
  const { project, provider } = backend
  const findings = (await sweepFindings(session, backend)).filter((row) => row.target_type === 'resource' && row.attempt_id !== null)
  const attemptIds = findings.flatMap((row) => row.attempt_id ?? [])
  const instanceIds = new Map<string | null, string>(
    (await rowsIn(session, 'attempts', 'id', attemptIds)).map((row) => [row.id, row.instance_id]),
  )
  const orphans = findings.map((row) => {
    const resourceKeys = membersOf(row).map(({ location, nativeId }) => resourceKey(provider, location, nativeId))
    const { lease: leaseId = null } = readEvidence(row)
    const instanceId = instanceIds.get(row.attempt_id) ?? ''
    return { text: row.target_id, target: { resourceKeys, instanceId, leaseId, project, scope: row.scope ?? '' } }
  })
  return [...(await ofRemovals(session, backend)), ...orphans]
}

/** Drops the sweep schedule, and ends the findings, charges and backstop checks that nothing could update any more. */
export const leaveAccount = async (tx: Tx, backend: BackendRow): Promise<void> => {
  const { project, name, provider, scope } = backend
  await tx.db.deleteFrom('cleanups').where('id', '=', `${project}/${name}`).execute()
  await dropCells(tx, project, name)
  await resolveAbout(tx, 'backend', [`${project}/${name}`])
  await sql`update attempts set watch_at = null where watch_at is not null and project = ${project} and backend = ${name}`.execute(tx.db)
  const sharing = (await listBackends(tx, null)).filter((row) => row.scope === scope && (row.project !== project || row.name !== name))
  if (scope === null || sharing.some((row) => row.project === project)) return
  for (const row of await sweepFindings(tx, backend)) await resolveAbout(tx, row.target_type, [row.target_id], null, { project, scope })
  await sql`update orphan_charges set ended_at = ${tx.now} where ended_at is null and project = ${project} and scope = ${scope}`.execute(
    tx.db,
  )
  if (sharing.length === 0) await closeCircuit(tx, provider, scope)
}

/** Deletes a drained backend with its secrets, which frees its name. */
export const dropBackend = async (tx: Tx, backend: BackendRow): Promise<void> => {
  await leaveAccount(tx, backend)
  await tx.db.deleteFrom('backends').where('project', '=', backend.project).where('name', '=', backend.name).execute()
}
