/** A status line on stderr while a command waits. */
import { briefDuration } from '../../lib/duration.ts'
import type { Io } from '../support/io.ts'

export interface Progress {
  /** Shows a spinner until `work` settles: only on a terminal, and not with --quiet or --json. */
  during: <T>(flags: Readonly<Record<string, unknown>>, text: string | (() => string), work: Promise<T>) => Promise<T>
  /** Erases the line, so that a message can be printed in its place. */
  clear(): void
}

const frames = '|/-\\'
const frameMs = 200
const eraseLine = '\r\x1b[K'

export const createProgress = (io: Pick<Io, 'err' | 'terminal'>): Progress => {
  let drawn = false
  const clear = (): void => {
    if (drawn) io.err(eraseLine)
    drawn = false
  }
  return {
    clear,
    async during(flags, text, work) {
      if (io.terminal !== true || flags['quiet'] || flags['json']) return await work
      const start = performance.now()
      let frame = 0
      const timer = setInterval(() => {
        const elapsed = briefDuration(performance.now() - start)
        io.err(`${eraseLine}${frames[frame++ % frames.length]} ${typeof text === 'string' ? text : text()} (${elapsed})`)
        drawn = true
      }, frameMs)
      try {
        return await work
      } finally {
        clearInterval(timer)
        clear()
      }
    },
  }
}
