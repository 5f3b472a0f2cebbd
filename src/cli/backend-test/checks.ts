/** Checks on one leased box what cleanup depends on: its timer, crash recovery's lookup, and a sweep's verdict. */
import { leasePath } from '../../box/lease/get.ts'
import { runScript } from '../../box/script.ts'
import type { LeaseHandle } from '../../leasing/handle.ts'
import { failed, ok, skipped } from '../../model/backend-test/checks.ts'
import { concernsAccess, isObstacle, obstaclesOf, spreadMs } from '../../model/backend-test/failures.ts'
import { hasPassed, type CheckName } from '../../model/backend-test/results.ts'
import { judgeTimer, timerFiles, timerFix, timerInFiles, timerName, type LeaseMode } from '../../model/backend-test/timer.ts'
import type { AccessAnswer, BackendCheck, BackendChecks, BackendTimer, ProjectView } from '../../model/wire/index.ts'
import { messageOf } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { timerTraitsOf } from '../../providers/registry.ts'
import { notRun, type TestRun, type Work } from './run.ts'
import { poll, TestFailure, waitFor } from './wait.ts'

const extensionSeconds = 300
/** A guest reads its tags soon after its boot, and then up to 150 s apart. A changed tag also takes time to reach it. */
const guestMs = { armed: 60_000, moved: 300_000 }
const localMs = 30_000
const pollMs = 5000

const modeOf = ({ holder }: LeaseHandle): LeaseMode => (holder.direct ? 'direct' : 'coordinator')

const askEngine = ({ holder, lease }: LeaseHandle, signal: AbortSignal): Promise<BackendChecks> => {
  const request = { query: { project: lease.project, lease: lease.id }, signal, deadlineMs: 120_000 }
  return holder.client.get<BackendChecks>(`/v1/backends/${segment(lease.backend)}/checks`, request)
}

interface TimerWait {
  isFinal: (timer: BackendTimer) => boolean
  cloudMs: number
  signal: AbortSignal
}

/** Reads the timer in the box if it runs there, and otherwise at the provider, until its state is final or the time is up. */
const awaitTimer = async (run: TestRun, handle: LeaseHandle, reported: BackendTimer, wait: TimerWait): Promise<BackendTimer> => {
  const { isFinal, signal } = wait
  const { id } = handle.lease
  const provider = timerTraitsOf(handle.lease.provider)
  const patience = run.place === 'cloud' ? { limitMs: wait.cloudMs, pollMs: 2000, signal } : { limitMs: localMs, pollMs: 200, signal }
  run.announce(`the ${timerName(modeOf(handle))} to show its deadline`, patience.limitMs)
  const { access } = await handle.holder.client.get<AccessAnswer>(`${leasePath(id)}/access`, { signal })
  const files = timerFiles({ provider, mode: modeOf(handle), reported: reported.state, boxFolder: 'folder' in access ? access.folder : '' })
  if (files.length === 0) {
    if (reported.state !== 'armed' || isFinal(reported)) return reported
    return poll(async () => (await askEngine(handle, signal)).timer, isFinal, patience)
  }
  const wasEntered = run.results.steps.some(({ step, result }) => step === 'enter' && result === 'ok')
  if (!wasEntered) return { state: 'unreported', detail: 'the box could not be asked' }
  const use = await handle.use({ as: 'reader', signal })
  const readFiles = (): Promise<string> => use.connection.retrying(signal, (shell) => runScript(shell, 'cat "$@" || true', files))
  try {
    return await poll(() => readFiles().then(timerInFiles), isFinal, patience)
  } finally {
    await use.end()
  }
}

const exceedsMaxTtl = async ({ holder, lease }: LeaseHandle): Promise<boolean> => {
  const { projects } = await holder.client.get<{ projects: ProjectView[] }>('/v1/projects')
  return lease.ttlSeconds + extensionSeconds > (projects.find(({ name }) => name === lease.project)?.maxTtlSeconds ?? Infinity)
}

const checkMove = async (
  run: TestRun,
  handle: LeaseHandle,
  { engine, before }: { engine: BackendChecks; before: BackendTimer },
  signal: AbortSignal,
): Promise<BackendCheck> => {
  const { provider } = handle.lease
  const name = timerName(modeOf(handle))
  const risk = 'it can end a box that you have extended or kept'
  if (before.state === 'none') return skipped(`${provider} has no ${name} to move, so none ends a box early`)
  if (!engine.isMovable) return skipped(`${provider} cannot move a ${name}, so it ends even a held machine after its TTL`)
  if (before.state !== 'armed') return skipped(`the ${name} was not seen armed; if it cannot be moved, ${risk}`)
  if (await exceedsMaxTtl(handle)) return skipped(`the project's maxTtl allows no extension; if the ${name} cannot be moved, ${risk}`)
  // A refused extension changes nothing, and its permission may still be spreading.
  const patience = { limitMs: run.place === 'cloud' ? spreadMs : 0, pollMs, signal }
  const extend = (): Promise<string | null> => handle.extend({ bySeconds: extensionSeconds, signal }).then(() => null, messageOf)
  run.announce('an extension to be accepted', patience.limitMs)
  const error = await poll(extend, (why) => why === null, patience)
  if (error !== null) {
    signal.throwIfAborted()
    const fix = 'Allow the credentials to change a running box, including every tag that starts with leasehold_'
    return failed(`the ${name} cannot be moved, so ${risk}: ${error}. ${fix}`, 'backstop')
  }
  const hasMoved = ({ state, detail }: BackendTimer): boolean => state === 'armed' && detail !== before.detail
  const after = await awaitTimer(run, handle, engine.timer, { isFinal: hasMoved, cloudMs: guestMs.moved, signal })
  if (hasMoved(after)) return ok(`an extension moved the ${name}`)
  return failed(`the ${name} did not show its new deadline, so ${risk}. ${timerFix(timerTraitsOf(provider))}`, 'backstop')
}

/** Asks again while a failed check may be due to a lagging listing, or on a cloud to a failed read. */
const awaitChecks = async (run: TestRun, handle: LeaseHandle, signal: AbortSignal): Promise<BackendChecks> => {
  const isFinal = ({ lookup, sweep, timer, mayLag }: BackendChecks): boolean => {
    const isUnread =
      timer.state === 'unreadable' || [lookup, sweep].some(({ failure }) => failure === 'unreadable' || concernsAccess(failure))
    if (isUnread) return run.place === 'local' || !hasPassed(run.results)
    return !mayLag || isObstacle(sweep.failure) || (lookup.result !== 'failed' && sweep.result !== 'failed')
  }
  let latest: BackendChecks | undefined
  const waiting = waitFor(run, {
    awaited: 'crash recovery and a sweep to find the box',
    place: run.place,
    async read() {
      latest = await askEngine(handle, signal)
      return latest
    },
    isFinal,
    obstaclesIn: ({ sweep }) => obstaclesOf(sweep.failure, sweep.detail),
    limitMs: 600_000,
    pollMs,
    signal,
  })
  // Each check names its own cause.
  return waiting.catch((error: unknown) => {
    if (error instanceof TestFailure && latest) return latest
    throw error
  })
}

export const checkBox = async (run: TestRun, handle: LeaseHandle): Promise<void> => {
  const check = (name: CheckName, progress: string, work: Work): Promise<BackendCheck> =>
    run.check(name, run.interrupts.total() > 0 ? notRun : (signal) => run.cli.waiting(run.flags, progress, work(signal)))
  let answer: BackendChecks | undefined
  const engineAnswer = async (signal: AbortSignal): Promise<BackendChecks> => {
    answer ??= await awaitChecks(run, handle, signal)
    return answer
  }
  await check('lookup', 'Looking for the box as after a crash', async (signal) => (await engineAnswer(signal)).lookup)
  await check('sweep', 'Classifying the box', async (signal) => (await engineAnswer(signal)).sweep)
  let before: BackendTimer = { state: 'unreported', detail: '' }
  await check('armed', "Reading the box's timer", async (signal) => {
    const { timer } = await engineAnswer(signal)
    before = await awaitTimer(run, handle, timer, { isFinal: ({ state }) => state === 'armed', cloudMs: guestMs.armed, signal })
    return judgeTimer(before, timerTraitsOf(handle.lease.provider), modeOf(handle))
  })
  await check('moved', "Moving the box's timer", async (signal) =>
    checkMove(run, handle, { engine: await engineAnswer(signal), before }, signal),
  )
}
