/**
 * Finds the processes that a test run leaves behind, by giving the run its own temporary folder.
 * Children inherit TMPDIR. A box inherits no environment, but its command line names its folder.
 */
import { spawnSync } from 'node:child_process'
import { chmodSync, constants, mkdtempSync, readFileSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { listPids } from '../../src/lib/host.ts'
import { tier } from './tiers.ts'
import { patience, until } from './until.ts'

const procFile = (pid: number, name: string): string => {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8').replaceAll('\0', ' ')
  } catch {
    // The process has exited, or belongs to another user.
    return ''
  }
}

/** Of every process on the machine. Beside other suites, the output of `ps` can overflow the buffer of `execFileSync`. */
export const commandLines = (): string[] => (listPids() ?? []).map((pid) => procFile(pid, 'cmdline'))

const processesUsing = (folder: string): number[] =>
  (listPids() ?? []).filter((pid) => pid !== process.pid && ['cmdline', 'environ'].some((name) => procFile(pid, name).includes(folder)))

/** A watcher notices only every 30 s that its data folder is gone. One that still has a machine stays, and is reported. */
const wakeWatchers = (pids: readonly number[]): void => {
  for (const pid of pids.filter((one) => procFile(one, 'cmdline').includes(' leasehold-watcher '))) {
    try {
      const pipe = `/proc/${pid}/fd/0`
      if (statSync(pipe).isFIFO()) writeFileSync(pipe, '\n', { flag: constants.O_WRONLY | constants.O_NONBLOCK })
    } catch {
      // It has exited.
    }
  }
}

/** Automatic cleanup outlives the command that started it, so every teardown of a direct mode's data folder awaits this first. */
export const cleaningEnds = (data: string): Promise<unknown> =>
  until(() => commandLines().every((line) => !line.includes(`${data} --due`)), 'automatic cleanup ends')

/** Memory saves the tests' many flushes. It must have room for the services, and allow programs; containers also need devices and setuid. */
const scratchRoot = (): string => {
  if (process.env.TMPDIR || process.platform !== 'linux') return tmpdir()
  const mount = readFileSync('/proc/mounts', 'utf8')
    .split('\n')
    .findLast((line) => line.includes(' /dev/shm '))
  if (mount === undefined || (tier === 'quick' ? /noexec/ : /noexec|nodev|nosuid/).test(mount)) return tmpdir()
  const { bavail, bsize } = statfsSync('/dev/shm')
  return bavail * bsize > 2 ** 33 ? '/dev/shm' : tmpdir()
}

/** @returns a function that kills the processes still using the folder and returns their command lines. A failed run keeps its files. */
export const watchForLeftovers = (): ((outcome: 'passed' | 'failed') => string[]) => {
  // Short, because socket paths are limited to 108 bytes. PostgreSQL runs as another user and must be able to enter it.
  const folder = mkdtempSync(join(scratchRoot(), 'lh-'))
  chmodSync(folder, 0o1777)
  process.env.TMPDIR = folder
  return (outcome) => {
    wakeWatchers(processesUsing(folder))
    // Synchronous, because it runs on exit. Processes that were just signalled get time to end.
    for (let tries = 0; tries < 30 * patience && processesUsing(folder).length > 0; tries++)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
    const left = processesUsing(folder).map((pid) => ({ pid, command: procFile(pid, 'cmdline').trim() }))
    for (const { pid } of left) {
      try {
        process.kill(pid, 'SIGKILL')
      } catch {
        // It exited with its parent.
      }
    }
    // `rm` reports what it cannot delete, and the run's summary is still printed.
    if (outcome === 'passed') spawnSync('rm', ['-rf', folder], { stdio: 'inherit' })
    return left.map(({ command }) => command)
  }
}
