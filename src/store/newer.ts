/** Records of groups that are newer than a restored backup, and the machines that have none. */
import { uuidv7Hex } from '../lib/ids.ts'
import type { AttemptId } from '../model/ids.ts'
import { readEvidence, type RecordedVerdict } from '../model/findings/evidence.ts'
import type { Requested } from '../model/keeping/record.ts'
import { attemptsOf, isNewerThanBackup, type AttemptRow } from './attempts.ts'
import type { FindingRow } from './findings.ts'
import { ledgerByRef } from './ledger.ts'
import type { Session, Tx } from './store.ts'

export type NewerAttempt = Partial<AttemptRow> &
  Pick<AttemptRow, 'ref' | 'token' | 'project' | 'backend' | 'scope' | 'location' | 'opened_at' | 'deadline_at' | 'requested'>

/**
 * Writes the ref and the attempt, without a box record or lease. Of two projects that record a ref at once, the first gets it.
 * @returns false if the attempt is recorded already, or its ref belongs to another project
 */
export const insertNewerAttempt = async (tx: Tx, name: string, attempt: NewerAttempt): Promise<boolean> => {
  const { ref, project, opened_at: openedAt } = attempt
  const owner = { owner_kind: 'instance', owner_id: `in_${uuidv7Hex(tx.now)}`, owner_name: name } as const
  await tx.db
    .insertInto('ledger')
    .values({ ref, project, ...owner, parents: '{}', issued_at: openedAt, owner_closed_at: null })
    .onConflict((conflict) => conflict.doNothing())
    .execute()
  const ledger = await ledgerByRef(tx, ref)
  if (ledger?.project !== project) return false
  // The true number is unknown. The highest one is a box's current attempt, so these count down from 0.
  const numbers = (await attemptsOf(tx, [ledger.owner_id])).map(({ number }) => number)
  const result = await tx.db
    .insertInto('attempts')
    .values({
      ...attempt,
      id: `at_${uuidv7Hex(tx.now)}` as AttemptId,
      instance_id: ledger.owner_id as AttemptRow['instance_id'],
      number: Math.min(1, ...numbers) - 1,
      outcome: 'abandoned',
      ended_at: null,
    })
    .onConflict((conflict) => conflict.doNothing())
    .executeTakeFirst()
  return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
}

export const storedVerdict = (row: FindingRow): Partial<RecordedVerdict> => readEvidence(row).verdict ?? {}

export const isUnrecorded = (row: FindingRow): boolean =>
  row.state === 'open' && storedVerdict(row).reason === 'contradiction.unknown-ref-of-ours'

/**
 * One open finding for each machine that this installation created and this database has no record of, although every project that sweeps
 * its account has one. A dismissed one still runs.
 */
export const unrecordedMachines = async ({ db }: Session): Promise<FindingRow[]> => {
  const rows = await db
    .selectFrom('findings')
    .selectAll()
    .where('state', '=', 'open')
    .where('code', '=', 'contradiction')
    .where('has_machine', '=', 1)
    .execute()
  const byMachine = new Map(rows.filter((row) => isUnrecorded(row)).map((row) => [`${row.scope} ${row.target_id}`, row]))
  return [...byMachine.values()]
}

/** Whether the attempt is of a newer group that got its project only because that swept first. */
export const hasGuessedProject = ({ requested }: Pick<AttemptRow, 'requested'>): boolean => {
  const asked = JSON.parse(requested ?? '{}') as Partial<Requested>
  return asked.isNewerThanBackup === true && asked.isProjectLabelled !== true
}

/** The open findings about recorded newer groups, with their attempts and slugs. */
export const newerFindings = async ({ db }: Session): Promise<(FindingRow & Pick<AttemptRow, 'requested'> & { slug: string })[]> => {
  const rows = await db
    .selectFrom('findings')
    .innerJoin('attempts', 'attempts.id', 'findings.attempt_id')
    .innerJoin('ledger', 'ledger.ref', 'attempts.ref')
    .selectAll('findings')
    .select(['attempts.requested', 'ledger.owner_name as slug'])
    .where('findings.state', '=', 'open')
    .where('findings.code', '=', 'protected')
    .execute()
  return rows.filter(isNewerThanBackup)
}

/**
 * The backends whose machines no sweep has listed in every location since the adoption that requested it. A denied kind matters only if it
 * is the machines' own. A cell that a clean sweep has verified since then stays listed, so a later outage does not undo that.
 */
export const unsweptSince = async (
  { db }: Session,
  adoptedAt: number,
  ownerKindOf: (provider: string) => string | undefined,
): Promise<{ project: string; provider: string }[]> => {
  const cells = await db
    .selectFrom('cleanups as c')
    .innerJoin('backends as b', (join) => join.onRef('b.project', '=', 'c.project').onRef('b.name', '=', 'c.backend'))
    .leftJoin('cells', (join) => join.onRef('cells.project', '=', 'c.project').onRef('cells.backend', '=', 'c.backend'))
    .select(['c.id', 'b.project', 'b.provider', 'cells.kind', 'cells.state', 'cells.listed_at', 'cells.clean_at'])
    .where('c.enrolled_at', '<=', adoptedAt)
    .where('c.requested_at', '>=', adoptedAt)
    .execute()
  const isSince = (at: number | null): boolean => at !== null && at >= adoptedAt
  const unlisted = cells.filter(({ provider, kind, state, listed_at: listedAt, clean_at: cleanAt }) => {
    const isEnough = state === 'complete' || (state === 'denied' && kind !== ownerKindOf(provider))
    return !isSince(cleanAt) && !(isEnough && isSince(listedAt))
  })
  return [...new Map(unlisted.map(({ id, project, provider }) => [id, { project, provider }])).values()]
}
