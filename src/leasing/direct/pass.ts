/** One pass of a backend's watcher. */
import { readBox } from '../../engine/direct/box.ts'
import { verifyDeletion } from '../../engine/direct/clean-claim.ts'
import { cleanDue } from '../../engine/direct/cleanup.ts'
import { moveFloors } from '../../engine/direct/floor.ts'
import { pendingMachines } from '../../engine/direct/pending.ts'
import { loadRecord } from '../../engine/direct/record.ts'
import { withName } from '../../engine/direct/reuse.ts'
import { type DirectRuntime, timeOf } from '../../engine/direct/runtime.ts'
import { unwrittenText } from '../../model/direct/floor.ts'
import { afterPass, endOfRest, goingBy, isLate, isRunning, type Rest, startRest } from '../../model/direct/rest.ts'
import { surelyReached } from '../../model/direct/time.ts'
import { errorOfPass, type Pause, pauseAfter, type PendingMachine, soonPassMs } from '../../model/direct/watcher.ts'
import { proofMs } from '../release.ts'
import { bootedAt, isEitherAlive, type Watcher } from './watcher.ts'

/** No reuse name has a space. */
const lockName = 'the watchers'
/** Some systems count uptime in whole seconds. */
const uptimeErrorMs = 2000

/** Every change to a watcher's files runs under this lock. */
export const withWatchers = <T>(runtime: DirectRuntime, work: () => Promise<T>): Promise<T> =>
  withName(runtime, lockName, AbortSignal.timeout(30_000), work)

const isOutOfReach = (reason: string): boolean => reason === 'unreadable' || reason === 'other_account'

/** Null if one of the machines can be read. */
const whyUnreachable = async (runtime: DirectRuntime, machines: readonly PendingMachine[]): Promise<string | null> => {
  let why: string | null = null
  for (const { leaseID } of machines) {
    const read = await readBox(runtime, await loadRecord(runtime, leaseID))
    if (!isOutOfReach(read.kind) || !('why' in read)) return null
    why ??= `${leaseID}: ${read.why}`
  }
  return why
}

interface PassResult {
  pause: Pause
  error: string | null
  isUnreachable: boolean
}

/** @param watcherBootedAt `bootedAt` when the watcher started */
export const runPass = async (runtime: DirectRuntime, watcher: Watcher, backend: string, watcherBootedAt: number): Promise<PassResult> => {
  const unwritten = (await moveFloors(runtime, 'skip', undefined, backend)).find(({ kind }) => kind === 'unwritten')
  const watched = async (): Promise<PendingMachine[]> =>
    (await pendingMachines(runtime)).filter((one) => one.isWatched && one.backend === backend && one.state !== 'blocked')
  const machines = await watched()
  // A rest gives people time to keep a machine, which is too late for these.
  const deleting = machines.filter(({ state }) => state === 'deleting').map(({ leaseID }) => leaseID)
  const verified = await Promise.all(deleting.map((leaseID) => verifyDeletion(runtime, leaseID)))
  // Verifying can take minutes.
  const current = deleting.length === 0 ? machines : await watched()
  const own = current.filter(({ leaseID, state }) => state !== 'deleting' && !deleting.includes(leaseID))
  const time = await timeOf(runtime)
  const now = time.wall
  const pauseFor = (ms: number): Pause => ({ passAt: now, until: Date.now() + ms })
  const updateRest = (change: (rest: Rest) => Rest): Promise<Rest> =>
    withWatchers(runtime, async () => {
      const rest = change(watcher.readRest(now))
      if (isEitherAlive(watcher)) watcher.writeRest(rest)
      return rest
    })
  // The one rest is saved for passes that could delete. Failing during it lets the spare take over.
  const before = watcher.readRest(now)
  const going = goingBy(own, isRunning(before) ? endOfRest(before, now) : now)
  const problem = isRunning(before) || isLate(before, own, now) ? await whyUnreachable(runtime, going) : null
  if (problem !== null) return { pause: pauseFor(0), error: problem, isUnreachable: true }
  const rest = await updateRest((stored) => {
    if (isRunning(stored)) return afterPass(stored, now)
    return isLate(stored, own, now) ? startRest(now) : stored
  })
  const problems = unwritten ? [unwrittenText(unwritten)] : []
  if (isRunning(rest)) return { pause: pauseFor(0), error: errorOfPass(verified, problems), isUnreachable: false }
  // Time counts only if the uptime confirms it.
  const jumpMs = Math.max(0, bootedAt() - watcherBootedAt - uptimeErrorMs)
  const leaseIDs = own.filter(({ passAt }) => passAt <= surelyReached(time) - jumpMs).map(({ leaseID }) => leaseID)
  const cleaned = leaseIDs.length === 0 ? [] : await cleanDue(runtime, leaseIDs, 0, { mode: 'delete', waitMs: proofMs, ifFailed: 'leave' })
  const rows = [...verified, ...cleaned]
  const isUnreachable = cleaned.length > 0 ? cleaned.every(({ reason }) => isOutOfReach(reason)) : unwritten !== undefined
  // A command may have started a rest meanwhile.
  if (!isUnreachable) await updateRest((stored) => (isRunning(stored) ? stored : afterPass(stored, now)))
  return { pause: pauseFor(Math.max(pauseAfter(rows), jumpMs > 0 ? soonPassMs : 0)), error: errorOfPass(rows, problems), isUnreachable }
}
