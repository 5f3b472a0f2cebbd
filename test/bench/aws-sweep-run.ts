/** Times whole sweeps beside the SDK alone, which sends the same requests in the same order. Prints the figures as JSON. */
import * as sdk from '@aws-sdk/client-ec2'
import { createAwsProvider } from '../../src/providers/aws/index.ts'
import { filtersOf } from '../support/aws/query.ts'
import { runSweep, startEngine } from '../support/drain.ts'
import { sweepsAs } from '../support/sweep-settings.ts'
import { admin, openCloudEngine } from './cloud-world.ts'
import { median, ratio } from './shared.ts'

const [target, endpoint, rounds] = process.argv.slice(2)
const options = { leaseCheckMs: 86_400_000, sweepSettings: sweepsAs({ mode: 'delete' }) }
const engine = await openCloudEngine(target, createAwsProvider({ installation: 'bench' }), options)
await startEngine(engine)

const sweep = async () => {
  const [report] = await runSweep(engine, admin, { backend: 'cloud' })
  if (report.outcome !== 'clean') throw new Error(`the sweep was not clean: ${JSON.stringify(report)}`)
}

const takeRequests = async () => (await fetch(`${endpoint}/requests`)).json()
await sweep()
await takeRequests()
await sweep()
const requests = (await takeRequests()).filter(({ body }) => body.includes('Filter.1'))
const commands = new Map(Object.entries(sdk))
const clients = Object.fromEntries(requests.map(({ region }) => [region, new sdk.EC2Client({ region, endpoint })]))

const list = async () => {
  for (const { region, body } of requests) {
    const params = new URLSearchParams(body)
    const { Action, MaxResults, NextToken } = Object.fromEntries(params)
    const Filters = [...filtersOf(params)].map(([Name, Values]) => ({ Name, Values }))
    const Command = commands.get(`${Action}Command`)
    await clients[region].send(new Command({ Filters, Filter: Filters, MaxResults: MaxResults && Number(MaxResults), NextToken }))
  }
}

const timeOf = async (work) => {
  const start = performance.now()
  await work()
  return performance.now() - start
}

await list()
const times = { sweep: [], list: [] }
for (let round = 0; round < Number(rounds); round++) {
  times.sweep.push(await timeOf(sweep))
  times.list.push(await timeOf(list))
}
await engine.stop()
await engine.context.store.close()
const figures = { ms: Math.round(median(times.sweep)), sdkMs: Math.round(median(times.list)), ratio: ratio(times.sweep, times.list) }
process.stdout.write(`${JSON.stringify(figures)}\n`)
