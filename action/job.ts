/** Identifies the runner process, whose lifetime is the job's. */
import { readFileSync } from 'node:fs'
import { isLinux, processAlive, processStat } from '../src/lib/host.ts'

export interface RunnerProcess {
  pid: number
  /** Distinguishes it from a later process with the same pid. Linux only. */
  start: string | null
}

const isShell = (pid: number): boolean => /^(ba|da|a|z)?sh\n$/.test(readFileSync(`/proc/${pid}/comm`, 'utf8'))

/** The nearest ancestor that is not a shell, because a wrapper shell ends with the step. Null in a job container, which hides the runner. */
export const findRunner = (): RunnerProcess | null => {
  if (!isLinux) return { pid: process.ppid, start: null }
  let stat = processStat(process.ppid)
  while (stat !== null && isShell(stat.pid)) stat = processStat(stat.parent)
  return stat && { pid: stat.pid, start: stat.start }
}

export const isRunning = ({ pid, start }: RunnerProcess): boolean => {
  if (start !== null) return processAlive(pid, start)
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH'
  }
}
