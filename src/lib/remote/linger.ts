/** Reads on after a command's exit, because a filter such as `exec > >(tee log)` prints its last lines later. */

export const lingerMs = 2000
const tickMs = 100
/** A job that prints once a second counts as still printing. */
const quietMs = 1200
/** A slow reader stops the clock for this much output, which is more than a filter's pipes hold. */
const patientBytes = 1e6

export const discardedOutput =
  'a background process was still printing 2 s after the command exited, and the rest of its output is discarded; ' +
  'wait for it in the command, or redirect its output to a file'

export interface LateOutput {
  /** Resolves when the outputs have closed. */
  closed: Promise<unknown>
  receivedBytes(): number
  /** A slow reader blocks the output. */
  isPaused(): boolean
}

/** Waits until the outputs close, or for about two seconds. @returns a warning if output was still arriving then */
export const linger = async (output: LateOutput): Promise<string | null> => {
  const timeUp = Promise.withResolvers<string | null>()
  const first = output.receivedBytes()
  let seen = first
  let waitedMs = 0
  let silentMs = Infinity
  const timer = setInterval(() => {
    const received = output.receivedBytes()
    const isPaused = output.isPaused()
    if (isPaused && received - first < patientBytes) return
    silentMs = received > seen || isPaused ? 0 : silentMs + tickMs
    seen = received
    waitedMs += tickMs
    if (waitedMs >= lingerMs) timeUp.resolve(silentMs < quietMs ? discardedOutput : null)
  }, tickMs)
  return Promise.race([output.closed.then(() => null), timeUp.promise]).finally(() => clearInterval(timer))
}
