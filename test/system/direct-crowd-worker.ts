/** One of the crowd, in a repository of its own: runs commands on whichever leases are claimed, and prints what came of each. Arguments: its number, seconds. */
import { randomInt } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { hex } from '../../src/lib/ids.ts'
import { isReady } from '../../src/model/direct/claim-file.ts'
import { openClaims } from '../../src/store/claims.ts'
import { runHere } from '../support/run-here.ts'

export interface Deed {
  kind: 'create' | 'touch' | 'reclaim' | 'stop' | 'abandon' | 'cleanup'
  lease: string
  /** ms by the machine's monotonic clock, which all processes share. */
  began: number
  ended: number
  status: number
  out: string
  err: string
}

const [number = 0, seconds = 0] = process.argv.slice(2).map(Number)
const data = process.env['LEASEHOLD_DATA'] as string
const repository = join(data, `repository-${number}`)
mkdirSync(repository)
const now = (): number => Number(process.hrtime.bigint() / 1_000_000n)
const deeds: Deed[] = []

const perform = async (kind: Deed['kind'], lease: string, ...words: string[]): Promise<void> => {
  const began = now()
  deeds.push({ kind, lease, began, ...(await runHere(data, repository, words)), ended: now() })
}
const create = (name: string, provider: string): Promise<void> => {
  const id = `lh_${hex(6)}`
  return perform('create', id, 'warmup', '--id', id, '--slug', `${name}-${id.slice(3)}`, '--provider', provider)
}
const touch = (id: string) => perform('touch', id, 'heartbeat', id)
const reclaim = (id: string) => perform('reclaim', id, 'run', '--id', id, '--reclaim', '--', 'true')
const abandon = (id: string) => perform('abandon', id, 'heartbeat', id, '--idle', '1s')
/** On one of the first few that fit, so that workers meet. */
const onOne = async (fits: RegExp, work: (id: string) => Promise<void>): Promise<void> => {
  const fitting = openClaims(data)
    .list()
    .claims.filter((claim) => isReady(claim) && fits.test(`${claim.slug} ${claim.provider}`))
  const claim = fitting[randomInt(Math.min(3, fitting.length) || 1)]
  if (claim) await work(claim.leaseID)
}

// Nobody ends a "lasting" lease, so each must outlive all the rest.
await create('lasting', number % 2 === 0 ? 'process' : 'simulated')
if (number === 0) {
  // These race with no stop, so every kind of command succeeds at least once however short the run is.
  await onOne(/lasting/, touch)
  await onOne(/lasting.* process/, reclaim)
  await create('forgotten', 'process')
  await onOne(/forgotten/, abandon)
}
const end = now() + seconds * 1000
do {
  await create('passing', randomInt(2) === 0 ? 'process' : 'simulated')
  await onOne(/./, touch)
  await onOne(/process/, reclaim)
  if (number % 2 === 0) await onOne(/passing/, abandon)
  await onOne(/passing/, touch)
  await perform('cleanup', '', 'cleanup', '--json')
  await onOne(/passing/, (id) => perform('stop', id, 'stop', id, '--reclaim'))
} while (now() < end)
process.stdout.write(JSON.stringify(deeds))
