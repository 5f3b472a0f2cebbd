/** A command in a process box writes to this process's own outputs, so only /proc shows whether it left a writer behind. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { processStat } from '../lib/host.ts'
import { lingerMs } from '../lib/remote/linger.ts'

const pollMs = 50

/** A process may end at any time, or belong to another user. */
const orNull = <T>(read: () => T): T | null => {
  try {
    return read()
  } catch {
    return null
  }
}

const outputsOf = (pid: number): string[] =>
  [1, 2].flatMap((fd) => orNull(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? []).filter((target) => target !== '/dev/null')

/** Waits about two seconds at most for the processes of a box that share an output with this one, and have lost their parent. */
export const awaitLateWriters = async (commandPid: number): Promise<void> => {
  const own = outputsOf(process.pid)
  if (own.length === 0) return
  const sharesOutput = (pid: number): boolean => pid > 1 && outputsOf(pid).some((target) => own.includes(target))
  const isLateWriter = (pid: number): boolean =>
    pid > commandPid &&
    sharesOutput(pid) &&
    !sharesOutput(processStat(pid)?.parent ?? 0) &&
    readFileSync(`/proc/${pid}/environ`).includes('LEASEHOLD_REF=')
  const hasWriter = (): boolean => readdirSync('/proc').some((name) => orNull(() => isLateWriter(Number(name))))
  for (let waitedMs = 0; waitedMs < lingerMs && hasWriter(); waitedMs += pollMs) await sleep(pollMs)
}
