/** Records of groups that are newer than a restored backup, and the machines that have none. */
import { uuidv7Hex } from '../lib/ids.ts'
import type { AttemptId } from '../model/ids.ts'
import { readEvidence, type RecordedVerdict } from '../model/findings/evidence.ts'
import { attemptsOf, neverEnded, type AttemptRow } from './attempts.ts'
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
      ended_at: neverEnded,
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

/** The backends that no sweep has listed since the adoption that requested it. */
export const unsweptSince = ({ db }: Session, adoptedAt: number): Promise<{ project: string; provider: string }[]> =>
  db
    .selectFrom('cleanups as c')
    .innerJoin('backends as b', (join) => join.onRef('b.project', '=', 'c.project').onRef('b.name', '=', 'c.backend'))
    .select(['b.project', 'b.provider'])
    .where('c.enrolled_at', '<=', adoptedAt)
    .where('c.requested_at', '>=', adoptedAt)
    .where((where) =>
      where.not(
        where.exists(
          where
            .selectFrom('cells')
            .select('cells.kind')
            .whereRef('cells.project', '=', 'c.project')
            .whereRef('cells.backend', '=', 'c.backend')
            .where('cells.state', '=', 'complete')
            .where('cells.listed_at', '>=', adoptedAt),
        ),
      ),
    )
    .execute()
