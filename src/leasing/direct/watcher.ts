/** The process of one backend's watcher, and the files in its folder. Its credentials are only in its environment. */
import { execFileSync } from 'node:child_process'
import {
  closeSync,
  constants,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { hex } from '../../lib/ids.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import { shellScript } from '../../lib/shell-script.ts'
import type { Rest } from '../../model/direct/rest.ts'
import { type Launch, startUnattended } from './unattended.ts'

const script = shellScript('./watcher.sh', import.meta.url)

export interface Watcher {
  passFile: string
  isAlive(): boolean
  /** Replaces a living one, which then exits, and forgets its last pass. */
  start(launch: Launch): void
  /** Version 0.10 stored only the end of a rest. */
  readRest(nowMs: number): Rest
  writeRest(rest: Rest): void
  wakeAt(ms: number): void
  /** Runs a pass that is due without waiting for the shell's next tick. */
  wakeNow(): void
  /** Makes it exit, and deletes its folder. */
  retire(): void
}

const watchersIn = (data: string): string => join(data, 'direct', 'watchers')

export const watchedBackends = (data: string): string[] => (existsSync(watchersIn(data)) ? readdirSync(watchersIn(data)) : [])

/** A jump of the clock moves this time, and a sleep does not. */
export const bootedAt = (): number => Math.round(Date.now() - uptime() * 1000)

export const watcherOf = (data: string, backend: string): Watcher => {
  const folder = join(watchersIn(data), backend)
  const passFile = join(folder, 'last-pass')
  const read = (name: string): string => (existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8').trim() : '')
  const write = (name: string, value: string | number): void => {
    makeFolder(folder, 0o700)
    writeFileSync(join(folder, 'new'), `${value}\n`)
    renameSync(join(folder, 'new'), join(folder, name))
  }
  const pipeOf = (token: string): string => join(folder, `pipe-${token}`)
  /** The kernel refuses this open unless a process reads the pipe, so neither a reboot nor a reused process id can mislead it. */
  const openLivePipe = (): number | null => {
    try {
      return openSync(pipeOf(read('owner')), constants.O_WRONLY | constants.O_NONBLOCK)
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code === 'ENXIO' || code === 'ENOENT') return null
      throw error
    }
  }
  const wakeAndClose = (pipe: number | null): void => {
    if (pipe === null) return
    try {
      writeSync(pipe, '\n')
    } catch {
      // It has just exited, or has unread lines that wake it anyway.
    }
    closeSync(pipe)
  }
  /** @param disown makes the file `owner` stop naming the present watcher */
  const dismiss = (disown: () => void): void => {
    const path = pipeOf(read('owner'))
    const pipe = openLivePipe()
    disown()
    rmSync(path, { force: true })
    wakeAndClose(pipe)
  }
  return {
    passFile,
    isAlive() {
      const pipe = openLivePipe()
      if (pipe !== null) closeSync(pipe)
      return pipe !== null
    },
    start({ launcher, words, environment }) {
      const token = hex(6)
      makeFolder(folder, 0o700)
      execFileSync('mkfifo', [pipeOf(token)], { stdio: 'pipe' })
      const ends = [openSync(pipeOf(token), constants.O_RDWR), openSync(pipeOf(token), constants.O_WRONLY)]
      dismiss(() => write('owner', token))
      rmSync(passFile, { force: true })
      const pass = [launcher, ...words, '--watch', `${backend},${bootedAt()}`]
      const child = startUnattended(['-c', script, 'leasehold-watcher', folder, token, ...pass], environment, [...ends, 'ignore'])
      // Then it is not alive, which every caller checks.
      child.on('error', () => {})
      for (const end of ends) closeSync(end)
    },
    readRest(nowMs) {
      const until = Number(read('rests-until'))
      return { until, passedAt: Number(read('passed-at') || Math.min(until, nowMs)) }
    },
    writeRest({ until, passedAt }) {
      write('rests-until', until)
      write('passed-at', passedAt)
    },
    wakeAt: (ms) => write('due', Math.ceil(ms / 1000)),
    wakeNow: () => wakeAndClose(openLivePipe()),
    retire: () => dismiss(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 })),
  }
}
