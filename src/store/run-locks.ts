/**
 * Tracks which leases have a running command. Each `run` locks its own file, so the kernel shows whether it is alive, regardless of
 * clocks. Call these functions under the claim's lock: a file that is not locked yet looks like that of a dead run.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { hex } from '../lib/ids.ts'
import type { Use } from '../model/lease/stay.ts'
import { isFileLocked, tryFileLock } from './claim-lock.ts'

/** `run`: a command is running. `session`: a program has the box open, and may be idle. */
export type RunKind = 'run' | 'session'

const discard = (file: string, release: () => void): void => {
  release()
  rmSync(file, { force: true })
}

/** @returns what to call, once, when the command has ended */
export const lockRun = async (folder: string, leaseID: string, kind: RunKind = 'run', runID = hex(8)): Promise<() => void> => {
  const file = join(folder, `${leaseID}.${runID}.${kind}`)
  const release = await tryFileLock(file)
  if (release === null) throw new Error(`${file} could not be locked`)
  return () => discard(file, release)
}

export const isRunLocked = (folder: string, leaseID: string, runID: string): Promise<boolean> =>
  isFileLocked(join(folder, `${leaseID}.${runID}.run`))

/** Also removes the files of runs that died. */
export const hasLiveRun = async (folder: string, leaseID: string, kind: RunKind = 'run'): Promise<boolean> => {
  let live = false
  for (const name of readdirSync(folder).filter((one) => one.startsWith(`${leaseID}.`) && one.endsWith(`.${kind}`))) {
    const file = join(folder, name)
    const release = await tryFileLock(file)
    if (release === null) live ||= existsSync(file)
    else discard(file, release)
  }
  return live
}

export const useOf = async (folder: string, leaseID: string): Promise<Use> => {
  const isOpen = await hasLiveRun(folder, leaseID, 'session')
  if (await hasLiveRun(folder, leaseID, 'run')) return 'command'
  return isOpen ? 'program' : 'none'
}
