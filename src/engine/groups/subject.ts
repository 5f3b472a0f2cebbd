/** Finds the group that a user's key names, for `explain` and `discard`. */
import type { ResourceIdentity } from '../../providers/contract.ts'
import { attemptsOf, type AttemptRow } from '../../store/attempts.ts'
import { rowsIn } from '../../store/bulk.ts'
import { ledgerByRef } from '../../store/ledger.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { isInUse, loadWatched, type Watched } from './watched.ts'
import { membersOf } from '../../model/findings/evidence.ts'

/** The members that sweeps have verified as orphaned or protected, by attempt id. */
const reportedMembers = async (
  session: Session,
  ref: string,
  attempts: readonly AttemptRow[],
): Promise<Map<string, ResourceIdentity[]>> => {
  const findings = await rowsIn(session, 'findings', 'ref', [ref])
  const open = findings.filter(({ state, code }) => state === 'open' && (code === 'orphan' || code === 'protected'))
  const identitiesOf = ({ id, scope }: AttemptRow): ResourceIdentity[] =>
    open
      .filter((row) => row.attempt_id === id)
      .flatMap(membersOf)
      .flatMap(({ kind, location, nativeId, immutableId, facts = {} }) =>
        kind && location && nativeId && immutableId ? [{ scope, kind, location, nativeId, immutableId, facts }] : [],
      )
  return new Map(attempts.map((attempt) => [attempt.id, identitiesOf(attempt)]))
}

/** The ref's attempt that may still have resources: this one, or else the newest. */
export const findGroup = async (context: EngineContext, ref: string, attemptId: string | null): Promise<Watched | undefined> => {
  const { attempts, reported } = await context.store.read(async (session) => {
    const ledger = await ledgerByRef(session, ref)
    const all = ledger ? await attemptsOf(session, [ledger.owner_id]) : []
    return { attempts: all.filter(({ id }) => attemptId === null || id === attemptId), reported: await reportedMembers(session, ref, all) }
  })
  const groups = (await loadWatched(context, attempts, await context.store.now())).map((one): Watched => {
    const members = reported.get(one.attempt.id) ?? []
    if (members.length === 0 || isInUse(one) || one.removal?.facts.removal.kind === 'leased') return one
    return { ...one, standing: 'orphan', known: [...members, ...(one.known ?? [])] }
  })
  return groups.findLast(({ machine, removal, standing }) => machine !== null || removal !== undefined || standing === 'orphan')
}
