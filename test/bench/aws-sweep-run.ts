/** One sweep of the `ec2` backend in a process of its own, so that its memory can be measured. Prints the figures as JSON. */
import { readFileSync } from 'node:fs'
import { requestSweep } from '../../src/engine/admin/index.ts'
import { admin, openAwsEngine } from './aws-world.ts'

const engine = await openAwsEngine(process.argv[2], undefined, { leaseCheckMs: 86_400_000 })
await engine.start()
const start = performance.now()
const [sweep] = await requestSweep(engine.context, admin, { backend: 'ec2' }, 600_000, new AbortController().signal)
const seconds = (performance.now() - start) / 1000
if (sweep.outcome !== 'clean') throw new Error(`the sweep was not clean: ${JSON.stringify(sweep).slice(0, 2000)}`)
const peakMegabytes = Math.round(Number(/VmHWM:\s+(\d+) kB/.exec(readFileSync('/proc/self/status', 'utf8'))[1]) / 1024)
const pages = sweep.cells.reduce((sum, cell) => sum + cell.pages, 0)
process.stdout.write(`${JSON.stringify({ listed: sweep.counts.listed, pages, seconds, peakMegabytes })}\n`)
await engine.stop()
await engine.context.store.close()
