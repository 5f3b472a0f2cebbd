/** Queues many jobs at once on the fake GitHub, in virtual time and with machines in memory. Prints the figures as JSON. */
import { setTimeout as sleep } from 'node:timers/promises'
import { inVirtualTime } from './virtual-time.ts'

const { runnerWorld } = await import('../support/github/world.ts')
const count = Number(process.argv[2])

const run = async () => {
  const world = runnerWorld({ max: count })
  const { github } = world
  const [controller, start] = [world.start(), Date.now()]
  const jobs = Array.from({ length: count }, (_, index) => github.queue({ ms: 60_000 + index * 500 }))
  while (jobs.some(({ result }) => result !== 'succeeded') || world.live().length > 0) {
    if (Date.now() - start > 3_600_000) throw new Error('jobs or boxes are left after an hour')
    await sleep(1000)
  }
  controller.stop()
  await controller.done
  const most = (pattern, ms) => {
    const times = github.requests.filter(({ line }) => pattern.test(line)).map(({ at }) => at)
    return Math.max(...times.map((from) => times.filter((at) => at >= from && at < from + ms).length))
  }
  return {
    registrationsIn5Minutes: most(/generatejitconfig/, 300_000),
    restCallsInAnHour: most(/\/api\/v3\//, 3_600_000),
    allCallsInAnHour: most(/./, 3_600_000),
    throttled: github.requests.filter(({ status }) => status === 429 || status === 403).length,
    boxes: world.leases.size,
    virtualSeconds: Math.round((Date.now() - start) / 1000),
  }
}
process.stdout.write(`${JSON.stringify(await inVirtualTime(run()))}\n`)
