/** The labels and the guard of a direct box. Their files (`model/direct/guard-files.ts`) are in the box's folder, so they can still be read when the box has stopped. */
import { randomBytes } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { bootId, uptimeSeconds } from '../../lib/host.ts'
import {
  type GuardRead,
  clockLine,
  currentLabels,
  guardFiles,
  guardState,
  labelLines,
  largestGuardFile,
  guardProbe,
} from '../../model/direct/guard-files.ts'
import { decideDirect } from '../../model/direct/table.ts'
import type { FoundResource, RelabelOutcome, RelabelRequest } from '../contract.ts'
import { type Box, readSmallFile, writeDurably } from './folder.ts'
import { errorCode } from './words.ts'

const pollMs = 10

/** The text of the `labels` file. @throws where this machine does not say how long it has been up */
export const labelsText = (labels: Record<string, string>, nowMs: number): string => {
  const [boot, uptime] = [bootId(), uptimeSeconds()]
  if (boot === null || uptime === null) throw new Error("cannot read this machine's boot id or uptime, and the guard needs both")
  return clockLine(boot, nowMs, uptime) + labelLines(labels)
}

const fileOf = (box: Box, name: string): string | null => readSmallFile(join(box.folder, name), largestGuardFile)

/** What a read of a direct box shows besides its identity. */
export const directSight = (box: Box, process: GuardRead['process']): Pick<FoundResource, 'labels' | 'guard'> => {
  // A folder that is being deleted loses its files one by one: there is nothing left for them to protect.
  const labels = currentLabels(box.record.labels, fileOf(box, guardFiles.labels)) ?? (box.removing ? box.record.labels : null)
  return { labels, guard: guardState({ process, labels, status: fileOf(box, guardFiles.status) }) }
}

/** Wakes the guard, and records it as unarmed unless it answers. */
const probeGuard = async (box: Box, wake: () => void, signal: AbortSignal): Promise<void> => {
  const says = (status: string): boolean => fileOf(box, guardFiles.status) === `${status}\n`
  const write = (status: string): void => writeFileSync(join(box.folder, guardFiles.status), `${status}\n`, { flag: 'r+' })
  if (says('armed')) write(guardProbe.asked)
  wake()
  for (let polls = 1; says(guardProbe.asked); polls += 1) {
    await pause(guardProbe.pollMs, undefined, { signal })
    if (polls === guardProbe.polls) write(guardProbe.unanswered)
    // A signal that comes just before the guard waits does not wake it.
    if (polls % 100 === 0) wake()
  }
}

/**
 * Writes a direct box's new labels for its guard. @param runs whether the box's first process is alive now @throws if the file cannot be
 * written, and on abort
 */
export const relabelBox = async (box: Box, request: RelabelRequest, runs: () => boolean, signal: AbortSignal): Promise<RelabelOutcome> => {
  const ended: RelabelOutcome = { kind: 'ended', why: `${box.nativeId} is no longer running` }
  /** Waits while the guard makes its final check. */
  const stays = async (): Promise<boolean> => {
    while (runs() && existsSync(join(box.folder, guardFiles.ending))) await pause(pollMs, undefined, { signal })
    return runs()
  }
  if (box.init === null || !(await stays())) return ended
  // Under another path the guard would never see what is written.
  if (!existsSync(box.record.guardFolder ?? ''))
    return { kind: 'unknown', error: `the directory of ${box.nativeId} was moved, but its guard still reads ${box.record.guardFolder}` }
  const path = join(box.folder, guardFiles.labels)
  const fresh = `${path}.${randomBytes(4).toString('hex')}`
  try {
    await writeDurably(fresh, labelsText({ ...box.record.labels, ...request.labels }, request.nowMs))
    signal.throwIfAborted()
    await rename(fresh, path)
  } catch (error) {
    await rm(fresh, { force: true })
    throw error
  }
  if (!(await stays())) return ended
  const { pid } = box.init
  const wake = (): void => {
    if (runs()) process.kill(pid, 'SIGHUP')
  }
  try {
    if (decideDirect(request.labels, request.nowMs).action === 'skip') await probeGuard(box, wake, signal)
    else wake()
  } catch (error) {
    if (errorCode(error) !== 'ESRCH') throw error
    return ended
  }
  return { kind: 'moved' }
}
