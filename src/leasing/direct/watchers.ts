/**
 * Keeps a watcher running for each backend of a data folder that has a machine which can still expire. It has the credentials that last
 * wrote to its account.
 */
import { existsSync } from 'node:fs'
import { messageOf } from '../../client/errors.ts'
import { pendingMachines } from '../../engine/direct/pending.ts'
import { type DirectRuntime, timeOf, type Watchers } from '../../engine/direct/runtime.ts'
import { hasLeftAccount } from '../../model/account.ts'
import { afterRestart, endOfRest, goingBy, isLate, isRunning, startRest } from '../../model/direct/rest.ts'
import { surelyReached } from '../../model/direct/time.ts'
import { passFailures, type Pause, type PendingMachine } from '../../model/direct/watcher.ts'
import { restText, timerChecks, type Unattended, wakeTime } from '../../model/direct/watcher.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { Settings } from '../../model/settings/config.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { readPass, recordPass, timerFolder, timerPassFile } from '../../store/passes.ts'
import type { Caller } from '../caller.ts'
import { autoCleanupMs } from '../session.ts'
import { isCi } from '../settings/load.ts'
import { runPass, withWatchers } from './pass.ts'
import type { OpenOptions } from './types.ts'
import type { Launch } from './unattended.ts'
import { watchedBackends, watcherOf } from './watcher.ts'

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

export const createWatching = (caller: Caller, settings: Settings, launch: () => Launch, purpose: OpenOptions['purpose']): Watching => {
  const data = settings.data.value
  const isOff = autoCleanupMs({ settings }) === null
  const reached = new Set<string>()
  /** By backend: the write for which its watcher gets this caller's credentials, which happens once. */
  const writes = new Map<string, AttemptRow | 'handed-over'>()
  const toldOfRest = new Set<string>()
  const pauses = new Map<string, Pause>()
  const lastPass = (backend: string): ReturnType<typeof readPass> => readPass(watcherOf(data, backend).passFile)
  const whyNone = (): string | null => {
    if (isOff) return 'autoCleanup is off'
    // On a shared runner, it would keep the job's secrets.
    if (isCi(caller.io.environment)) return 'CI is set'
    return existsSync(launch().launcher) ? null : 'this program was bundled without the leasehold command'
  }
  const timerPass = (): Unattended['timerPass'] => readPass(timerPassFile(data)) ?? (existsSync(timerFolder(data)) ? 'never' : 'missing')
  const isWorking = (backend: string): boolean => watcherOf(data, backend).isAlive() && !lastPass(backend)?.error

  /** A write to an account that the backend has left says nothing about its present one. */
  const takeWrite = async ({ context }: DirectRuntime, backend: string): Promise<boolean> => {
    const write = writes.get(backend)
    if (write === undefined || write === 'handed-over') return false
    const row = await context.store.read((session) => findBackend(session, write.project, backend))
    writes.set(backend, 'handed-over')
    return !hasLeftAccount(row, write.scope)
  }

  /** Starts or replaces the watcher if it needs that, and starts its rest. */
  const revive = async (runtime: DirectRuntime, backend: string, machines: readonly PendingMachine[], now: number): Promise<void> => {
    const watcher = watcherOf(data, backend)
    const hasWritten = await takeWrite(runtime, backend)
    const mayStart = whyNone() === null
    const rest = watcher.readRest(now)
    if (isWorking(backend)) {
      if (isLate(rest, machines, now)) watcher.writeRest(startRest(now))
      if (mayStart && hasWritten) watcher.start(launch())
    } else if (mayStart && (hasWritten || reached.has(backend) || !watcher.isAlive())) {
      watcher.writeRest(afterRestart(rest, machines, now))
      watcher.start(launch())
      if (hasWritten || reached.has(backend) || !isRunning(watcher.readRest(now))) return
      // A look replaces only a failed watcher, so untried credentials must fail before the owner's next command.
      watcher.wakeAt(0)
      watcher.wakeNow()
    }
  }

  const reportRest = (backend: string, machines: readonly PendingMachine[], restEnd: number): void => {
    const [first, ...others] = goingBy(machines, restEnd)
    if (first === undefined || toldOfRest.has(backend) || !isWorking(backend)) return
    toldOfRest.add(backend)
    caller.warn(restText([first, ...others], restEnd))
  }

  const tendLocked = async (runtime: DirectRuntime, missing: 'start' | 'leave'): Promise<void> => {
    const watched = (await pendingMachines(runtime)).filter(({ isWatched }) => isWatched)
    const byBackend = Map.groupBy(watched, ({ backend }) => backend)
    const { wall: now } = await timeOf(runtime)
    for (const backend of watchedBackends(data)) if (!byBackend.has(backend)) watcherOf(data, backend).retire()
    for (const [backend, machines] of byBackend) {
      const watcher = watcherOf(data, backend)
      if (missing === 'start') await revive(runtime, backend, machines, now)
      if (!watcher.isAlive()) continue
      const rest = watcher.readRest(now)
      // The passes of a rest measure the time for which the computer is awake.
      watcher.wakeAt(isRunning(rest) ? 0 : wakeTime(machines, pauses.get(backend), Date.now()))
      if (!isRunning(rest)) toldOfRest.delete(backend)
      else if (missing === 'start') reportRest(backend, machines, endOfRest(rest, now))
    }
  }

  const warnOfFailure = (error: unknown): void =>
    caller.warn(`could not start or update the watcher that deletes expired machines: ${messageOf(error)}`)

  const tend = async (runtime: DirectRuntime, missing: 'start' | 'leave'): Promise<void> => {
    try {
      const hasWork = watchedBackends(data).length > 0 || runtime.claims.list().claims.some(({ labels }) => 'watched' in labels)
      if (hasWork) await withWatchers(runtime, () => tendLocked(runtime, missing))
    } catch (error) {
      warnOfFailure(error)
    }
  }

  return {
    whyNone,
    tend,
    isWorking,
    start: (runtime) => tend(runtime, 'start'),
    noteReached: (backend) => void reached.add(backend),
    noteWritten(attempt) {
      if (!writes.has(attempt.backend) && watchedBackends(data).includes(attempt.backend)) writes.set(attempt.backend, attempt)
    },
    async handOver(runtime) {
      const backends = [...writes].filter(([, write]) => write !== 'handed-over').map(([backend]) => backend)
      if (purpose !== 'work' || backends.length === 0 || whyNone() !== null) return
      if (!backends.every(isWorking)) return tend(runtime, 'start')
      // A working watcher needs no rest for this, which saves a read of every machine's records.
      await withWatchers(runtime, async () => {
        for (const backend of backends)
          if (isWorking(backend) && (await takeWrite(runtime, backend))) watcherOf(data, backend).start(launch())
      }).catch(warnOfFailure)
    },
    async restsUntil(runtime, backend) {
      const watcher = watcherOf(data, backend)
      const { wall: now } = await timeOf(runtime)
      const rest = watcher.readRest(now)
      // Only a pass ends a rest, so that of a dead watcher ends by the clock.
      if (!watcher.isAlive()) return rest.until > now ? rest.until : null
      return isRunning(rest) ? endOfRest(rest, now) : null
    },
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
      const { pause, error, isUnreachable } = await runPass(runtime, watcher, backend, watcherBootedAt)
      pauses.set(backend, pause)
      if (isUnreachable) throw new LeaseholdError('backend_unavailable', error ?? '')
      recordPass(watcher.passFile, error)
    },
  }
}
