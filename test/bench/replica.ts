/** One replica of the two-replica benchmark. It reports readiness, drains on request, and runs until its parent stops it. */
import { once } from 'node:events'
import { openCrowd, slowProvider, standUp } from './crowd.ts'

const [target, latencyMs] = process.argv.slice(2) as [string, string]
const crowd = await openCrowd(target, slowProvider(Number(latencyMs)))
await standUp(crowd)
process.stdout.write('ready\n')
await once(process.stdin, 'data')
await crowd.engine.start()
