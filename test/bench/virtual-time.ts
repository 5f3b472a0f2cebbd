/** Importing this module stops the process's clocks. Import the engine afterwards, with `import()`: it reads them when it loads. */
import { syncBuiltinESMExports } from 'node:module'
import { mock } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

const origin = Date.now()
mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: origin })
syncBuiltinESMExports()
performance.now = () => Date.now() - origin

export const virtual = { stepMs: 20, isBusy: () => false }

/** The clock moves only while no callback or file operation is pending. */
export const inVirtualTime = async <T>(work: Promise<T>): Promise<T> => {
  let done = false
  const finished = work.finally(() => (done = true))
  for (;;) {
    await turn()
    if (done) return finished
    if (!virtual.isBusy() && !process.getActiveResourcesInfo().some((kind) => /^(Immediate|FSReq)/.test(kind)))
      mock.timers.tick(virtual.stepMs)
  }
}
