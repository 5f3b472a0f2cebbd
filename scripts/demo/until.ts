import { setTimeout as pause } from 'node:timers/promises'
import { say } from './screen.ts'
import { DemoError } from './stage.ts'

/** Polls until there is a result, and prints what it is waiting for. @throws DemoError after `seconds` */
export const until = async (why: string, seconds: number, check: () => Promise<boolean>): Promise<void> => {
  if (await check()) return
  say(`(Waiting: ${why}.)`)
  for (const end = performance.now() + seconds * 1000; ;) {
    await pause(200)
    if (await check()) return
    if (performance.now() > end) throw new DemoError(`timed out after ${seconds} s: ${why}`)
  }
}
