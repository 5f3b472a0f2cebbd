/** Ends a rehearsal: its coordinator deletes its machines by the ordinary paths, and the provider must then show none of their parts. */
import { releaseLease } from '../../../client/leases.ts'
import { unlessAborted } from '../../../lib/deadline.ts'
import { briefDuration } from '../../../lib/duration.ts'
import { failed, ok } from '../../../model/backend-test/checks.ts'
import { settleMs } from '../../../model/provision/absence.ts'
import { uniqueMembers } from '../../../model/removal/identity.ts'
import type { BackendCheck, LeaseView } from '../../../model/wire/index.ts'
import type { RemovalView } from '../../../model/wire/removals.ts'
import type { ResourceIdentity } from '../../../providers/contract.ts'
import { companionsOf, identityOf, type AttemptRow } from '../../../store/attempts.ts'
import { messageOf } from '../../support/errors.ts'
import { poll, type TestRun } from '../run.ts'
import { accountOf, type Account } from './account.ts'
import type { Rehearsal } from './folder.ts'
import { liftHolds, sweepNow } from './sweeps.ts'

const readAttempts = ({ store }: Rehearsal): Promise<AttemptRow[]> =>
  store.read(({ db }) => db.selectFrom('attempts').selectAll().execute())

const isUnanswered = (attempt: AttemptRow): boolean => attempt.outcome === 'open' && attempt.called_at !== null
const partsOf = (attempt: AttemptRow): ResourceIdentity[] => [identityOf(attempt) ?? [], companionsOf(attempt)].flat()
const nameOf = ({ kind, nativeId, location }: ResourceIdentity): string => `${kind} ${nativeId} in ${location}`
const unansweredIn = (attempts: AttemptRow[]): string[] =>
  attempts.filter(isUnanswered).map(({ ref, location }) => `the result of an unanswered create in ${location} (ref ${ref})`)

/** Reads recorded parts by their ids too, because a listing misses those without tags. */
const readRemains = async (rehearsal: Rehearsal, account: Account): Promise<string[]> => {
  const attempts = await readAttempts(rehearsal)
  const { seen, incomplete } = await account.list()
  const remains = unansweredIn(attempts)
  if (incomplete !== null) remains.push(`whatever an incomplete listing hides (${incomplete})`)
  const listed = seen.map(({ resource }) => resource)
  for (const part of uniqueMembers([...attempts.flatMap(partsOf), ...listed])) {
    const { kind, text } = await account.stateOf(part)
    const byHand = account.provider.manualRemoval?.(part, account.config)
    if (kind !== 'gone') remains.push(`${nameOf(part)} (${text}${byHand ? `; to delete it yourself: ${byHand}` : ''})`)
    else if (listed.some(({ immutableId }) => immutableId === part.immutableId)) remains.push(`${nameOf(part)} (still listed)`)
  }
  return remains
}

/** Reports what is left after each round. @throws unless nothing is left */
const deleteAll = async (
  { cli }: TestRun,
  rehearsal: Rehearsal,
  signal: AbortSignal,
  onRemains: (remains: string[]) => void,
): Promise<void> => {
  const account = await accountOf(rehearsal)
  const { provider, timing } = account
  await account.requireScope()
  // A restart would lose the answer to a create that is under way, and a cloud can take half an hour to prove a machine absent.
  const createMs = provider.createDeadlineSeconds * 1000
  const isQuiet = (attempts: AttemptRow[]): boolean => (rehearsal.coordinator?.ended.aborted ?? true) || !attempts.some(isUnanswered)
  const attempts = await poll(() => readAttempts(rehearsal), isQuiet, { limitMs: createMs, pollMs: 200, signal })
  const { client } = await rehearsal.restart('delete')
  await liftHolds(client)
  const { leases } = await client.get<{ leases: LeaseView[] }>('/v1/leases')
  for (const { id, cleanup } of leases) if (!['gone', 'closed'].includes(cleanup.state)) await releaseLease(client, id, { delete: true })
  const round = async (): Promise<string[]> => {
    await sweepNow(client, signal)
    const remains = await unlessAborted(readRemains(rehearsal, account), signal)
    const { removals } = await client.get<{ removals: RemovalView[] }>('/v1/removals', { signal })
    for (const { name, reason, stuck } of removals) {
      if (stuck) cli.warnOnce(`the deletion of ${name} is stuck: ${reason}`)
      else if (remains.length === 0) remains.push(`${name}, whose deletion is not verified yet`)
    }
    onRemains(remains)
    return remains
  }
  const limitMs = timing.limitMs + settleMs(provider.visibilitySeconds) + (attempts.some(isUnanswered) ? createMs : 0)
  const remains = await poll(round, ({ length }) => length === 0, { ...timing, limitMs, signal })
  if (remains.length > 0) throw new Error(`the cleanup did not finish within ${briefDuration(limitMs)}`)
  await account.requireScope()
}

/** Closes the rehearsal, and deletes its folder only if nothing is left. @param command repeats the cleanup */
export const cleanUp = async (run: TestRun, rehearsal: Rehearsal, command: string, signal: AbortSignal): Promise<BackendCheck> => {
  let remains: string[] = []
  try {
    const attempts = await readAttempts(rehearsal)
    const unverified = attempts.filter(({ outcome }) => outcome !== 'absent')
    remains = [...unverified.flatMap(partsOf).map(nameOf), ...unansweredIn(attempts)]
    if (attempts.length > 0)
      await deleteAll(run, rehearsal, signal, (latest) => {
        remains = latest
      })
  } catch (error) {
    await rehearsal.close('keep')
    const left = remains.length > 0 ? `These may still exist: ${remains.join(', ')}` : 'No machine is known to be left'
    const next = `Run "${command}" to try again. If you have verified yourself that nothing is left, delete ${rehearsal.folder}`
    return failed(`${messageOf(error)}. ${left}. ${next}`)
  }
  await rehearsal.close('delete')
  return ok("none of the test's machines or their parts is left")
}
