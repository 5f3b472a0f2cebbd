/** Notices a peer that has stopped answering. It counts timer ticks, so time that this machine sleeps does not count. */

const tickMs = 15_000
const mostSilentTicks = 6

export interface SilenceWatch {
  /** Call this whenever the peer has shown that it is there. */
  heard: () => void
  stop: () => void
}

export interface Peer {
  /** While a slow reader pauses the connection, no answer can arrive. */
  isPaused(): boolean
  /** Asks a quiet peer for an answer. */
  probe(): void
  onSilent(): void
}

export const watchSilence = (peer: Peer): SilenceWatch => {
  let ticks = 0
  const timer = setInterval(() => {
    ticks = peer.isPaused() ? 0 : ticks + 1
    if (ticks > mostSilentTicks) {
      clearInterval(timer)
      peer.onSilent()
    } else if (ticks !== 1) peer.probe()
  }, tickMs).unref()
  return {
    heard() {
      ticks = 0
    },
    stop: () => clearInterval(timer),
  }
}
