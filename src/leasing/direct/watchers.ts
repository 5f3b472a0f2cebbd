/** Keeps a watcher running for each backend of a data folder that has a machine which can still expire, and runs its passes. */
import { existsSync } from 'node:fs'
import { messageOf } from '../../client/errors.ts'
import { cleanDue } from '../../engine/direct/cleanup.ts'
import { moveFloors } from '../../engine/direct/floor.ts'
import { pendingMachines } from '../../engine/direct/pending.ts'
import { withName } from '../../engine/direct/reuse.ts'
import { type DirectRuntime, timeOf, type Watchers } from '../../engine/direct/runtime.ts'
import { unwrittenText } from '../../model/direct/floor.ts'
import { surelyReached } from '../../model/direct/time.ts'
import { errorOfPass, passFailures, pauseAfter, type PendingMachine } from '../../model/direct/watcher.ts'
import { restartText, restMs, soonPassMs, timerChecks, type Unattended, wakeTime } from '../../model/direct/watcher.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { Settings } from '../../model/settings/config.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { readPass, recordPass, timerFolder, timerPassFile } from '../../store/passes.ts'
import type { Caller } from '../caller.ts'
import { proofMs } from '../release.ts'
import { autoCleanupMs } from '../session.ts'
import { isCi } from '../settings/load.ts'
import type { Launch } from './unattended.ts'
import { bootedAt, watchedBackends, watcherOf } from './watcher.ts'

export interface Watching extends Watchers {
  /** Why this caller starts no watcher; null if it does. */
  whyNone(): string | null
  /** Tells each watcher when to wake, and ends those without a machine. With `start`, also starts the missing ones. Never throws. */
  tend(runtime: DirectRuntime, missing: 'start' | 'leave'): Promise<void>
  /** The causes for which expired machines remain. */
  failures(runtime: DirectRuntime): Promise<DoctorCheck[]>
  timerChecks(): DoctorCheck[]
  /** @param watcherBootedAt `bootedAt` when the watcher started. @throws if the account cannot be read, so that the watcher backs off */
  pass(runtime: DirectRuntime, backend: string, watcherBootedAt: number): Promise<void>
}

/** No reuse name has a space. */
const lockName = 'the watchers'
/** Some systems count uptime in whole seconds. */
const uptimeErrorMs = 2000

export const createWatching = (caller: Caller, settings: Settings, launch: () => Launch): Watching => {
  const data = settings.data.value
  const isOff = autoCleanupMs({ settings }) === null
  const reached = new Set<string>()
  const pausesUntil = new Map<string, number>()
  const lastPass = (backend: string): ReturnType<typeof readPass> => readPass(watcherOf(data, backend).passFile)
  const whyNone = (): string | null => {
    if (isOff) return 'autoCleanup is off'
    // On a shared runner, it would keep the job's secrets.
    if (isCi(caller.io.environment)) return 'CI is set'
    return existsSync(launch().launcher) ? null : 'this program was bundled without the leasehold command'
  }
  const timerPass = (): Unattended['timerPass'] => readPass(timerPassFile(data)) ?? (existsSync(timerFolder(data)) ? 'never' : 'missing')

  /** @param isCreating this caller's credentials are the freshest, so they replace a living watcher's */
  const startIfNeeded = (backend: string, machines: readonly PendingMachine[], isCreating: boolean): void => {
    const watcher = watcherOf(data, backend)
    if (watcher.isAlive()) {
      if (isCreating || (reached.has(backend) && lastPass(backend)?.error)) watcher.start(launch())
      return
    }
    const restEnd = Date.now() + restMs
    const [first, ...others] = machines.filter(({ state, deleteAt }) => state === 'usable' && deleteAt <= restEnd)
    watcher.start(launch())
    if (first === undefined) return
    watcher.rest(restEnd)
    caller.warn(restartText([first, ...others], restEnd))
  }

  const tendLocked = async (runtime: DirectRuntime, missing: 'start' | 'leave', creatingIn?: string): Promise<void> => {
    const watched = (await pendingMachines(runtime)).filter(({ isWatched }) => isWatched)
    const byBackend = Map.groupBy(watched, ({ backend }) => backend)
    for (const backend of watchedBackends(data)) if (!byBackend.has(backend)) watcherOf(data, backend).retire()
    for (const [backend, machines] of byBackend) {
      const watcher = watcherOf(data, backend)
      if (missing === 'start' && whyNone() === null) startIfNeeded(backend, machines, backend === creatingIn)
      const notBefore = Math.max(watcher.restsUntil(), pausesUntil.get(backend) ?? 0)
      if (watcher.isAlive()) watcher.wakeAt(wakeTime(machines, notBefore, Date.now()))
    }
  }

  const tend = async (runtime: DirectRuntime, missing: 'start' | 'leave', creatingIn?: string): Promise<void> => {
    try {
      const hasWork = watchedBackends(data).length > 0 || runtime.claims.list().claims.some(({ labels }) => 'watched' in labels)
      if (hasWork) await withName(runtime, lockName, AbortSignal.timeout(30_000), () => tendLocked(runtime, missing, creatingIn))
    } catch (error) {
      caller.warn(`could not start or update the watcher that deletes expired machines: ${messageOf(error)}`)
    }
  }

  return {
    whyNone,
    tend,
    start: (runtime, backend) => tend(runtime, 'start', backend),
    noteReached: (backend) => void reached.add(backend),
    isWorking: (backend) => watcherOf(data, backend).isAlive() && !lastPass(backend)?.error,
    isResting: (backend) => watcherOf(data, backend).restsUntil() > Date.now(),
    timerChecks: () => timerChecks(timerPass()),
    async failures(runtime) {
      const hasWatcher = ({ isWatched, backend }: PendingMachine): boolean => isWatched && watcherOf(data, backend).isAlive()
      const machines = await pendingMachines(runtime)
      if (machines.length === 0) return []
      return passFailures(machines, { watcherPass: lastPass, timerPass: timerPass() }, hasWatcher, surelyReached(await timeOf(runtime)))
    },
    async pass(runtime, backend, watcherBootedAt) {
      const watcher = watcherOf(data, backend)
      if (isOff) return watcher.retire()
      const unwritten = (await moveFloors(runtime, 'skip', undefined, backend)).find(({ kind }) => kind === 'unwritten')
      // Time counts only if the uptime confirms it.
      const jumpMs = Math.max(0, bootedAt() - watcherBootedAt - uptimeErrorMs)
      const reachedAt = surelyReached(await timeOf(runtime)) - jumpMs
      const own = (await pendingMachines(runtime)).filter((one) => one.isWatched && one.backend === backend && one.state !== 'blocked')
      const due = watcher.restsUntil() > Date.now() ? [] : own.filter(({ passAt }) => passAt <= reachedAt)
      const leaseIDs = due.map(({ leaseID }) => leaseID)
      const rows = due.length === 0 ? [] : await cleanDue(runtime, leaseIDs, 0, { mode: 'delete', waitMs: proofMs })
      const pauseMs = Math.max(pauseAfter(rows), jumpMs > 0 ? soonPassMs : 0)
      pausesUntil.set(backend, Date.now() + pauseMs)
      const error = errorOfPass(rows, unwritten ? [unwrittenText(unwritten)] : [])
      const isUnreachable = rows.length > 0 ? rows.every(({ reason }) => reason === 'unreadable' || reason === 'other_account') : unwritten
      if (isUnreachable) throw new LeaseholdError('backend_unavailable', error ?? '')
      recordPass(watcher.passFile, error)
    },
  }
}
