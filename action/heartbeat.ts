/** The background process that renews the lease between steps. It ends when the job's folder, the runner or the lease is gone. */
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { LeaseholdClient } from '../src/client/public.ts'
import { isRunning, type RunnerProcess } from './job.ts'

const checkMs = 500

const [leaseID = '', folder = '', runnerJson = 'null'] = process.argv.slice(2)
const runner = JSON.parse(runnerJson) as RunnerProcess | null
const log = (text: string): void => void process.stderr.write(`${new Date().toISOString()} ${text}\n`)

const lease = await new LeaseholdClient({ onWarning: log }).attach(leaseID, process.env['LEASEHOLD_TOKEN'] ?? '')
process.send?.('attached')
while (existsSync(folder) && !lease.signal.aborted && (runner === null || isRunning(runner))) await sleep(checkMs)
lease.detach()
if (lease.signal.aborted) log(String(lease.signal.reason))
// The post step deletes the folder before it releases the lease, so it has not run and never will.
else if (existsSync(folder)) await lease.release()
