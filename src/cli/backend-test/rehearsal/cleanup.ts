/** Ends a rehearsal: its coordinator deletes its machines by the ordinary paths, and the provider must then show none of their parts. */
import { releaseLease } from '../../../client/leases.ts'
import { readHidden } from '../../../leasing/hidden.ts'
import { unlessAborted } from '../../../lib/deadline.ts'
import { briefDuration } from '../../../lib/duration.ts'
import { failed, ok } from '../../../model/backend-test/checks.ts'
import { obstaclesOf, spreadMs, type Obstacle } from '../../../model/backend-test/failures.ts'
import { settleMs } from '../../../model/provision/absence.ts'
import { isSameMember, uniqueMembers } from '../../../model/removal/identity.ts'
import type { BackendCheck, LeaseView } from '../../../model/wire/index.ts'
import type { RemovalView } from '../../../model/wire/removals.ts'
import type { ResourceIdentity } from '../../../providers/contract.ts'
import { companionsOf, identityOf, notFoundCountsFrom, type AttemptRow } from '../../../store/attempts.ts'
import { messageOf } from '../../support/errors.ts'
import type { Recorder } from '../run.ts'
import { classOfError, poll, TestFailure, waitFor } from '../wait.ts'
import { accountOf, type Account } from './account.ts'
import type { Rehearsal } from './folder.ts'
import { retryRefused, sparedBy, type GroupObstacle } from './obstacles.ts'
import { liftHolds, sweepNow } from './sweeps.ts'

const readAttempts = ({ store }: Rehearsal): Promise<AttemptRow[]> =>
  store.read(({ db }) => db.selectFrom('attempts').selectAll().execute())

const isUnanswered = (attempt: AttemptRow): boolean => attempt.outcome === 'open' && attempt.called_at !== null
const partsOf = (attempt: AttemptRow): ResourceIdentity[] => [identityOf(attempt) ?? [], companionsOf(attempt)].flat()
const nameOf = ({ kind, nativeId, location }: ResourceIdentity): string => `${kind} ${nativeId} in ${location}`
const unansweredIn = (attempts: AttemptRow[]): string[] =>
  attempts.filter(isUnanswered).map(({ ref, location }) => `the result of an unanswered create in ${location} (ref ${ref})`)

/** Something that may still exist, and the obstacles to its deletion. */
interface Remain {
  text: string
  obstacles: Obstacle[]
}

const unblocked = (text: string): Remain => ({ text, obstacles: [] })

/** A create that is proven to have made nothing needs no listing, which its location may deny. */
const usedLocations = (attempts: AttemptRow[]): string[] =>
  attempts.filter((attempt) => attempt.outcome !== 'absent' || partsOf(attempt).length > 0).map(({ location }) => location)

/** What the coordinator knows. */
interface Deletions {
  /** The unfinished ones. */
  removals: RemovalView[]
  ofGroups: GroupObstacle[]
}

/** Reads recorded parts by their ids too, because a listing misses those without tags. */
const readRemains = async (rehearsal: Rehearsal, account: Account, { removals, ofGroups }: Deletions): Promise<Remain[]> => {
  const attempts = await readAttempts(rehearsal)
  const { seen, incomplete, failure } = await account.list(usedLocations(attempts))
  const ofListing = obstaclesOf(failure, incomplete ?? '')
  const remains = unansweredIn(attempts).map((text) => ({ text, obstacles: ofListing }))
  if (incomplete !== null) remains.push({ text: `whatever an incomplete listing hides (${incomplete})`, obstacles: ofListing })
  const now = await rehearsal.store.now()
  const listed = seen.map(({ resource }) => resource)
  for (const part of uniqueMembers([...attempts.flatMap(partsOf), ...listed])) {
    const isPart = (other: ResourceIdentity): boolean => isSameMember(other, part)
    const attempt = attempts.find((one) => partsOf(one).some(isPart))
    const ref = attempt?.ref ?? seen.find(({ resource }) => isPart(resource))?.tags.ref
    // Without a removal, only a sweep can delete the part.
    const needsListing = !removals.some((removal) => removal.ref === ref)
    // The attempt becomes absent once a removal has verified that. The orphan's removal was closed without verifying it.
    const isUnverified = attempt !== undefined && attempt.outcome !== 'absent'
    const countsFrom = isUnverified ? notFoundCountsFrom(attempt, account.provider) : 0
    const state = await account.stateOf(part, countsFrom > now ? countsFrom : null)
    const obstacles = [...state.obstacles, ...ofGroups.filter((one) => one.ref === ref), ...(needsListing ? ofListing : [])]
    const byHand = account.provider.manualRemoval?.(part, account.config)
    const text = `${nameOf(part)} (${state.text}${byHand ? `; to delete it yourself: ${byHand}` : ''})`
    if (state.kind !== 'gone') remains.push({ text, obstacles })
    else if (listed.some(isPart)) remains.push(unblocked(`${nameOf(part)} (still listed)`))
  }
  if (remains.length > 0) return remains
  return removals
    .filter(({ stuck }) => !stuck)
    .map(({ name, ref }) => ({ text: `${name}, whose deletion is not verified yet`, obstacles: ofGroups.filter((one) => one.ref === ref) }))
}

/** Reports what is left after each round, and waits for all that no obstacle blocks. @returns what was only hidden @throws unless nothing is left */
const deleteAll = async (
  run: Recorder,
  rehearsal: Rehearsal,
  signal: AbortSignal,
  onRemains: (remains: string[]) => void,
): Promise<string[]> => {
  const account = await accountOf(rehearsal)
  const { provider, timing, place } = account
  const scopePatience = { limitMs: place === 'cloud' ? spreadMs : 0, pollMs: timing.pollMs, signal }
  await account.requireScope(scopePatience)
  // A restart would lose the answer to a create that is under way, and a cloud can take half an hour to prove a machine absent.
  const createMs = provider.createDeadlineSeconds * 1000
  const isQuiet = (attempts: AttemptRow[]): boolean => (rehearsal.coordinator?.ended.aborted ?? true) || !attempts.some(isUnanswered)
  run.announce('the answer to a create', createMs)
  const attempts = await poll(() => readAttempts(rehearsal), isQuiet, { limitMs: createMs, pollMs: 200, signal })
  const { client } = await rehearsal.restart('delete')
  await liftHolds(client)
  const { leases } = await client.get<{ leases: LeaseView[] }>('/v1/leases')
  for (const { id, cleanup } of leases) if (!['gone', 'closed'].includes(cleanup.state)) await releaseLease(client, id, { delete: true })
  const round = async (): Promise<Remain[]> => {
    const spared = await sparedBy(client, await sweepNow(client, signal), signal)
    const refused = await retryRefused(rehearsal, signal)
    const { removals } = await client.get<{ removals: RemovalView[] }>('/v1/removals', { signal })
    // A removal stays stuck while the result of a successful retry is verified.
    for (const { name, reason, stuck, state } of removals)
      if (stuck && state !== 'verifying') run.cli.warnOnce(`the deletion of ${name} is stuck: ${reason}`)
    const remains = await unlessAborted(readRemains(rehearsal, account, { removals, ofGroups: [...spared, ...refused] }), signal)
    onRemains(remains.map(({ text }) => text))
    return remains
  }
  const limitMs = timing.limitMs + settleMs(provider.visibilitySeconds) + (attempts.some(isUnanswered) ? createMs : 0)
  const remains = await waitFor(run, {
    awaited: "the deletion of the test's machines",
    place,
    read: round,
    isFinal: ({ length }) => length === 0,
    obstaclesIn: (all) => all.flatMap(({ obstacles }) => obstacles),
    isPartlyOpen: (all) => all.some(({ obstacles }) => obstacles.length === 0),
    limitMs,
    pollMs: timing.pollMs,
    signal,
  })
  if (remains.length > 0) throw new TestFailure('timeout', `the cleanup did not finish within ${briefDuration(limitMs)}`)
  await account.requireScope(scopePatience)
  const hidden = await Promise.all(leases.map((lease) => readHidden(client, lease)))
  return hidden.flat()
}

/** Closes the rehearsal, and deletes its folder only if nothing is left. @param command repeats the cleanup */
export const cleanUp = async (run: Recorder, rehearsal: Rehearsal, command: string, signal: AbortSignal): Promise<BackendCheck> => {
  let remains: string[] = []
  let hidden: string[] = []
  try {
    const attempts = await readAttempts(rehearsal)
    const unverified = attempts.filter(({ outcome }) => outcome !== 'absent')
    remains = [...unverified.flatMap(partsOf).map(nameOf), ...unansweredIn(attempts)]
    if (attempts.length > 0)
      hidden = await deleteAll(run, rehearsal, signal, (latest) => {
        remains = latest
      })
  } catch (error) {
    await rehearsal.close('keep')
    const left = remains.length > 0 ? `These may still exist: ${remains.join(', ')}` : 'No machine is known to be left'
    const next = `Run "${command}" to try again. If you have verified yourself that nothing is left, delete ${rehearsal.folder}`
    return failed(`${messageOf(error)}. ${left}. ${next}`, classOfError(error))
  }
  await rehearsal.close('delete')
  if (hidden.length > 0) return ok(`nothing is left that Leasehold can delete, but ${hidden.join('; ')}`)
  return ok("none of the test's machines or their parts is left")
}
