/** Ten processes on the same direct leases, from an empty data folder on. `LEASEHOLD_CROWD_SECONDS` says for how long. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { CleanupReport } from '../../src/model/direct/cleanup.ts'
import { openOperator } from '../support/operator.ts'
import { patience } from '../support/until.ts'
import type { Deed } from './direct-crowd-worker.ts'

const seconds = Number(process.env['LEASEHOLD_CROWD_SECONDS'] ?? '8')
const worker = join(import.meta.dirname, 'direct-crowd-worker.ts')

it.skipIf(process.platform !== 'linux')(
  'ten processes lose no claim, delete no leased box, and leave nothing',
  async () => {
    const operator = openOperator()
    onTestFinished(() => operator.dispose())
    const ran = await Promise.all(
      Array.from({ length: 10 }, (_, number) => operator.start([worker, String(number), String(seconds)]).ended),
    )
    expect(ran.filter(({ status }) => status !== 0)).toEqual([])
    const deeds = ran.flatMap(({ out }) => JSON.parse(out) as Deed[])
    const done = Map.groupBy(
      deeds.filter(({ status }) => status === 0),
      ({ kind }) => kind,
    )
    expect([...done.keys()].toSorted()).toEqual(['abandon', 'cleanup', 'create', 'reclaim', 'stop', 'touch'])
    const asked = (kinds: Deed['kind'][], lease: string | null, by = Infinity): boolean =>
      deeds.some((one) => kinds.includes(one.kind) && one.lease === lease && one.began <= by)

    // Only the use of a lease may fail, and only after that lease was released.
    const excused = ({ kind, lease, ended }: Deed): boolean => kind !== 'stop' && asked(['stop', 'abandon'], lease, ended)
    expect(deeds.filter((one) => one.status !== 0 && !excused(one))).toEqual([])
    const acted = (done.get('cleanup') ?? []).flatMap(({ out, ended }) =>
      (JSON.parse(out) as CleanupReport).decisions.filter(({ action }) => action !== 'skip').map((row) => ({ row, ended })),
    )
    const unasked = acted.filter(
      ({ row, ended }) => row.action === 'report' || !asked([row.reason === 'expired' ? 'abandon' : 'stop'], row.leaseID, ended),
    )
    expect(unasked).toEqual([])

    const removed = new Set([...(done.get('stop') ?? []).map(({ lease }) => lease), ...acted.map(({ row }) => row.leaseID)])
    const held = (done.get('create') ?? []).map(({ lease }) => lease).filter((lease) => !removed.has(lease))
    expect(held.length).toBeGreaterThanOrEqual(10)
    expect(
      operator
        .claims()
        .map(({ leaseID }) => leaseID)
        .toSorted(),
    ).toEqual(held.toSorted())
    expect(operator.standing()).toEqual(expect.arrayContaining(operator.claims().map(({ cloudID }) => cloudID)))
    for (const lease of held) {
      if (!asked(['abandon'], lease)) await operator.json('heartbeat', lease)
      await operator.json('stop', lease, '--reclaim')
    }
    await expect.poll(operator.standing).toEqual([])
    expect([operator.claims(), await operator.cleanup()]).toEqual([[], []])
    await operator.json('admin', 'audit', 'verify')
    process.stdout.write(`${[...done].map(([kind, all]) => `${all.length} ${kind}`).join(', ')}; cleanup removed ${acted.length}\n`)
  },
  (seconds + 120 * patience) * 1000,
)
