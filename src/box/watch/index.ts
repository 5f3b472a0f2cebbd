/** `run --watch`: keeps sending what changes at home. Events are only hints: git decides what is sent, and a slow scan finds the rest. */
import { watch } from 'node:fs'
import { posix } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { someOf } from '../../lib/counted.ts'
import { messageOf } from '../../client/errors.ts'
import { unlessAborted } from '../../lib/deadline.ts'
import type { Install } from '../../model/repo/defaults.ts'
import { hasUnannounced } from '../../model/repo/watch.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { matchesInstallFiles } from '../install.ts'
import type { Watchable } from '../tree/index.ts'
import { type FolderEvents, watchFolders } from './folders.ts'
import { readGitFolder } from './git-state.ts'
import { openSender, type Sending } from './send.ts'

export interface WatchOptions {
  install: Install | undefined
  limitBytes: number | undefined
  /** Runs one step in the box, and reconnects first if that is due. */
  call: <T>(work: () => Promise<T>) => Promise<T>
  onSent: () => void
  signal: AbortSignal
  /** For tests. */
  tuning?: Partial<Tuning> | undefined
}

export interface Tuning {
  /** Between two scans of the whole tree: usually, and if some folders cannot be watched. A slow scan is repeated less often. */
  scanMs: number
  unwatchedScanMs: number
  /** After each failure in a row. One more ends the watch. */
  retryMs: number[]
  watchFolders: typeof watchFolders
}

const defaults: Tuning = { scanMs: 30_000, unwatchedScanMs: 2000, retryMs: [50, 500, 1000, 2000, 4000], watchFolders }

/** Lets the steps of one save arrive together. */
const settleMs = 10
const pausedMs = 50
const longPauseMs = 3000
const checkMs = 2000
/** How long a sync that is under way may take after the command's end. */
const lastSyncMs = 2000
/** More paths are slower to name than to scan. */
const mostHints = 200
/** After so many scans have found unannounced edits, the file system's events count as incomplete. */
const mostSurprises = 2

export type WatchEnd = Extract<Sending, { kind: 'other-branch' | 'other-checkout' }> | { kind: 'failed'; why: string }

/** The changed paths that wait for the next step. */
const openHints = (signal: AbortSignal): { add(path: string): void; peek(): string[]; take(waitMs: number): Promise<string[]> } => {
  const paths = new Set<string>()
  let wake = (): void => {}
  signal.addEventListener('abort', () => wake())
  return {
    add(path) {
      paths.add(paths.size < mostHints ? path : '')
      wake()
    },
    peek: () => [...paths],
    async take(waitMs) {
      if (paths.size === 0 && !signal.aborted)
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, waitMs)
          wake = () => {
            clearTimeout(timer)
            resolve()
          }
        })
      await sleep(settleMs, undefined, { signal })
      const taken = [...paths]
      paths.clear()
      return taken
    },
  }
}

const warnIfRestartIsNeeded = ({ reporter }: BoxContext, install: Install | undefined, sent: readonly string[]): void => {
  const changed = sent.filter((path) => matchesInstallFiles(install?.files ?? [], path))
  if (changed.length > 0) reporter.warn(`${someOf(changed)} changed. Restart this run to update the dependencies`)
  const settings = sent.find((path) => /^\.leasehold\.ya?ml$/.test(path))
  if (settings !== undefined) reporter.warn(`${settings} changed. Restart this run to apply it`)
}

/** @returns why the watch cannot continue. @throws the reason of `signal` */
export const watchTree = async (
  context: BoxContext,
  connection: Connection,
  synced: Watchable,
  options: WatchOptions,
): Promise<WatchEnd> => {
  const { reporter } = context
  const { signal } = options
  const tuning = { ...defaults, ...options.tuning }
  const gitFolder = await readGitFolder(synced.tree)
  const hints = openHints(signal)
  let events: 'complete' | 'incomplete' = 'complete'
  const scanMoreOften = (warning: string): void => {
    if (events === 'complete') reporter.warn(warning)
    events = 'incomplete'
  }
  const folderEvents: FolderEvents = {
    onChange: (path) => hints.add(path),
    onProblem: (error) => scanMoreOften(`--watch cannot watch every folder, so it scans the work tree more often: ${error.message}`),
  }
  const folders = tuning.watchFolders(synced.tree, folderEvents)
  const sending = new AbortController()
  signal.addEventListener('abort', () => setTimeout(() => sending.abort(signal.reason), lastSyncMs).unref())
  const sender = openSender(context, connection, { ...synced, ...options, gitFolder, folders, signal: sending.signal })
  const gitEvents = new AbortController()
  try {
    const onGitEvent = (_kind: string, name: string | null): void => {
      // The index decides which files of an ignored folder are sent.
      if (name === 'HEAD' || name === 'index') hints.add('')
    }
    watch(gitFolder, { signal: gitEvents.signal }, onGitEvent).on('error', folderEvents.onProblem)
  } catch (error) {
    folderEvents.onProblem(error as Error)
  }

  const due = { scan: 0, check: 0 }
  let pause: { since: number; isReported: boolean } | undefined
  let surprises = 0
  const step = async (paths: string[]): Promise<Sending> => {
    const began = performance.now()
    const isScan = paths.includes('') || began >= due.scan
    const hasNewRules = paths.some((path) => posix.basename(path) === '.gitignore')
    if (!pause) await folders.refresh(hasNewRules ? [''] : paths)
    const outcome = await options.call(() => sender.send(isScan ? [''] : paths))
    if (isScan && !pause && outcome.kind === 'sent' && hasUnannounced(outcome.paths, [...paths, ...hints.peek()])) surprises += 1
    if (surprises >= mostSurprises)
      scanMoreOften(
        "--watch gets no file events for some edits, so it scans the work tree more often. Under WSL, move the work tree from /mnt to Linux's own disk",
      )
    // The time to ask the box about a skipped file says nothing about the tree's size.
    const tookMs = outcome.kind === 'sent' && !outcome.askedBox ? performance.now() - began : 0
    const pauseMs = events === 'complete' ? Math.max(tuning.scanMs, 100 * tookMs) : Math.max(tuning.unwatchedScanMs, 5 * tookMs)
    if (isScan || performance.now() + pauseMs < due.scan) due.scan = performance.now() + pauseMs
    return outcome
  }

  // The first scan finds the edits since the run's own sync.
  hints.add('')
  let failures = 0
  try {
    for (;;) {
      const paths = await hints.take(Math.min(checkMs, tuning.scanMs))
      if (paths.length === 0 && performance.now() >= due.check) {
        due.check = performance.now() + checkMs / 2
        if (await unlessAborted(synced.wereFilesReplaced(), signal)) return { kind: 'other-checkout' }
      }
      if (paths.length === 0 && performance.now() < due.scan) continue
      const outcome = await step(paths).catch((error: unknown) => ({ kind: 'failed', why: messageOf(error) }) as const)
      signal.throwIfAborted()
      if (outcome.kind === 'sent') {
        if (pause?.isReported) reporter.notice('--watch is sending edits again')
        // No watch was refreshed during the pause, so its paths take one more step.
        for (const path of [...(pause ? paths : []), ...outcome.postponed]) hints.add(path)
        failures = 0
        pause = undefined
        warnIfRestartIsNeeded(context, options.install, outcome.paths)
        if (outcome.paths.length > 0) options.onSent()
        else if (outcome.postponed.length > 0) await sleep(pausedMs, undefined, { signal })
        continue
      }
      if (outcome.kind === 'failed') failures += 1
      else if (outcome.kind === 'paused') pause ??= { since: performance.now(), isReported: false }
      else return outcome
      if (outcome.kind === 'failed' && failures > tuning.retryMs.length) return outcome
      if (outcome.kind === 'paused' && pause?.isReported === false && performance.now() - pause.since > longPauseMs) {
        reporter.warn(`--watch sends no edits while ${outcome.why}`)
        pause.isReported = true
      }
      for (const path of paths.length === 0 ? [''] : paths) hints.add(path)
      const waitMs = outcome.kind === 'failed' ? tuning.retryMs[failures - 1] : pausedMs * (pause?.isReported ? 20 : 1)
      await sleep(waitMs, undefined, { signal })
    }
  } finally {
    gitEvents.abort()
    folders.close()
    sender.close()
  }
}
