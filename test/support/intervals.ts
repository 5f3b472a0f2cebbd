/** Setup for every test file: fails a file that leaves an interval running, which would disturb later files in the same worker. */
import { afterAll } from 'vitest'

const original = globalThis.setInterval
const started = []

globalThis.setInterval = (...given) => {
  const timer = original(...given)
  started.push({ timer, where: new Error('this interval was still running at the end of the file') })
  return timer
}

afterAll(() => {
  globalThis.setInterval = original
  // Node.js has no public way to ask whether a timer was cleared.
  // Each timer holds its callback, and with it a whole engine, so the list is emptied too.
  const running = started.splice(0).filter(({ timer }) => !timer._destroyed)
  for (const { timer } of running) clearInterval(timer)
  if (running[0]) throw running[0].where
})
