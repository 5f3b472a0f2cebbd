/** The commands of the audit against the real engine through its API. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { releaseLease } from '../../src/engine/leases/index.ts'
import type { AuditRecordView, AuditVerificationView, ReceiptView } from '../../src/model/wire/audit.ts'
import type { Store } from '../../src/store/store.ts'
import { makeBench, root, type Bench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { setClock } from '../support/stores.ts'
import { until } from '../support/until.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox, type Sandbox } from './run-cli.ts'

describe('audit and receipt', () => {
  const database = sqliteDatabase()
  let store: Store
  let bench: Bench
  let box: Sandbox
  let leaseId = ''
  beforeAll(async () => {
    store = await database.open()
    await setClock(store, Date.UTC(2029, 11, 31, 23))
    bench = await makeBench(store)
    await bench.api.listen({ host: '127.0.0.1', port: 0 })
    const { port } = bench.api.server.address() as { port: number }
    box = sandbox(`http://127.0.0.1:${port}`)
    box.environment['LEASEHOLD_TOKEN'] = bench.admin
    const { lease } = await bench.lease({ slug: 'calm-otter' })
    leaseId = lease.id
    await releaseLease(bench.engine.context, root, lease.id, {})
    await until(async () => (await json<AuditVerificationView>('admin', 'audit', 'verify')).to.seq === 3, 'it is gone and sealed')
  })
  afterAll(async () => {
    box.remove()
    await bench.close()
    await store.close()
    await database.drop()
  })
  const json = async <T>(...argv: string[]): Promise<T> => JSON.parse((await box.run([...argv, '--json'])).out) as T

  it('audit verify reports an intact chain, and prints the head to store elsewhere', async () => {
    const { head } = await json<AuditVerificationView>('admin', 'audit', 'verify')
    const { status, out, err } = await box.run(['admin', 'audit', 'verify'])
    expect([status, err]).toEqual([0, ''])
    expect(out).toMatch(/^chain +intact$/m)
    expect(out).toMatch(/^verified +3 records, positions 1 to 3$/m)
    expect(out).toContain(`leasehold admin audit verify --expect 3:${head.hash}\n`)
    expect((await box.run(['admin', 'audit', 'verify', '--expect', `3:${head.hash}`])).status).toBe(0)
    expect((await box.run(['admin', 'audit', 'verify', '--from', `3:${head.hash}`])).out).toMatch(/^verified +0 records/m)
  })

  it('a different head is exit 1, and a malformed one is exit 2 without a request', async () => {
    const { status, out, err } = await box.run(['admin', 'audit', 'verify', '--expect', `3:${'0'.repeat(64)}`])
    expect(status).toBe(1)
    expect(out).toMatch(/^chain +broken at 3$/m)
    expect(err).toMatch(/^leasehold: record 3 .*expected hash/)
    expect(await box.run(['admin', 'audit', 'verify', '--expect', '3'])).toMatchObject({ status: 2, out: '' })
  })

  it('a wrong starting hash is reported as such, not as a change of the next record', async () => {
    const { status, err } = await box.run(['admin', 'audit', 'verify', '--from', `2:${'0a'.repeat(32)}`])
    expect(status).toBe(1)
    expect(err).toMatch(/^leasehold: record 2 .*starting hash.*not checked/)
    expect(err).not.toContain('record 3')
  })

  it('audit list has a line per record, of one removal if asked, and one array with --json', async () => {
    const records = await json<AuditRecordView[]>('admin', 'audit', 'list')
    expect(records.map((one) => one.kind)).toEqual(['proof', 'outcome', 'intent'])
    const { status, out } = await box.run(['admin', 'audit', 'list', '--removal', records[0]?.removalID as string, '--limit', '2'])
    expect(status).toBe(0)
    expect(out.split('\n')).toHaveLength(4)
    expect(out).toMatch(/^ +3 {2}2029-12-31T23:00:00.000Z {2}proof +rm_\w+ +\w+ +system +verified deletion of .*: not in the list$/m)
  })

  it('receipt prints the evidence by the slug of a lease that has ended, and --json the object of the API', async () => {
    const { status, out, err } = await box.run(['receipt', 'calm-otter', '--verbose'])
    expect([status, err]).toEqual([0, ''])
    expect(out).toMatch(
      /^deletion history of calm-otter\n\nremoval rm_\w+: box process\/here\/.* was deleted \(1 call, the first at 2029-12-31T23:00:00.000Z\); absence verified/,
    )
    expect(out).toMatch(/^ {2}requested 2029-12-31T23:00:00.000Z by root: .*\[released\]/m)
    expect(out).toMatch(/^ {4}2029-12-31T23:00:00.000Z {2}.*confirmed deletion .*record 2, hash [0-9a-f]{16}… verified/m)
    expect((await json<ReceiptView>('receipt', leaseId)).removals).toMatchObject([{ leaseID: leaseId, verdict: 'deleted' }])
    expect(await box.run(['receipt', 'no-such-thing'])).toMatchObject({ status: 4, out: '' })
  })

  it('a chain that was tampered with is exit 1 with the first place, also with --json', async () => {
    await store.write((tx) => tx.db.updateTable('audit').set({ actor: 'nobody' }).where('seq', '=', 2).execute())
    const { status, out, err } = await box.run(['admin', 'audit', 'verify'])
    expect(status).toBe(1)
    expect(out).toMatch(/^chain +broken at 2$/m)
    expect(out).not.toContain('--expect')
    expect(err).toMatch(/record 2 \(au_\w+\)/)
    const machine = await box.run(['admin', 'audit', 'verify', '--json'])
    expect(machine.status).toBe(1)
    expect(JSON.parse(machine.out)).toMatchObject({ ok: false, problem: { what: 'changed', seq: 2 } })
    const receipt = await box.run(['receipt', leaseId])
    expect(receipt).toMatchObject({ status: 1, out: expect.stringContaining('FAILED VERIFICATION') })
    expect(receipt.err).toContain('leasehold admin audit verify')
  })

  it('a receipt of which records are missing is exit 1 and says so, also with --json', async () => {
    await store.write((tx) => tx.db.deleteFrom('audit').where('kind', '=', 'intent').execute())
    const { status, out, err } = await box.run(['receipt', leaseId])
    expect(status).toBe(1)
    expect(out).toMatch(/^Result: +Unknown.*intent record .* missing/ms)
    expect(err).toContain('audit records are missing')
    const machine = await box.run(['receipt', leaseId, '--json'])
    expect(machine.status).toBe(1)
    expect(JSON.parse(machine.out)).toMatchObject({ whole: false, removals: [{ verdict: 'unknown' }] })
  })

  it('audit list shows the target of a removed hold', async () => {
    const { id } = await json<{ id: string }>('hold', 'add', 'default', '--type', 'project', '--reason', 'mine')
    await box.run(['hold', 'remove', id])
    expect((await box.run(['admin', 'audit', 'list', '--limit', '1'])).out).toContain(`hold.remove ${id} on project default`)
  })
})

describe('audit verify of a long chain', () => {
  it('continues from each response to the end, and shows progress only on a terminal', async () => {
    const coordinator = await startCoordinator()
    const box = sandbox(coordinator.url)
    const hash = (seq: number): string => `${seq}`.padStart(64, '0')
    const length = 45_000
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    onTestFinished(() => void vi.useRealTimers())
    coordinator.override = ({ path, query }) => {
      if (path !== '/v1/admin/audit/verify') return null
      vi.advanceTimersToNextTimer()
      const from = Number(query['from']?.split(':')[0] ?? 0)
      const to = Math.min(length, from + Number(query['limit']))
      const verification: AuditVerificationView = {
        ok: true,
        complete: to === length,
        from: { seq: from, hash: hash(from) },
        to: { seq: to, hash: hash(to) },
        head: { seq: length, hash: hash(length) },
        sealedAt: null,
        checked: to - from,
        problem: null,
        dangling: [{ seq: to, recordID: `au_${to}`, at: '2030-01-01T00:00:00.000Z', removalID: 'rm_1', removalState: 'gone' }],
        danglingCount: 1,
        unsealed: { count: 0, oldestAt: null },
      }
      return { status: 200, body: { verification } }
    }
    try {
      const shown = await box.run(['admin', 'audit', 'verify'], { terminal: true })
      expect(shown.err.match(/\d+ of \d+/g)).toEqual(['20000 of 45000', '40000 of 45000'])
      expect(shown.out).toMatch(/^verified +45000 records, positions 1 to 45000$/m)
      expect(shown.out).toContain('3 calls without a recorded response')
      expect(coordinator.seen.map(({ query }) => query['from'] ?? null)).toEqual([null, `20000:${hash(20_000)}`, `40000:${hash(40_000)}`])
      const piped = await box.run(['admin', 'audit', 'verify'])
      expect([piped.status, piped.out, piped.err]).toEqual([0, shown.out, ''])
      expect((await box.run(['admin', 'audit', 'verify', '--json'], { terminal: true })).err).toBe('')
    } finally {
      box.remove()
      await coordinator.close()
    }
  })
})
