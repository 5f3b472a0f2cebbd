/** A data folder without a coordinator, its simulated cloud, and the real commands in this process. */
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, onTestFinished } from 'vitest'
import type { Io } from '../../src/cli/support/io.ts'
import type { CleanupReport } from '../../src/model/direct/cleanup.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import type { FaultSpec } from '../../src/providers/simulated/faults.ts'
import { openClaims } from '../../src/store/claims.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { sandbox } from './run-cli.ts'

export const directWorld = () => {
  const box = sandbox('none')
  const { data } = box
  const elsewhere = join(box.root, 'elsewhere')
  for (const folder of [data, join(elsewhere, '.git')]) mkdirSync(folder, { recursive: true })
  const cloud = openCloud(join(data, 'simulated.db'))
  const claims = openClaims(data)
  const environment = { PATH: process.env['PATH'], LEASEHOLD_DATA: data }
  const run = (line: string | string[], changes: Partial<Io> = {}) =>
    box.run(typeof line === 'string' ? line.split(' ') : line, { environment, now: Date.now, ...changes })
  const json = async <T>(line: string): Promise<T> => {
    const { status, out, err } = await run(`${line} --json`)
    // Every create of a cloud machine says when it ends.
    expect([line, status, err.replace(/^leasehold: the machine of lh_.*\n/m, '')]).toEqual([line, 0, ''])
    return JSON.parse(out) as T
  }
  const sql = (text: string, file = 'direct/leasehold.db'): void => {
    const database = new DatabaseSync(join(data, file), { timeout: 5000 })
    database.exec(text)
    database.close()
  }
  onTestFinished(async () => {
    await cleaningEnds(data)
    for (const claim of claims.list().claims) if (claim.provider === 'process') await run(`stop ${claim.leaseID} --direct --reclaim`)
    cloud.close()
    box.remove()
  })
  const warmup = (more = '') => json<LeaseView & { cloudID: string }>(`warmup --provider simulated ${more}`.trim())
  return {
    data,
    elsewhere,
    environment,
    cloud,
    claims,
    run,
    json,
    sql,
    warmup,
    /** Moves this data folder's clock. */
    pass: (ms: number) => sql(`update clock set offset_ms = offset_ms + ${ms}`),
    /** Another data folder that uses the same cloud. */
    otherComputer: async () => {
      const folder = join(box.root, 'other')
      mkdirSync(folder)
      symlinkSync(join(data, 'simulated.db'), join(folder, 'simulated.db'))
      const runThere = (line: string) => run(line, { environment: { ...environment, LEASEHOLD_DATA: folder } })
      await runThere('list')
      return { run: runThere, pass: (ms: number) => sql(`update clock set offset_ms = offset_ms + ${ms}`, '../other/direct/leasehold.db') }
    },
    fileOf: (lease: LeaseView) => join(claims.folder, `${lease.id}.json`),
    /** A lease that `cleanup` deletes unless something blocks it. */
    expired: async (flags?: string) => {
      const lease = await warmup(flags)
      cloud.addTags(lease.cloudID, { expires_at: '1' })
      return lease
    },
    machines: () =>
      cloud
        .all()
        .filter((one) => one.kind === 'machine')
        .map((one) => one.id),
    fault: (operation: FaultSpec['operation'], effect: FaultSpec['effect'], more: Partial<FaultSpec> = {}) =>
      cloud.addFault({ operation, effect, count: null, lengthMs: null, page: null, location: null, kind: null, ...more }),
    cleanup: async (more = '') => {
      const { status, out } = await run(`cleanup --json ${more}`.trim())
      const report = JSON.parse(out) as CleanupReport
      return { ...report, status, reasons: report.decisions.map((row) => row.reason).toSorted() }
    },
  }
}
