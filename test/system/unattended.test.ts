/**
 * A real coordinator on the simulated cloud, with slow calls and `kill -9` while leases are created and expire. No operator acts, and sweeps only
 * report. `LEASEHOLD_TEST_LEASES=200 LEASEHOLD_KILL_ROUNDS=10` is the full size.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, it, onTestFinished } from 'vitest'
import { hex } from '../../src/lib/ids.ts'
import type { LeaseView, StatusView, SweepView } from '../../src/model/wire/index.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { freePort, killCoordinators, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'

const leases = Number(process.env['LEASEHOLD_TEST_LEASES'] ?? 30)
const kills = Number(process.env['LEASEHOLD_KILL_ROUNDS'] ?? 3)

afterEach(killCoordinators)

const start = async (env: Record<string, string> = {}) => {
  const data = mkdtempSync(join(tmpdir(), 'leasehold-unattended-'))
  onTestFinished(() => rmSync(data, { recursive: true, force: true }))
  const options = { data, port: await freePort(), env }
  return { data, options, coordinator: await startCoordinator(options) }
}

it(`leaves nothing and no open finding after ${leases} leases and ${kills} kills`, { timeout: 120_000 + kills * 15_000 }, async () => {
  const started = await start()
  let { coordinator } = started
  const call = async <T>(method: string, path: string, body?: unknown) => {
    const answer = await request<T>(coordinator, coordinator.token(), method, path, body)
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300)
    return answer.body
  }
  await call('POST', '/v1/backends', { name: 'sim', provider: 'simulated', config: { createDeadlineSeconds: 5 } })
  const cloud = openCloud(join(started.data, 'simulated.db'))
  onTestFinished(() => cloud.close())
  const everywhere = { effect: 'slow', count: null, page: null, location: null, kind: null } as const
  cloud.addFault({ ...everywhere, operation: 'create', lengthMs: 1_500 })
  for (const operation of ['get', 'delete'] as const) cloud.addFault({ ...everywhere, operation, lengthMs: 300 })
  const create = (ttlSeconds: number) => call('POST', '/v1/leases', { backend: 'sim', ttlSeconds, createAttemptID: `cat_${hex(16)}` })

  for (let round = 0; round < kills; round++) {
    const half = Array.from({ length: Math.ceil(leases / kills / 2) })
    // One delete call of each round hangs, so that the kill is certain to interrupt one.
    const hang = cloud.addFault({ ...everywhere, operation: 'delete', effect: 'hang', count: 1, lengthMs: 600_000 })
    await Promise.all(half.map(() => create(3)))
    await until(() => !cloud.faults().some(({ id }) => id === hang.id), 'a delete call is in flight', 60_000)
    await Promise.all(half.map(() => create(4)))
    await sleep(round * 30)
    await coordinator.kill()
    coordinator = await startCoordinator(started.options)
  }

  const status = async () => (await call<{ status: StatusView }>('GET', '/v1/status')).status
  await until(async () => Object.keys((await status()).counts.instances).join() === 'terminated', 'every instance is terminated', 90_000)
  await call('POST', '/v1/sweeps', { backend: 'sim' })
  const { counts, review } = await status()
  expect([cloud.all(), counts.findings, review.resources]).toEqual([[], 0, 0])
  expect(counts.instances['terminated']).toBeGreaterThanOrEqual(leases)
  const database = new DatabaseSync(join(started.data, 'leasehold.db'), { readOnly: true })
  const unanswered = database
    .prepare("select 1 from audit i where kind = 'intent' and not exists (select 1 from audit where intent_id = i.id)")
    .all()
  database.close()
  expect(unanswered.length, 'kills during a delete call').toBeGreaterThanOrEqual(kills)
})

it('leases on backend local again once a database from another machine is adopted', { timeout: 60_000 }, async () => {
  const { data, options, coordinator: first } = await start()
  const cli = (...args: string[]) => leasehold(args, { env: { LEASEHOLD_DATA: data, LEASEHOLD_URL: first.url }, cwd: data })
  expect((await cli('run', '--', 'true')).status).toBe(0)
  await first.stop()
  const database = new DatabaseSync(join(data, 'leasehold.db'))
  database.exec(`update installation set place = json_set(place, '$.machineId', 'former'); update replicas set machine_id = 'former';
    insert into scopes (name, provider, description, first_seen_at) values ('machine:former', 'process', '', 0);
    update backends set scope = 'machine:former'`)
  database.close()
  const second = await startCoordinator(options)
  const scope = async () => (await request<{ backends: LeaseView[] }>(second, second.token(), 'GET', '/v1/backends')).body.backends
  expect(await scope()).toMatchObject([{ scope: 'machine:former' }])
  expect((await cli('status')).stdout).toContain('leasehold admin installation adopt')
  expect((await cli('admin', 'installation', 'adopt', '--original-is-stopped', '--reason', 'new host')).status).toBe(0)
  expect((await scope())[0]?.scope).not.toBe('machine:former')
  expect(await cli('run', '--', 'echo', 'hi')).toMatchObject({ status: 0, stdout: 'hi\n' })
})

it.each([
  ['begin', {}],
  ['wait', { LEASEHOLD_LIMIT_SHARE_PERCENT: '5' }],
])('plans two orphans as "%s" with the settings %j', async (kind, env) => {
  const { data, options, coordinator: first } = await start({ ...env, LEASEHOLD_ORPHAN_CLEANUP_MODE: 'delete' })
  const cli = (...args: string[]) => leasehold(args, { env: { LEASEHOLD_DATA: data, LEASEHOLD_URL: first.url }, cwd: data })
  await cli('backend', 'add', 'sim', '--provider', 'simulated')
  for (let i = 0; i < 2; i++) expect((await cli('warmup', '--backend', 'sim')).status).toBe(0)
  await first.stop()
  const sql = (text: string): void => {
    const database = new DatabaseSync(join(data, 'leasehold.db'), { timeout: 5_000 })
    database.exec(text)
    database.close()
  }
  sql('delete from leases; delete from instances; update ledger set owner_closed_at = issued_at; update clock set offset_ms = 3600000')
  await startCoordinator(options)
  const sweep = async (...flags: string[]) => JSON.parse((await cli('sweep', '--backend', 'sim', '--json', ...flags)).stdout) as SweepView[]
  await sweep()
  sql('update clock set offset_ms = 7200000')
  expect(await sweep('--dry-run')).toMatchObject([{ plan: { kind } }])
})
